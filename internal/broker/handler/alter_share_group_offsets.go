package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// AlterShareGroupOffsets: v0 (KIP-932), for a group without members
func init() {
	register(API{
		Key: kmsg.AlterShareGroupOffsets, Min: 0, Max: 0, serve: alterShareGroupOffsets,
		Rights: "Read on the group and on each topic",
	})
}

func alterShareGroupOffsets(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	if !decode(x, req) {
		return
	}
	var denied []kmsg.AlterShareGroupOffsetsResponseTopic
	answer := func(resp *kmsg.AlterShareGroupOffsetsResponse, err error) {
		if err != nil {
			resp = &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: code(err), ErrorMessage: message(err)}
		}
		if resp.ErrorMessage = truncateMessage(resp.ErrorMessage); resp.ErrorCode == 0 {
			resp.Topics = append(resp.Topics, denied...)
		}
		reply(x, resp)
	}
	a := h.access(x)
	if err := h.checkShareAdmin(a, acl.Read, req.GroupID); err != nil {
		answer(nil, err)
		return
	}
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.AlterShareGroupOffsetsRequestTopic) bool {
		err := a.check(acl.Read, acl.Topic, t.Topic)
		if err != nil {
			out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: code(err)})
			}
			denied = append(denied, out)
		}
		return err != nil
	})
	h.catchUp(x) // the topic may be new
	h.needShareTopic(x)
	toGroup(h, x, req.GroupID, req, answer)
}
