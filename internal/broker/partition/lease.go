package partition

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// LeaseCheckInterval is how often a waiting write checks the broker's lease.
	LeaseCheckInterval = 500 * time.Millisecond
	// followerSilenceMax is how long a leader goes without a fetch before its followers count as
	// unreachable. A healthy follower fetches twice a second.
	followerSilenceMax = 2 * time.Second
)

// Lease reports whether the broker's session with the controller is still valid, so that no other
// broker can have been elected for the partitions that it leads.
//
// A broker that is cut off from the controller may have lost its partitions without knowing, while
// clients still reach it. It keeps serving committed records. If its followers have stopped
// fetching too, it fails waiting writes early, so that clients look for the new leader; if they
// still fetch, it is the controller that is down or slow. A client that finds no other leader
// retries here, and is rejected before the append, since every copy would be committed once the
// followers are back. The broker also stops reporting committed offsets and log ends: a consumer
// that believed a stale one would go back. Apache Kafka responds in all these cases.
type Lease func() bool

// Check returns NOT_LEADER_OR_FOLLOWER if the lease has expired.
func (valid Lease) Check() error {
	if valid() {
		return nil
	}
	return fmt.Errorf("this broker's session with the controller has expired, and another broker may be the leader: %w",
		kerr.NotLeaderForPartition)
}

// Writable returns the error with which this replica would reject any batch now. It lets callers
// skip the work that precedes an append. It fails if this replica is not the leader, if the
// partition is closed or its log offline, or if an acks=all write would queue behind one that timed
// out while the followers are unreachable and the lease has expired.
func (p *Partition) Writable(acks int16, lease Lease) error {
	p.mu.RLock()
	err := p.checkLeaderLocked(ids.NoLeaderEpoch)
	p.mu.RUnlock()
	if err != nil {
		return fmt.Errorf("append to %s: %w", p.TopicPartition(), err)
	}
	if acks == AcksAll && ids.Offset(p.abandonedEnd.Load()) > p.Log().HighWatermark() && p.followersUnreachable() {
		return lease.Check()
	}
	return nil
}

// followersUnreachable reports whether this replica is the leader and no follower has fetched
// recently.
func (p *Partition) followersUnreachable() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.progress.Lock()
	defer p.progress.Unlock()
	return p.mu.core.NoFetchSince(time.Now().Add(-followerSilenceMax))
}
