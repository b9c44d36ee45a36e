package partition

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// ErrStaleResponse means that the replica's leader epoch or log end offset has changed since the
// fetch was sent.
var ErrStaleResponse = errors.New("the leader's fetch response is stale")

// DivergingEpoch is the leader's response to a fetcher whose log has diverged (Fetch v12+). It
// holds the leader's largest epoch that is not above the last fetched one, and that epoch's end
// offset.
type DivergingEpoch struct {
	Epoch ids.LeaderEpoch
	End   ids.Offset
}

// FindDivergence compares a fetcher's log with this one. The fetcher's last record before the
// offset from has the epoch last. found is this log's largest epoch that is not above last, and end
// is that epoch's end offset. FindDivergence returns nil if the fetcher's log may be a prefix of
// this one, and OFFSET_OUT_OF_RANGE if this log has no such epoch.
func FindDivergence(from ids.Offset, last, found ids.LeaderEpoch, end ids.Offset) (*DivergingEpoch, error) {
	switch {
	case last == ids.NoLeaderEpoch:
		return nil, nil
	case end == ids.NoOffset || found == ids.NoLeaderEpoch:
		return nil, kerr.OffsetOutOfRange
	case found < last || end < from:
		return &DivergingEpoch{Epoch: found, End: end}, nil
	}
	return nil, nil
}

// CheckFetchOffset returns OFFSET_OUT_OF_RANGE unless from is between the log's start and end
// offsets.
func CheckFetchOffset(from, start, end ids.Offset) error {
	if from < start || from > end {
		return fmt.Errorf("offset %d is not between %d and %d: %w", from, start, end, kerr.OffsetOutOfRange)
	}
	return nil
}

// TruncationOffset returns the offset to which a diverged follower truncates. ownEnd is the end
// offset, in the follower's log, of its largest epoch that is not above d.Epoch, or NoOffset if
// that is unknown. The next fetch shows whether it must truncate further.
func (d DivergingEpoch) TruncationOffset(ownEnd, logEnd ids.Offset) ids.Offset {
	to := min(d.End, logEnd)
	if ownEnd != ids.NoOffset {
		to = min(to, ownEnd)
	}
	return to
}

// TrimNewerEpochs returns the batches that precede the first one with a leader epoch above that of
// the fetch. Such a batch can appear if the leader's log was truncated and rewritten between
// building the response and sending its bytes (KAFKA-18723).
func TrimNewerEpochs(batches []byte, epoch ids.LeaderEpoch) ([]byte, error) {
	for rest := batches; len(rest) > 0; {
		b, after, err := record.First(rest)
		if err != nil {
			return nil, err
		}
		if b.LeaderEpoch() > epoch {
			return batches[:len(batches)-len(rest)], nil
		}
		rest = after
	}
	return batches, nil
}

// OverlapsLogEnd reports whether the first batch straddles the follower's log end offset while the
// follower has no live records. start is the higher of the two replicas' log start offsets; the
// case arises when it lies inside that batch. The follower must then recreate its log at base with
// these batches (see Core.Rebased), and keep its log start offset.
func OverlapsLogEnd(batches []byte, start, end ids.Offset) (base ids.Offset, overlaps bool) {
	if len(batches) == 0 || start < end {
		return ids.NoOffset, false
	}
	b := record.Batch(batches)
	return b.BaseOffset(), b.BaseOffset() < end && b.LastOffset() >= end
}

// MayFetch reports whether this follower may fetch from its log end offset. The leader treats a
// fetch as an acknowledgement of all records below it, so if acks=all requires an fsync on every
// in-sync replica, the follower must complete that first.
func (c *Core) MayFetch() bool {
	if c.durable < c.downloadEnd && c.downloadEnd <= c.end {
		return false // the leader would detach the partition
	}
	if c.isAdding() && c.durability() != DurabilityOS {
		if c.catchUp.lag == lagBehind {
			return true // a fetch from below the high watermark cannot add it to the ISR
		}
		if c.durable < min(c.catchUp.copyEnd, c.end) {
			return false
		}
	}
	return c.durability() != DurabilityFsync || c.durable >= c.end
}

// Follows reports whether this replica is a follower in the given leader epoch.
func (c *Core) Follows(epoch ids.LeaderEpoch) bool {
	return !c.IsLeader() && c.state.Leader != ids.NoNode && c.state.LeaderEpoch == epoch
}

// CheckFollower returns ErrStaleResponse unless this replica still follows in the epoch of a fetch,
// and its log still ends at that fetch's offset.
func (c *Core) CheckFollower(epoch ids.LeaderEpoch, from ids.Offset) error {
	if !c.Follows(epoch) || from != c.end {
		return fmt.Errorf("%w: it is for offset %d in epoch %d, but the replica is at offset %d in epoch %d",
			ErrStaleResponse, from, epoch, c.end, c.state.LeaderEpoch)
	}
	return nil
}

// Replicated records a follower's new log end offset and the leader's high watermark. It returns
// the follower's high watermark.
func (c *Core) Replicated(end, leaderHighWatermark ids.Offset) ids.Offset {
	c.Appended(end)
	c.catchUp.responded(c.end, leaderHighWatermark)
	c.highWatermark = max(c.highWatermark, min(leaderHighWatermark, c.end))
	return c.highWatermark
}

// Truncated records that the log was truncated to the range from start to end, and is fsynced below
// durable. lost reports whether committed records were removed, which only an unclean election or
// damage can cause.
func (c *Core) Truncated(start, end, durable ids.Offset) (lost bool) {
	lost = end < c.highWatermark
	c.end = end
	c.durable = min(durable, end)
	c.highWatermark = max(start, min(c.highWatermark, end))
	return lost
}

// Rebased records that the log was recreated with the records from base to end, none of them
// fsynced. end is no lower than before.
func (c *Core) Rebased(base, end ids.Offset) {
	c.durable = base
	c.end = end
}
