package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// DeleteShareGroupOffsets: v0 (KIP-932), for a group without members
func init() {
	register(API{
		Key: kmsg.DeleteShareGroupOffsets, Min: 0, Max: 0, serve: deleteShareGroupOffsets,
		Rights: "Delete on the group and Read on each topic",
	})
}

func deleteShareGroupOffsets(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	if !decode(x, req) {
		return
	}
	var denied []kmsg.DeleteShareGroupOffsetsResponseTopic
	answer := func(resp *kmsg.DeleteShareGroupOffsetsResponse, err error) {
		if err != nil {
			resp = &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: code(err), ErrorMessage: message(err)}
		}
		if resp.ErrorMessage = truncateMessage(resp.ErrorMessage); resp.ErrorCode == 0 {
			resp.Topics = append(denied, resp.Topics...)
		}
		reply(x, resp)
	}
	a := h.access(x)
	if err := h.checkShareAdmin(a, acl.Delete, req.GroupID); err != nil {
		answer(nil, err)
		return
	}
	var messages errorMessageBudget
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteShareGroupOffsetsRequestTopic) bool {
		err := a.check(acl.Read, acl.Topic, t.Topic)
		if err != nil {
			denied = append(denied, kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic, ErrorCode: code(err), ErrorMessage: messages.message(err)})
		}
		return err != nil
	})
	toGroup(h, x, req.GroupID, req, answer)
}
