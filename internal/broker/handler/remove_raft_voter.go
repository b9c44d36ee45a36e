package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// RemoveRaftVoter: v0 (KIP-853)
func init() {
	register(API{
		Key: kmsg.RemoveRaftVoter, Min: 0, Max: 0, byController: removeRaftVoter,
		Remark: "returns INVALID_REQUEST unless a majority of the remaining voters is up; Apache Kafka does not check that",
		Rights: "Alter on the cluster",
	})
}

func removeRaftVoter(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	req := call.req.(*kmsg.RemoveRaftVoterRequest)
	change := quorum.Change{Voter: quorum.Identity{Node: ids.NodeID(req.VoterID), Directory: req.VoterDirectoryID}, Remove: true}
	err := h.checkVoterChange(call, req.ClusterID, change)
	if err == nil {
		err = h.changeVoters(ctx, call, change)
	}
	resp := kmsg.NewPtrRemoveRaftVoterResponse()
	resp.ErrorCode, resp.ErrorMessage = voterChangeOutcome(err)
	return resp
}
