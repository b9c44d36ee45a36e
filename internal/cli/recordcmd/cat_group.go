package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

type topicPartition struct {
	topic     string
	partition int32
}

// A groupMember is the part of a consumer that belongs to cat -g. The group decides which partitions
// are read, so the consumer's ranges hold only those that are assigned now.
//
// The client blocks rebalances from a poll that returns records until their commit, and the commit
// follows the flush of the output. So an offset is committed only by the partition's owner, and only
// after every record before it was written or rejected by --where.
type groupMember struct {
	name    string
	initial readRanges // of all partitions when cat began; read-only

	// These belong to the consumer's goroutine.
	settled bool                           // the ranges are the whole assignment
	handled map[topicPartition]*kgo.Record // the last record of each partition since the last commit
	resumed bool                           // a partition began at a committed offset
	lostAt  time.Time                      // when the session was lost; zero once there is a new one

	mu      sync.Mutex
	changes []func(*consumer) // from the client's callbacks, for the consumer's goroutine
}

func newGroupMember(name string, initial readRanges) *groupMember {
	return &groupMember{name: name, initial: initial, handled: make(map[topicPartition]*kgo.Record)}
}

func (g *groupMember) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.ConsumerGroup(g.name), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		// Together these share a protocol with the defaults of Java, librdkafka and franz-go.
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.OnPartitionsAssigned(g.onAssigned), kgo.AdjustFetchOffsetsFn(g.onOffsets),
		kgo.OnPartitionsRevoked(g.onRevoked), kgo.OnPartitionsLost(g.onRevoked),
	}
}

func (g *groupMember) post(change func(*consumer)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.changes = append(g.changes, change)
}

// apply brings the consumer's ranges up to date with the assignment.
func (g *groupMember) apply(c *consumer) {
	g.mu.Lock()
	changes := g.changes
	g.changes = nil
	g.mu.Unlock()
	for _, change := range changes {
		change(c)
	}
}

// onAssigned is followed by onOffsets, unless no partition was added.
func (g *groupMember) onAssigned(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	nothing := len(added) == 0
	g.post(func(*consumer) { g.settled, g.lostAt = nothing, time.Time{} })
}

// onOffsets starts the partitions that have no committed offset where --from says. One that is newer
// than this command is read from its start.
func (g *groupMember) onOffsets(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	added, resumed := make(map[topicPartition]readRange), false
	for topic, partitions := range offsets {
		for partition, offset := range partitions {
			var rr readRange
			if initial := g.initial[topic][partition]; initial != nil {
				rr = *initial
			}
			if committed := offset.EpochOffset().Offset; committed >= 0 {
				rr.next, resumed = committed, true
			} else {
				partitions[partition] = kgo.NewOffset().At(rr.next)
			}
			added[topicPartition{topic, partition}] = rr
		}
	}
	g.post(func(c *consumer) {
		for tp, rr := range added {
			if c.ranges[tp.topic] == nil {
				c.ranges[tp.topic] = make(map[int32]*readRange)
			}
			c.ranges[tp.topic][tp.partition] = &rr
		}
		if resumed && !g.resumed && c.flags.fromGiven {
			c.warn(fmt.Sprintf("--from is ignored where group %q has committed offsets; move them with moldau group reset", g.name))
		}
		g.settled, g.resumed = true, g.resumed || resumed
	})
	return offsets, nil
}

func (g *groupMember) onRevoked(_ context.Context, _ *kgo.Client, revoked map[string][]int32) {
	g.post(func(c *consumer) {
		g.settled = false
		for topic, partitions := range revoked {
			for _, partition := range partitions {
				delete(c.ranges[topic], partition)
			}
		}
	})
}

// commit commits the records that were handled, which the caller has flushed, and lets the group
// rebalance. An interruption does not stop it.
func (c *consumer) commit(ctx context.Context) error {
	g := c.group
	defer c.client.AllowRebalance()
	if len(g.handled) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), remote.DeliveryTimeout(c.conn.Timeout))
	defer cancel()
	err := c.client.CommitRecords(ctx, slices.Collect(maps.Values(g.handled))...)
	clear(g.handled)
	if err == nil {
		return nil
	}
	failed := fmt.Sprintf("group %q did not commit the last records (%s), so they may be printed again", g.name, admin.ErrorName(err))
	if isRebalance(err) && !c.flags.bounded() {
		c.warn(failed)
		return nil
	}
	return fmt.Errorf("%s; check it with moldau group describe", failed)
}

// isRebalance reports whether err means that the member must join its group again, which the client does.
func isRebalance(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID)
}

// sessionError returns nil while the client may recover from the loss of its group session, and then why
// it cannot be a member.
func (c *consumer) sessionError(lost *kgo.ErrGroupSession) error {
	g := c.group
	rejected, ok := errors.AsType[*kerr.Error](lost)
	switch {
	case ok && !rejected.Retriable && !isRebalance(lost):
		return fmt.Errorf("cannot join group %q (%s); check it with moldau group describe, or name another with --group", g.name, rejected.Message)
	case g.lostAt.IsZero():
		g.lostAt = time.Now()
		c.warn(fmt.Sprintf("lost the session of group %q (%s); joining again", g.name, admin.ErrorName(lost.Err)))
	case time.Since(g.lostAt) >= remote.DeliveryTimeout(c.conn.Timeout):
		return fmt.Errorf("cannot join group %q (%s); run moldau cluster health to find the cause", g.name, admin.ErrorName(lost.Err))
	}
	return nil
}

// leave leaves the group, so that the next member need not wait for the end of this one's session.
func (c *consumer) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), remote.ResponseGrace)
	defer cancel()
	c.client.AllowRebalance()
	_ = c.client.LeaveGroupContext(ctx) // the session ends by itself otherwise
}
