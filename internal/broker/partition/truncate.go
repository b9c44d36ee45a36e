package partition

import (
	"errors"
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// TruncateAsFollower removes the records that the leader does not have. epoch and from are those of
// the fetch that returned d. lost reports whether this replica had considered some of them
// committed.
//
// A compacted log that loses committed records is emptied and refetched: compaction may have
// removed older values in favor of the lost ones, and the leader still has those values.
func (p *Partition) TruncateAsFollower(epoch ids.LeaderEpoch, from ids.Offset, d DivergingEpoch) (lost bool, err error) {
	return p.truncate(epoch, from, func(l *log.Log) error {
		_, ownEnd := l.EndOffsetForEpoch(d.Epoch)
		to := d.TruncationOffset(ownEnd, l.EndOffset())
		if err := p.checkTruncationLocked(epoch, to); err != nil {
			return err
		}
		if to < l.CleanedOffset() || to < l.HighWatermark() && l.Config().CompactPolicy {
			return l.TruncateFullyAndStartAt(min(to, l.StartOffset()))
		}
		return l.TruncateTo(to)
	})
}

// RestartAsFollower empties the log and restarts it at the leader's log start offset, after a fetch
// was out of range. epoch and from are those of that fetch.
func (p *Partition) RestartAsFollower(epoch ids.LeaderEpoch, from, leaderStart ids.Offset) (lost bool, err error) {
	return p.truncate(epoch, from, func(l *log.Log) error {
		if err := p.checkTruncationLocked(epoch, leaderStart); err != nil {
			return err
		}
		return l.TruncateFullyAndStartAt(leaderStart)
	})
}

// RefetchAsFollower empties the log after ErrMissedTombstones or ErrShortFollower. No committed
// records are lost, because a leader returns these errors only if its log covers the fetch offset.
func (p *Partition) RefetchAsFollower(epoch ids.LeaderEpoch, from, leaderStart ids.Offset) error {
	_, err := p.truncate(epoch, from, func(l *log.Log) error { return l.TruncateFullyAndStartAt(leaderStart) })
	return err
}

// ErrDivergedFromRemote means that the leader has accepted a follower's position, although the
// follower's log has other records than the remote log. The two have then used the same leader
// epoch for different records. The follower must call DiscardAsFollower.
var ErrDivergedFromRemote = errors.New("the log has other records than the remote log")

// DiscardAsFollower empties the log after ErrDivergedFromRemote. epoch and from are those of the
// fetch.
func (p *Partition) DiscardAsFollower(epoch ids.LeaderEpoch, from ids.Offset) error {
	_, err := p.truncate(epoch, from, func(l *log.Log) error {
		if err := p.checkTruncationLocked(epoch, l.Remote().End-1); err != nil {
			return err
		}
		return l.TruncateFullyAndStartAt(l.StartOffset())
	})
	return err
}

// ErrLeaderMissingRecords means that following the leader would erase committed records. The log is
// unchanged, and the replica stops fetching for the rest of that leader epoch.
var ErrLeaderMissingRecords = errors.New("the leader lacks committed records")

// checkTruncationLocked rejects a truncation to from if it would remove committed records and the
// policy forbids that.
func (p *Partition) checkTruncationLocked(epoch ids.LeaderEpoch, from ids.Offset) error {
	l := p.Log()
	from = max(from, firstLocalOffset(l))
	// After a crash, the checkpointed high watermark may be below the cleaned offset.
	committed := max(l.HighWatermark(), l.CleanedOffset())
	if from >= committed || !p.policy.Load().KeepCommitted {
		return nil
	}
	p.mu.truncationRejected = true
	p.mu.rejectedEpoch = epoch
	return fmt.Errorf("%w: offsets %d to %d", ErrLeaderMissingRecords, from, committed-1)
}

// TruncationRejected reports whether this replica has returned ErrLeaderMissingRecords in the
// current leader epoch.
func (p *Partition) TruncationRejected() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.truncationRejectedLocked(p.mu.core.state.LeaderEpoch)
}

func (p *Partition) truncationRejectedLocked(epoch ids.LeaderEpoch) bool {
	return p.mu.truncationRejected && p.mu.rejectedEpoch == epoch
}

// truncate runs shorten on the log. It holds mu exclusively while it waits for the disk: there must
// be no read, append or change of leader until the truncation is complete.
func (p *Partition) truncate(epoch ids.LeaderEpoch, from ids.Offset, shorten func(*log.Log) error) (lost bool, err error) {
	defer p.notifyTiering()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkFollowerLocked(epoch, from); err != nil {
		return false, fmt.Errorf("truncate %s: %w", p.TopicPartition(), err)
	}
	err = shorten(p.Log())
	lost = p.truncatedLocked()
	// A download that has failed would only bring back the records that the leader has rejected.
	p.mu.restore = restoreState{copies: p.mu.restore.copies && p.mu.core.downloadEnd > 0}
	p.reviewRemoteLocked()
	if err != nil {
		return lost, fmt.Errorf("truncate %s: %w", p.TopicPartition(), err)
	}
	return lost, nil
}

// truncatedLocked copies the offsets of a log that was truncated to the core, and reports whether
// committed records were removed.
func (p *Partition) truncatedLocked() (lost bool) {
	l := p.Log()
	lost = p.mu.core.Truncated(firstLocalOffset(l), l.EndOffset(), l.DurableEnd())
	l.SetHighWatermark(p.mu.core.highWatermark)
	return lost
}
