package log

import (
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// loadEpochs reads the leader epoch checkpoint. After a crash it drops the epochs above the
// recovery point, which recovery reads from the batches again.
func (ld *loader) loadEpochs() error {
	c, found, err := epoch.Read(ld.log.env.fs, ld.log.dir)
	if err != nil {
		return err
	}
	ld.epochsFound = c.Len() > 0
	ld.log.mu.epochsSaved = ld.epochsFound
	trusted := ld.opts.recoveryPoint
	if ld.isUnregistered() && len(ld.segments) > 0 {
		trusted = ld.segments[0].Base() // no batch could bring the earlier epochs back
	}
	if !ld.opts.clean && c.TruncateFromEnd(trusted) {
		ld.log.mu.epochsChanged = true
	}
	ld.log.mu.epochs = c
	ld.epochsLost = !found && (ld.opts.clean || ld.opts.recoveryPoint > 0)
	return nil
}

// rebuildEpochs recreates a missing checkpoint from the headers of all batches. Without its epochs,
// a follower's divergence from the leader would go unnoticed.
func (ld *loader) rebuildEpochs() error {
	l := ld.log
	l.mu.epochs = epoch.Cache{}
	for _, s := range ld.segments {
		if pos, err := ld.scanEpochs(s); err != nil {
			return ld.corruptionAt(s, pos, err)
		}
	}
	if l.mu.epochs.Latest() != ids.NoLeaderEpoch {
		l.env.logger.Warn("the leader epoch checkpoint is missing; rebuilding it from the log",
			"dir", l.dir, "epochs", l.mu.epochs.Len())
		l.mu.epochsChanged = true
	}
	return nil
}

func (ld *loader) scanEpochs(s *logSegment) (pos int64, err error) {
	size := s.Size()
	if size == 0 {
		return 0, nil
	}
	h, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	for pos < size {
		head, err := sc.Header(pos)
		if err != nil {
			return pos, err
		}
		ld.log.mu.epochs.Assign(head.LeaderEpoch, head.BaseOffset)
		pos += int64(head.SizeBytes)
	}
	return pos, nil
}

// loadProducers restores the producer state from the newest snapshot and the batches that follow
// it.
func (ld *loader) loadProducers() error {
	l := ld.log
	start := ld.segments[0].Base()
	broken, above, err := l.mu.producers.Load(l.env.fs, l.dir, start, ld.end, ld.nowMs, l.config.Load().ProducerExpirationMs)
	if err != nil {
		return err
	}
	ld.changed = ld.changed || above
	for _, err := range broken {
		l.env.logger.Warn("a producer snapshot is damaged; rebuilding producer state from an older one", "error", err)
	}
	from := l.mu.producers.EndOffset()
	if ld.opts.clean && !ld.replay && from == start && from < ld.end && len(broken) == 0 && !ld.changed {
		// A clean shutdown writes a snapshot unless there are no producers. A snapshot at the start
		// is therefore outdated, and the state is empty.
		l.mu.producers.Reset(start)
		return nil
	}
	if err := ld.restoreAborted(from); err != nil {
		return err
	}
	for _, s := range ld.segments[max(ld.segments.floor(from), 0):] {
		if err := ld.replayProducers(&l.mu.producers, s, from, math.MaxInt64, ld.restoreAbort); err != nil {
			return err
		}
	}
	l.updateUnstableLocked()
	return nil
}

// restoreAborted rewrites the transaction index entries that recovery has cut and whose markers are
// below upTo. The producer state comes from a snapshot at upTo, so its replay will not see them.
func (ld *loader) restoreAborted(upTo ids.Offset) error {
	if ld.abortedBelow >= upTo {
		return nil
	}
	return ld.replayAborts(ld.abortedBelow, upTo, ld.restoreAbort)
}

// abortFunc receives an aborted transaction and the segment that holds its marker.
type abortFunc func(*logSegment, segment.AbortedTxn) error

// restoreAbort rewrites a transaction index entry if recovery has cut it.
func (ld *loader) restoreAbort(s *logSegment, t segment.AbortedTxn) error {
	if t.LastOffset < ld.abortedBelow {
		return nil
	}
	return s.addAborted(t)
}

// replayAborts calls aborted for each abort marker below upTo, starting at the newest producer
// snapshot that is not above first.
func (ld *loader) replayAborts(first, upTo ids.Offset, aborted abortFunc) error {
	return ld.replayFromSnapshot(new(producer.State), first, upTo, aborted)
}

// replayFromSnapshot is replayAborts, and leaves the producer state at upTo in state.
func (ld *loader) replayFromSnapshot(state *producer.State, first, upTo ids.Offset, aborted abortFunc) error {
	fsys := ld.log.env.fs
	dir := ld.log.dir
	start := ld.segments[0].Base()
	all, err := producer.ListSnapshots(fsys, dir)
	if err != nil {
		return err
	}
	state.Reset(start)
	for _, at := range slices.Backward(all) {
		if at > first || at < start {
			continue
		}
		err := state.LoadSnapshot(fsys, dir, at)
		if err == nil {
			break
		}
		if !fileio.IsContentLost(err) {
			return err
		}
	}
	from := state.EndOffset()
	for _, s := range ld.segments[max(ld.segments.floor(from), 0):] {
		if s.Base() >= upTo {
			break
		}
		if err := ld.replayProducers(state, s, from, upTo, aborted); err != nil {
			return err
		}
	}
	return nil
}

// replayProducers applies a segment's batches in [from, upTo) to a producer state. It reads only
// the headers of data batches. If a deleted batch is damaged, it continues at the log start offset.
func (ld *loader) replayProducers(state *producer.State, s *logSegment, from, upTo ids.Offset, aborted abortFunc) error {
	l, size := ld.log, s.Size()
	if size == 0 {
		return nil
	}
	h, err := s.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	pos, err := s.PositionOf(sc, from)
	var r segment.BatchReader
	r.SetFile(h, size)
	for err == nil && pos < size {
		var head record.Header
		head, err = sc.Header(pos)
		if err != nil || head.BaseOffset >= upTo {
			break
		}
		b := sc.RawHeader(pos)
		if head.Attributes.Control() {
			b, err = r.At(pos)
			if err != nil {
				break
			}
		}
		done := state.Update(b, head.BaseOffset)
		if done != nil && done.Aborted {
			if err := aborted(s, done.Txn); err != nil {
				return err
			}
		}
		if head.NextOffset() >= upTo { // what follows may be a torn write
			break
		}
		pos += int64(head.SizeBytes)
	}
	if start := ld.opts.logStart; segment.IsDamage(err) && from < start && state.EndOffset() < start {
		l.env.logger.Warn("deleted records are damaged; skipping them while rebuilding producer state",
			"segment", s.Path(segment.LogSuffix), "position", pos, "error", err)
		return ld.replayProducers(state, s, start, upTo, aborted)
	}
	if err != nil {
		return ld.corruptionAt(s, pos, err)
	}
	return nil
}
