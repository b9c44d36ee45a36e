package handler

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/kafka/aside"
)

// addAside lists the set-aside replicas and the faults of the others, if the request asks for them.
func (h *Handlers) addAside(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	if asked, _ := aside.ListField.Get(&req.UnknownTags); asked != nil {
		aside.ListField.Set(&resp.UnknownTags, h.LogDirs.Aside())
		if h.Faults != nil {
			aside.FaultsField.Set(&resp.UnknownTags, h.Faults())
		}
	}
}

// alterAside carries out the command that the request has for a set-aside replica, if any.
func (h *Handlers) alterAside(x *server.Exchange, req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, denied error) {
	var outcome aside.Outcome
	switch cmd, err := aside.CommandField.Get(&req.UnknownTags); {
	case err != nil:
		outcome = aside.Outcome{ErrorCode: kerr.InvalidRequest.Code, Message: err.Error()}
	case cmd == nil:
		return
	case denied != nil:
		outcome = aside.Outcome{ErrorCode: code(denied), Message: denied.Error()}
	default:
		x.Park()
		if outcome.Message, err = h.AlterAside(x.Context(), *cmd); err != nil {
			outcome = aside.Outcome{ErrorCode: code(err), Message: err.Error()}
		}
	}
	aside.OutcomeField.Set(&resp.UnknownTags, outcome)
}

// addBatchHeader gives another broker the header of the batch that it asks for, to compare their logs.
func (h *Handlers) addBatchHeader(x *server.Exchange, topic string, asked *kmsg.OffsetForLeaderEpochRequestTopicPartition, out *kmsg.OffsetForLeaderEpochResponseTopicPartition) {
	if _, node := x.Conn.Node(); !node || out.ErrorCode != 0 {
		return
	}
	offset, err := custody.OffsetField.Get(&asked.UnknownTags)
	if err != nil || offset == nil {
		return
	}
	var header []byte
	p, err := h.Partitions.ByName([]byte(topic), asked.Partition)
	if err == nil {
		header, err = p.Log().BatchHeader(*offset)
	}
	out.ErrorCode = code(err)
	custody.HeaderField.Set(&out.UnknownTags, header)
}
