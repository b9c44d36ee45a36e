package controller

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// ErrRemoteRejected marks a request of a RemoteClient that has not taken effect and never will.
// After any other error it may have taken effect, or may still do so.
var ErrRemoteRejected = errors.New("rejected by the controller")

// RemoteClient makes a broker's requests about tiered storage, backups and links. Each call returns once the
// controller has committed, which may be before this broker has applied the change. It is safe for
// concurrent use, and every request is safe to repeat.
type RemoteClient struct {
	// Coordinators replaces the replication of their topics in RestoreTopic. It is set before the first call.
	Coordinators map[string]Replication

	node        ids.NodeID
	brokerEpoch func() int64
	send        func(context.Context, Caller, kmsg.Request) kmsg.Response
}

// NewRemoteClient returns the client of a broker. send has the active controller decide, as
// Controller.Do does, and may send a request more than once.
func NewRemoteClient(node ids.NodeID, brokerEpoch func() int64, send func(context.Context, Caller, kmsg.Request) kmsg.Response) *RemoteClient {
	return &RemoteClient{node: node, brokerEpoch: brokerEpoch, send: send}
}

// RemoteCommit is the next state of a partition's remote log.
type RemoteCommit struct {
	Partition   metadata.RemotePartition
	LeaderEpoch ids.LeaderEpoch
	// Previous is the generation that Log replaces, or 0 if there is none.
	Previous int64
	Log      metadata.RemoteLog
	// WasHeld and WasGiveUp are those of the state that Log was made from. A claim or a move sets them
	// without a new generation, and a commit that did not know of that leaves them as they are.
	WasHeld, WasGiveUp bool
}

// Commit replaces a remote log, if this broker leads the partition in the given epoch and the
// generation is still Previous. The start offset does not fall while the partition stays attached.
//
// If the controller is past the commit's generation, it cannot know whether an earlier attempt was
// accepted. That error is not ErrRemoteRejected, since later manifests may use the commit's objects.
func (c *RemoteClient) Commit(ctx context.Context, commit RemoteCommit) error {
	rec := &metadata.RemoteLogRecord{Partition: commit.Partition, Log: commit.Log}
	return c.request(ctx, remoteRequest{
		LeaderEpoch: commit.LeaderEpoch,
		Previous:    commit.Previous,
		WasHeld:     commit.WasHeld,
		WasGiveUp:   commit.WasGiveUp,
	}, rec)
}

// RaiseStart raises the log start offset of an attached partition that this broker leads in the given
// epoch. It changes no generation.
func (c *RemoteClient) RaiseStart(ctx context.Context, p metadata.RemotePartition, epoch ids.LeaderEpoch, start ids.Offset) error {
	rec := &metadata.RemoteLogRecord{Partition: p, Log: metadata.RemoteLog{Start: start}}
	return c.request(ctx, remoteRequest{LeaderEpoch: epoch, StartOnly: true}, rec)
}

// CommitOwner replaces the cluster's claim on its bucket, if that still has the epoch previous.
func (c *RemoteClient) CommitOwner(ctx context.Context, previous int64, owner metadata.RemoteOwner) error {
	return c.request(ctx, remoteRequest{Previous: previous}, &metadata.RemoteOwnerRecord{Owner: owner})
}

// ForgetTopic removes a deleted remote topic from the metadata, after its objects have been deleted.
func (c *RemoteClient) ForgetTopic(ctx context.Context, id ids.TopicID) error {
	return c.request(ctx, remoteRequest{}, &metadata.DeletedRemoteTopicRecord{TopicID: id, Forget: true})
}

func (c *RemoteClient) request(ctx context.Context, asked remoteRequest, recs ...metadata.Record) error {
	asked.Envelope = metadata.AppendEnvelope(nil, recs)
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID = int32(c.node)
	req.BrokerEpoch = c.brokerEpoch()
	remoteRequestField.Set(&req.UnknownTags, asked)
	resp := c.send(ctx, Caller{Broker: c.node}, req).(*kmsg.AssignReplicasToDirsResponse)
	outcome, err := remoteOutcomeField.Get(&resp.UnknownTags)
	code := kerr.ErrorForCode(resp.ErrorCode)
	switch {
	case err != nil:
		return err
	case outcome == nil && code == nil:
		return fmt.Errorf("the active controller's release has no tiered storage; upgrade every node: %w", kerr.UnsupportedVersion)
	case outcome == nil:
		return fmt.Errorf("the controller did not decide: %w", code)
	case code == nil:
		return nil
	case outcome.Rejected:
		return fmt.Errorf("%w: %s: %w", ErrRemoteRejected, outcome.Message, code)
	}
	return fmt.Errorf("%s: %w", outcome.Message, code)
}
