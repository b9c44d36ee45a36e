package handler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// AddRaftVoter: v0-v1 (KIP-853)
//
//	v1 may ask for the response before the commit (KIP-1186); it always follows the commit
//
// The voter's address is the one that it advertises, not that of the request: the leader keeps it
// up to date with what the voter reports.
func init() {
	register(API{
		Key: kmsg.AddRaftVoter, Min: 0, Max: 1, byController: addRaftVoter,
		Remark: "needs `moldau.version` 5 instead of `kraft.version` 1; the voter is recorded with the address that it advertises",
		Rights: "Alter on the cluster",
	})
}

func addRaftVoter(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	req := call.req.(*kmsg.AddRaftVoterRequest)
	change := quorum.Change{Voter: quorum.Identity{Node: ids.NodeID(req.VoterID), Directory: req.VoterDirectoryID}}
	err := h.checkVoterChange(call, req.ClusterID, change)
	if err == nil && len(req.Listeners) == 0 {
		err = &quorum.ChangeError{Code: kerr.InvalidRequest, Reason: "the request names no listener of the new voter"}
	}
	if err == nil {
		err = h.changeVoters(ctx, call, change)
	}
	resp := kmsg.NewPtrAddRaftVoterResponse()
	resp.ErrorCode, resp.ErrorMessage = voterChangeOutcome(err)
	return resp
}

func (h *Handlers) checkVoterChange(call *controllerCall, clusterID *string, c quorum.Change) error {
	if err := h.callerAccess(call).checkCluster(acl.Alter); err != nil {
		return &quorum.ChangeError{Code: kerr.ClusterAuthorizationFailed, Reason: *message(err)}
	}
	if own := h.Image().ClusterID(); clusterID != nil && *clusterID != own {
		return &quorum.ChangeError{Code: kerr.InconsistentClusterID, Reason: fmt.Sprintf("the request is for cluster %.64s, but this is cluster %s", *clusterID, own)}
	}
	if c.Voter.Node < 0 || c.Voter.Directory.IsZero() {
		return &quorum.ChangeError{Code: kerr.InvalidRequest, Reason: "the request must name the voter's node.id and directory id"}
	}
	return nil
}

// leaderPoll is how often a change of voters looks for the leader of the quorum.
const leaderPoll = 50 * time.Millisecond

// changeVoters has the leader of the quorum make a change. A request that another node has
// forwarded is not forwarded again.
func (h *Handlers) changeVoters(ctx context.Context, call *controllerCall, c quorum.Change) error {
	for {
		err := quorum.ErrNotLeader
		if h.ChangeVoters != nil {
			err = h.ChangeVoters(ctx, c)
		}
		if call.fromNode || !errors.Is(err, quorum.ErrNotLeader) {
			return err
		}
		if resp, err := h.ToController(ctx, call.caller, call.req); err == nil {
			if err := voterChangeError(resp); !errors.Is(err, kerr.NotLeaderForPartition) {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return errors.New("no leader of the metadata quorum responded in time, and the change may still take effect; check that a majority of the voters is running")
		case <-time.After(leaderPoll):
		}
	}
}

// voterChangeError returns the error in the leader's response.
func voterChangeError(resp kmsg.Response) error {
	var code int16
	var message *string
	switch r := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		code, message = r.ErrorCode, r.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		code, message = r.ErrorCode, r.ErrorMessage
	}
	if code == 0 {
		return nil
	}
	err := &quorum.ChangeError{Code: kerr.TypedErrorForCode(code)}
	if message != nil {
		err.Reason = *message
	}
	return err
}

func voterChangeOutcome(err error) (code int16, message *string) {
	rejected, isRejection := errors.AsType[*quorum.ChangeError](err)
	switch {
	case err == nil:
		return 0, nil
	case isRejection:
		code = rejected.Code.Code
	case errors.Is(err, quorum.ErrNotLeader), errors.Is(err, quorum.ErrStopped):
		code = kerr.NotLeaderForPartition.Code
	default:
		code = kerr.RequestTimedOut.Code
	}
	return code, new(err.Error())
}
