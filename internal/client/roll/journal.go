package roll

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/moldau/moldau/internal/client/admin"
)

const (
	journalGroup = "moldau-roll"
	// lockSession is how long the lock outlasts its last heartbeat.
	lockSession    = 20 * time.Second
	heartbeatEvery = lockSession / 10
	// joinDelay is the default of group.initial.rebalance.delay.ms, for which a join waits.
	joinDelay = 3 * time.Second
)

// journalPartition exists wherever a group does.
var journalPartition = admin.TopicPartition{Topic: "__consumer_offsets"}

var errUnreadable = errors.New("the state of the unfinished roll cannot be read; use the release that began it, or run moldau cluster roll --abort")

// GroupJournal is a Journal in a group, which needs nothing that earlier releases lack.
//
// The lock is the membership. Each roll joins with a protocol of its own, and the coordinator rejects a
// member that shares no protocol with the others. The state is the metadata of a committed offset, and
// the coordinator rejects the commit of a member whose session has expired.
type GroupJournal struct {
	conn       Connection
	protocol   string
	member     string // "" until the coordinator has given one
	generation int32
	empty      bool // the last Save has removed the state

	stopHeartbeats context.CancelFunc // nil until Lock has succeeded
	heartbeats     sync.WaitGroup
}

// NewGroupJournal returns a journal that must be closed.
func NewGroupJournal(dial Dialer, timeout time.Duration) *GroupJournal {
	byTopicName := func(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
		return dial(ctx, append(opts, kgo.MaxVersions(kversion.V3_5_0()))...)
	}
	return &GroupJournal{conn: Connection{Dial: byTopicName, Timeout: timeout + joinDelay}, protocol: rand.Text()}
}

// Close ends the journal's connections.
func (j *GroupJournal) Close() { j.conn.Close() }

func (j *GroupJournal) do(ctx context.Context, call func(context.Context, *kgo.Client) error) error {
	switch err := j.conn.do(ctx, call); {
	case err == nil, errors.Is(err, errLockLost):
		return err
	case errors.Is(err, kerr.GroupAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("a roll needs Read on the group %s and on the topic %s: %w", journalGroup, journalPartition.Topic, err)
	default:
		return fmt.Errorf("the group %s, which has the roll's lock and state: %w", journalGroup, err)
	}
}

// Lock implements Journal.
func (j *GroupJournal) Lock(ctx context.Context) error {
	err := j.do(ctx, j.join)
	if errors.Is(err, kerr.MemberIDRequired) {
		err = j.do(ctx, j.join)
	}
	switch {
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		return errLocked
	case errors.Is(err, kerr.UnknownMemberID):
		j.member = ""
		return err
	case err != nil:
		return err
	}
	ctx, j.stopHeartbeats = context.WithCancel(context.WithoutCancel(ctx))
	j.heartbeats.Go(func() { j.sendHeartbeats(ctx) })
	return nil
}

func (j *GroupJournal) join(ctx context.Context, client *kgo.Client) error {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group = journalGroup
	join.MemberID = j.member
	join.SessionTimeoutMillis = int32(lockSession.Milliseconds())
	join.RebalanceTimeoutMillis = int32(joinDelay.Milliseconds())
	join.ProtocolType = journalGroup
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: j.protocol}}
	joined, err := join.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if joined.MemberID != "" { // also with MEMBER_ID_REQUIRED, for the next attempt
		j.member = joined.MemberID
	}
	if err := kerr.ErrorForCode(joined.ErrorCode); err != nil {
		return err
	}
	j.generation = joined.Generation

	// Only a group that has synced is stored, and so survives the restart of its coordinator.
	assign := kmsg.NewPtrSyncGroupRequest()
	assign.Group = journalGroup
	assign.MemberID = j.member
	assign.Generation = j.generation
	assign.ProtocolType = joined.ProtocolType
	assign.Protocol = joined.Protocol
	assigned, err := assign.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(assigned.ErrorCode)
}

// sendHeartbeats ignores failures: the next Save finds out whether they have cost the lock.
func (j *GroupJournal) sendHeartbeats(ctx context.Context) {
	conn := Connection{Dial: j.conn.Dial, Timeout: 2 * heartbeatEvery}
	defer conn.Close()
	for sleep(ctx, heartbeatEvery) == nil {
		_ = conn.do(ctx, func(ctx context.Context, client *kgo.Client) error {
			_, err := client.Request(ctx, &kmsg.HeartbeatRequest{Group: journalGroup, MemberID: j.member, Generation: j.generation})
			return err
		})
	}
}

// Unlock implements Journal. If it fails, the lock and the empty group expire.
func (j *GroupJournal) Unlock(ctx context.Context) {
	if j.stopHeartbeats != nil {
		j.stopHeartbeats()
		j.heartbeats.Wait()
	}
	if j.member == "" {
		return
	}
	_ = j.do(ctx, func(ctx context.Context, client *kgo.Client) error {
		_, err := client.Request(ctx, &kmsg.LeaveGroupRequest{Group: journalGroup, Members: []kmsg.LeaveGroupRequestMember{{MemberID: j.member}}})
		if err == nil && j.empty {
			_, err = client.Request(ctx, &kmsg.DeleteGroupsRequest{Groups: []string{journalGroup}})
		}
		return err
	})
}

// Save implements Journal.
func (j *GroupJournal) Save(ctx context.Context, state *State) error {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = -1 // so that the group has no lag
	p.Metadata = new(string(text))
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = journalGroup
	req.MemberID = j.member
	req.Generation = j.generation
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: journalPartition.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	err = j.do(ctx, func(ctx context.Context, client *kgo.Client) error {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errNoPartition
		}
		code := resp.Topics[0].Partitions[0].ErrorCode
		if code == kerr.UnknownMemberID.Code || code == kerr.IllegalGeneration.Code || code == kerr.GroupIDNotFound.Code {
			return errLockLost
		}
		return kerr.ErrorForCode(code)
	})
	j.empty = err == nil && state == nil
	return err
}

var errNoPartition = errors.New("the response lacks the partition")

// Load implements Journal.
func (j *GroupJournal) Load(ctx context.Context) (state *State, err error) {
	var text *string
	err = j.do(ctx, func(ctx context.Context, client *kgo.Client) error {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group = journalGroup
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: journalPartition.Topic, Partitions: []int32{journalPartition.Partition}}}
		resp, err := req.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errNoPartition
		}
		text = resp.Topics[0].Partitions[0].Metadata
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	if err != nil || text == nil || *text == "" {
		return nil, err
	}
	if json.Unmarshal([]byte(*text), &state) != nil || state != nil && state.Version != stateVersion {
		return nil, errUnreadable
	}
	return state, nil
}
