package partition

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// FollowerRead is one partition of a follower's fetch request.
type FollowerRead struct {
	Node             ids.NodeID
	BrokerEpoch      int64
	From             ids.Offset
	Start            ids.Offset // the follower's log start offset
	CurrentEpoch     ids.LeaderEpoch
	LastFetchedEpoch ids.LeaderEpoch
	MaxBytes         int32
	AtLeastOne       bool
}

// ReadAsFollower serves a follower's fetch on the leader. It records the follower's progress, which
// may advance the high watermark, and returns whole batches up to the log end offset. If the error
// wraps kerr.OffsetOutOfRange, the result's LogStart is the offset at which the follower can
// restart. If it wraps kerr.OffsetMovedToTieredStorage, the follower must restart at the end of the
// remote log.
func (p *Partition) ReadAsFollower(req *FollowerRead) (FetchResult, error) {
	res, err := p.readAsFollower(req)
	if err != nil {
		return res, fmt.Errorf("read %s at %d for node %d: %w", p.TopicPartition(), req.From, req.Node, err)
	}
	return res, nil
}

func (p *Partition) readAsFollower(req *FollowerRead) (FetchResult, error) {
	res, c, err := p.serveFollower(req)
	p.afterAdvance(c.hw, c.moved, c.invariantErr)
	p.logStarts.notify()
	if c.short || c.downloaded {
		p.notifyTiering() // for AlignStart and Downloaded
	}
	if c.joins && p.peers.ScheduleISRCheck != nil {
		p.peers.ScheduleISRCheck(p)
	}
	return res, err
}

// fetchEffects are the effects of a follower's fetch that are applied after mu is released.
type fetchEffects struct {
	hw           ids.Offset
	moved        bool
	invariantErr error
	joins        bool
	short        bool // see isShort
	downloaded   bool // see Core.endsDownload

	mayCrossPurges bool // see Core.HoldPurges
}

func (p *Partition) serveFollower(req *FollowerRead) (res FetchResult, c fetchEffects, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	res, err = p.validateFollowerLocked(req)
	if err != nil || res.Diverging != nil {
		return res, c, err
	}
	c, err = p.updateFollowerLocked(req)
	if err == nil {
		res.HighWatermark = c.hw
		res.LastStable = p.Log().LastStableOffset()
		err = p.throttledReadLocked(req, &res)
	}
	if err != nil { // local retention may have deleted the segment since it was checked
		return res, c, cmp.Or(p.checkLocal(req.From), err)
	}
	if !c.mayCrossPurges {
		err = p.rejectIfPurged(req.From, &res)
	}
	return res, c, err
}

// ErrMissedTombstones makes a follower refetch the whole partition. It may hold records that were
// deleted or aborted by tombstones or markers which compaction has since removed from the leader.
var ErrMissedTombstones = fmt.Errorf("compaction may have removed tombstones or markers that the follower has not fetched: %w",
	kerr.OffsetOutOfRange)

// rejectIfPurged discards the records read for a follower if tombstones or markers may have been
// purged from their range.
func (p *Partition) rejectIfPurged(from ids.Offset, res *FetchResult) error {
	lacks, err := p.Log().MayLackTombstones(res.Slice, from)
	if lacks {
		err = ErrMissedTombstones
	}
	if err != nil {
		res.Slice.Release()
		res.Slice = segment.Slice{}
	}
	return err
}

func (p *Partition) updateFollowerLocked(req *FollowerRead) (c fetchEffects, err error) {
	p.progress.Lock()
	defer p.progress.Unlock()
	l := p.Log()
	fetch := FollowerFetch{Node: req.Node, BrokerEpoch: req.BrokerEpoch, From: req.From, Start: req.Start}
	p.mu.core.Appended(l.EndOffset())
	c.short = p.isShort(req.Start)
	if p.mu.core.mustRefill(req.Node, c.short) {
		return c, ErrShortFollower
	}
	c.downloaded = p.mu.core.endsDownload(fetch)
	c.joins, err = p.mu.core.FollowerFetched(fetch, l.StartOffset(), time.Now())
	c.hw, c.moved, c.invariantErr = p.advanceLocked()
	if err == nil {
		c.mayCrossPurges = p.mu.core.HoldPurges(fetch, l.StartOffset(), l.PurgedEnd()) || p.hasAllPurgedLocked(req)
		l.SetPurgeLimit(p.mu.core.PurgeLimit())
	}
	return c, err
}

// readForFollowerLocked reads the records for a follower. Records that it was already sent are
// verified before they are sent again, because a follower rejects batches with a bad checksum and
// repeats its fetch.
func (p *Partition) readForFollowerLocked(req *FollowerRead) (segment.Slice, error) {
	s, err := p.Log().Read(req.From, p.Log().EndOffset(), req.MaxBytes, req.AtLeastOne)
	if err != nil || s.Len() == 0 {
		return s, err
	}
	p.progress.Lock()
	again := p.mu.core.RecordSend(req.Node, req.From)
	p.progress.Unlock()
	if again {
		if err := p.Log().Verify(s); err != nil {
			s.Release()
			return segment.Slice{}, err
		}
	}
	return s, nil
}

// validateFollowerLocked checks that the follower's log is a prefix of this one. If it is not, the
// result has the diverging epoch, or the error is OFFSET_OUT_OF_RANGE.
func (p *Partition) validateFollowerLocked(req *FollowerRead) (FetchResult, error) {
	if err := p.checkLeaderLocked(req.CurrentEpoch); err != nil {
		return FetchResult{HighWatermark: -1, LastStable: -1, LogStart: -1}, err
	}
	l := p.Log()
	res := FetchResult{
		HighWatermark: l.HighWatermark(),
		LastStable:    l.LastStableOffset(),
		LogStart:      l.StartOffset(),
	}
	var err error
	res.Diverging, err = p.followerDivergenceLocked(req)
	if err == nil && res.Diverging == nil {
		err = CheckFetchOffset(req.From, l.StartOffset(), l.EndOffset())
	}
	if err == nil && res.Diverging == nil {
		err = p.checkLocal(req.From)
	}
	return res, err
}

// followerDivergenceLocked is divergenceLocked, and also applies Core.FetchLimit.
func (p *Partition) followerDivergenceLocked(req *FollowerRead) (*DivergingEpoch, error) {
	diverging, err := p.divergenceLocked(req.From, req.LastFetchedEpoch)
	if diverging != nil || err != nil || p.remote.Load() == nil {
		return diverging, err
	}
	p.progress.Lock()
	defer p.progress.Unlock()
	if limit, ok := p.mu.core.FetchLimit(req.Node, p.Log().Remote().End); ok && req.From > limit {
		return &DivergingEpoch{Epoch: req.LastFetchedEpoch, End: limit}, nil
	}
	return nil, nil
}

// checkLocal returns OFFSET_MOVED_TO_TIERED_STORAGE for an offset that is in the log, but not on
// this disk.
func (p *Partition) checkLocal(from ids.Offset) error {
	l := p.Log()
	if local := l.LocalStartOffset(); from < local && from >= l.StartOffset() {
		return fmt.Errorf("the local log starts at %d: %w", local, kerr.OffsetMovedToTieredStorage)
	}
	return nil
}
