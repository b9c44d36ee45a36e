package log

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
)

// openOptions is what the checkpoints of a data directory say about one log.
type openOptions struct {
	recoveryPoint ids.Offset // everything below was synced, with its index entries and epochs
	logStart      ids.Offset // at least; the first segment may begin later
	highWatermark ids.Offset
	cleaned       ids.Offset // what compaction had come up to
	clean         bool       // closed in order: nothing needs to be checked
	// segments are the base offsets that a clean stop has listed; nil for no list.
	segments []ids.Offset
	// strict refuses damage that is followed by a valid batch, which a torn tail is not.
	strict bool
	// syncedTo refuses, whatever the checkpoints say, to give up a record below it. Unlike the
	// recovery point it promises nothing of indexes and epochs.
	syncedTo ids.Offset
	// foreign says that Apache Kafka wrote the segments, where compaction may leave gaps between
	// them. Otherwise a gap past the recovery point is where a crash took the end of a segment.
	foreign bool
}

// isListed tells whether a checkpoint has a recovery point of the log.
func (o *openOptions) isListed() bool { return o.recoveryPoint > 0 }

// syncedWanted tells whether the log still wants some of what the recovery point says was synced. Otherwise none of it can
// be missing: a crash may have taken any of the files that were deleted.
func (o *openOptions) syncedWanted() bool { return o.recoveryPoint > o.logStart }

// openLog opens what is on the disk for a partition. A clean log is believed; of another one the
// part past the recovery point is checked and cut behind its last valid batch. Damage below
// the recovery point is ErrCorruptBelowRecovery and nothing has been changed.
//
// When it returns everything that the log holds is durable.
func openLog(env *logEnv, root string, tp ids.TopicPartition, id ids.TopicID, cfg Config, opts openOptions) (*Log, error) {
	l := newLog(env, root, tp, id, cfg)
	if err := l.load(opts); err != nil {
		return nil, fmt.Errorf("opening log %s: %w", l.dir, err)
	}
	return l, nil
}

func (l *Log) load(opts openOptions) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	names, err := l.env.fs.List(l.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	l.mu.born = err == nil
	l.reportForeign(names)
	l.untold.Store(slices.Contains(names, assignmentPendingFile))
	if l.mu.born && !opts.clean {
		// A crash says nothing about the names: the next sync makes them durable.
		l.mu.namesDirty, l.mu.rootDirty = true, true
		if err := l.restoreMetadata(); err != nil {
			return err
		}
	}
	if names, err = l.finishSwaps(names); err != nil {
		return err
	}
	if err := l.checkManifest(names, opts); err != nil {
		return err
	}
	if err := l.checkSegmentList(names, opts); err != nil {
		return err
	}
	segs, err := l.loadSegments(names, opts)
	if err != nil {
		return err
	}
	ld := loader{log: l, opts: opts, names: names, segments: segs, nowMs: time.Now().UnixMilli(), abortedBelow: math.MaxInt64}
	if err := ld.loadEpochs(); err != nil {
		return err
	}
	l.idLost = l.id.IsZero() && (opts.foreign || opts.isListed() || ld.epochsFound)
	if err := ld.run(); err != nil {
		return err
	}
	if l.isNobodysLocked() {
		l.mu.recovery = 0
	}
	for _, s := range ld.segments {
		s.indexSynced = true
		s.CloseFiles()
	}
	return nil
}

// isNobodysLocked tells whether a crash took the topic id of a log of which nothing had been synced. Until it has one, neither a recovery point
// nor leader epochs are written: the next start would take it for one that was synced, and so for that of whatever topic has its name.
func (l *Log) isNobodysLocked() bool { return l.id.IsZero() && !l.idLost }

// restoreMetadata writes partition.metadata again where a crash took it. It had not been synced
// then, nor had anything else of the log.
func (l *Log) restoreMetadata() error {
	if l.id.IsZero() {
		return nil
	}
	l.mu.metadataDirty = true
	_, found, err := readPartitionMetadata(l.env.fs, l.dir)
	if err == nil && !found || errors.Is(err, fileio.ErrDamaged) {
		return l.writeMetadata()
	}
	return err
}

// loadSegments removes what an interrupted deletion left behind and returns the segments that
// reach above the log start, with their sizes.
func (l *Log) loadSegments(names []string, opts openOptions) (segmentList, error) {
	var segs segmentList
	present := make(map[string]bool, len(names))
	for _, name := range names {
		present[name] = true
		if base, suffix, ok := segment.ParseFileName(name); ok && suffix == segment.LogSuffix {
			segs = append(segs, l.newSegment(base))
		}
	}
	first := max(segs.floor(opts.logStart), 0) // those before lie whole below the log start
	if err := l.unlistLocked(segs[:first]); err != nil {
		return nil, err
	}
	for _, name := range names {
		base, suffix, ok := segment.ParseFileName(name)
		switch {
		case isForeignFile(name):
			continue
		case strings.HasSuffix(name, segment.DeletedSuffix), strings.HasSuffix(name, tmpSuffix):
		case !ok || suffix == segment.SnapshotSuffix:
			continue
		case len(segs) > 0 && base < segs[first].Base():
		case !present[segment.FileName(base, segment.LogSuffix)]:
		default:
			continue
		}
		if err := l.removeIfThere(filepath.Join(l.dir, name)); err != nil {
			return nil, err
		}
	}
	segs = slices.Clone(segs[min(first, len(segs)):])
	for _, s := range segs {
		info, err := l.env.fs.Stat(s.Path(segment.LogSuffix))
		if err != nil {
			return nil, err
		}
		s.SetSize(info.Size())
		s.indexMissing = !present[segment.FileName(s.Base(), segment.IndexSuffix)] || !present[segment.FileName(s.Base(), segment.TimeIndexSuffix)]
	}
	return segs, nil
}

// loader brings a log from its files into memory.
type loader struct {
	log      *Log
	opts     openOptions
	names    []string // in the log's directory
	segments segmentList
	nowMs    int64
	end      ids.Offset // of what has been loaded so far
	changed  bool       // files were repaired
	replay   bool       // producers from the batches where there is no snapshot, even if clean
	scanned  bool       // batches past the recovery point are not known to be durable

	// epochsFound says that there is a checkpoint of leader epochs, and that it has any.
	epochsFound bool
	// epochsLost says that no checkpoint tells the epochs of the batches below the recovery point.
	epochsLost bool

	// abortedBelow is where the transaction indexes end: what they said of markers from there on was cut off.
	abortedBelow ids.Offset
}

// olderCopyAdvice covers a log restored from a backup, which ends below its recovery point.
const olderCopyAdvice = "if it was restored from an older copy, " + segment.RecoverAllAdvice

func (ld *loader) run() error {
	l := ld.log
	if err := ld.refuseOldFormat(); err != nil {
		return err
	}
	if err := ld.dropBehindLostStart(); err != nil {
		return err
	}
	if len(ld.segments) == 0 {
		ld.end = max(ld.opts.logStart, 0)
		if ld.end < ld.opts.recoveryPoint {
			return fmt.Errorf("%w: no segment is left, and the log was synced up to offset %d", ErrCorruptBelowRecovery, ld.opts.recoveryPoint)
		}
		ld.publish()
		l.mu.recovery = ld.end
		return nil
	}
	ld.end = ld.segments[0].Base()
	ld.noteGap(0, ld.end)
	if err := ld.loadAll(); err != nil {
		return err
	}
	if ld.end < ld.opts.recoveryPoint && ld.opts.syncedWanted() {
		return fmt.Errorf("%w: the log ends at offset %d, and was synced up to %d; %s", ErrCorruptBelowRecovery, ld.end, ld.opts.recoveryPoint, olderCopyAdvice)
	}
	if err := ld.mayEnd(); err != nil {
		return err
	}
	if ld.epochsLost {
		if err := ld.learnEpochs(); err != nil {
			return err
		}
	}
	if ld.end < ld.opts.logStart {
		if err := ld.startOver(); err != nil {
			return err
		}
	}
	ld.publish()
	if err := ld.loadProducers(); err != nil {
		return err
	}
	if ld.scanned || ld.changed {
		return ld.makeDurable()
	}
	l.mu.recovery = ld.end
	l.mu.asClosed = ld.opts.clean
	return nil
}

// dropBehindLostStart drops everything where a crash took the first segment, unsynced like all
// that follows it. A log start that was raised is durable before any segment goes.
func (ld *loader) dropBehindLostStart() error {
	if ld.opts.clean || ld.opts.foreign || ld.log.env.checkpointStart == nil || len(ld.segments) == 0 ||
		ld.segments[0].Base() <= max(ld.opts.logStart, ld.opts.recoveryPoint) {
		return nil
	}
	if ld.opts.syncedWanted() {
		return fmt.Errorf("%w: the first segment begins at offset %d, and the log at %d",
			ErrCorruptBelowRecovery, ld.segments[0].Base(), max(ld.opts.logStart, 0))
	}
	if ld.isUnknown() {
		return nil
	}
	return ld.dropFrom(0)
}

// isUnknown tells whether some broker has checkpointed the log, and the data directory knows nothing of that: the
// log was copied here, or the checkpoint of the recovery points was removed. See lowerRecovery.
func (ld *loader) isUnknown() bool {
	return ld.log.env.checkpointStart != nil && !ld.opts.isListed() && ld.epochsFound
}

// mayBeginAt tells whether a segment past the recovery point may begin above the end of the one before it. What lies
// below a producer snapshot was synced before that was written: there it was compaction that left the gap.
func (ld *loader) mayBeginAt(base ids.Offset) bool {
	return ld.opts.foreign || ld.isUnknown() && slices.Contains(ld.names, segment.FileName(base, segment.SnapshotSuffix))
}

// wasLonger tells whether a producer snapshot of a log that the data directory does not know says that more was synced than was loaded so far.
func (ld *loader) wasLonger() bool {
	return ld.isUnknown() && slices.ContainsFunc(ld.names, func(name string) bool {
		at, suffix, ok := segment.ParseFileName(name)
		return ok && suffix == segment.SnapshotSuffix && at > ld.end
	})
}

// publish makes what was loaded the state of the log.
func (ld *loader) publish() {
	l := ld.log
	start := max(ld.opts.logStart, 0)
	if len(ld.segments) > 0 {
		start = max(start, ld.segments[0].Base())
	}
	l.segments.Store(&ld.segments)
	l.start.Store(int64(start))
	l.savedStart.Store(int64(start))
	l.end.Store(int64(ld.end))
	l.durable.Store(int64(ld.end))
	l.purge.end.Store(int64(ld.end))
	l.mu.syncedEnd = ld.end
	if ld.opts.cleaned <= ld.end { // else the log was cut since
		l.cleaned.Store(int64(ld.opts.cleaned))
	}
	l.highWatermark.Store(int64(max(start, min(ld.opts.highWatermark, ld.end))))
	if l.mu.epochs.TruncateFromEnd(ld.end) {
		l.mu.epochsChanged = true
	}
	if l.mu.epochs.TruncateFromStart(start) {
		l.mu.epochsChanged = true
	}
	l.latestEpoch.Store(int32(l.mu.epochs.Latest()))
}

// loadAll loads the segments in order. Where the log is to be cut, what follows goes first. A
// segment that ends at the recovery point may have been sealed after the checkpoint: its
// batches were synced, the ends of its indexes were not.
func (ld *loader) loadAll() error {
	for i, s := range ld.segments {
		last := i == len(ld.segments)-1
		end, err := int64(0), error(nil)
		if ld.opts.clean || !last && ld.segments[i+1].Base() < ld.opts.recoveryPoint {
			end, err = s.Size(), ld.loadSynced(s, last)
		} else {
			end, err = ld.recoverSegment(s, last)
		}
		if err != nil {
			return err
		}
		if end < s.Size() {
			if err := ld.checkTorn(i, end); err != nil {
				return err
			}
			if err := ld.dropFrom(i + 1); err != nil {
				return err
			}
			return ld.cutTail(s, end)
		}
		if last {
			break
		}
		next := ld.segments[i+1]
		synced := ld.opts.clean || next.Base() <= ld.opts.recoveryPoint
		if next.Base() < ld.end && synced {
			return fmt.Errorf("%w: segment %s overlaps the next segment", ErrCorruptBelowRecovery, s.Path(segment.LogSuffix))
		}
		if next.Base() < ld.end || next.Base() > ld.end && !synced && !ld.mayBeginAt(next.Base()) {
			if err := ld.checkTorn(i, end); err != nil {
				return err
			}
			return ld.dropFrom(i + 1)
		}
		ld.noteGap(ld.end, next.Base())
	}
	return nil
}

// dropFrom removes the segments from i on, which follow a place where the log is to be cut,
// durably: a name that comes back could fit what is appended next.
func (ld *loader) dropFrom(i int) error {
	l := ld.log
	if i >= len(ld.segments) {
		return nil
	}
	if err := l.unlistLocked(ld.segments[i:]); err != nil {
		return err
	}
	for _, s := range ld.segments[i:] {
		l.env.logger.Warn("removing a segment beyond the end of the log", "segment", s.Path(segment.LogSuffix), "bytes", s.Size())
		s.CloseFiles()
		for _, suffix := range segment.Suffixes {
			if err := l.removeIfThere(s.Path(suffix)); err != nil {
				return err
			}
		}
	}
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	ld.segments = ld.segments[:i]
	ld.changed = true
	return nil
}

// startOver begins the log anew at the log start, which a crash has left above the end: what
// was there had been deleted, and only that deletion was durable.
func (ld *loader) startOver() error {
	if err := ld.dropFrom(0); err != nil {
		return err
	}
	ld.end = ld.opts.logStart
	seg, err := ld.log.createSegmentLocked(ld.end, ld.log.config.Load(), ld.nowMs)
	if err != nil {
		return err
	}
	ld.segments = segmentList{seg}
	return nil
}

// makeDurable syncs what was found or repaired past the recovery point.
func (ld *loader) makeDurable() error {
	l := ld.log
	r := &l.syncing
	for _, s := range ld.segments {
		r.take(s)
	}
	r.names, r.root, r.metadata = true, true, l.mu.metadataDirty
	if err := l.syncRoundFiles(); err != nil {
		return err
	}
	r.segments, r.names, r.root, r.metadata = nil, false, false, false
	l.mu.namesDirty, l.mu.rootDirty, l.mu.metadataDirty = false, false, false
	if l.mu.epochsChanged && !l.isNobodysLocked() {
		if err := l.mu.epochs.Write(l.env.fs, l.dir); err != nil {
			return err
		}
		l.mu.epochsChanged, l.mu.epochsSaved = false, true
	}
	l.mu.recovery = ld.end
	return nil
}

// loadSynced loads a segment of which every byte is to be believed. Of a sealed one after a
// clean stop not even the end is looked for.
func (ld *loader) loadSynced(s *logSegment, last bool) error {
	switch {
	case s.indexMissing:
		return ld.rebuild(s)
	case last:
		return ld.walk(s)
	case ld.opts.clean:
		ld.end = max(ld.end, s.Base())
		return nil
	default:
		return ld.checkTail(s)
	}
}

// rebuild makes the indexes of a synced segment again from all its batch headers. They get their names once they are durable: the next
// start believes whatever has these.
func (ld *loader) rebuild(s *logSegment) error {
	l := ld.log
	l.env.logger.Warn("rebuilding the missing index of a segment", "segment", s.Path(segment.LogSuffix))
	s.BeginIndexRebuild()
	s.setCreated(l.config.Load(), ld.nowMs)
	pos, err := ld.scanHeaders(s, 0, math.MaxInt64)
	if err != nil || pos != s.Size() {
		return ld.damaged(s, pos, err)
	}
	ld.changed = true // so that the new names are synced
	return s.FinishIndexRebuild()
}

// damaged is the error for bytes at pos that cannot be what was synced there.
func (ld *loader) damaged(s *logSegment, pos int64, err error) error {
	if err != nil && !errors.Is(err, segment.ErrCorrupt) {
		return err
	}
	return fmt.Errorf("%w: segment %s at position %d: %w; restore the file from a copy, or remove the partition's directory to discard its records (an only replica then needs moldau partition leader --unclean)",
		ErrCorruptBelowRecovery, s.Path(segment.LogSuffix), pos, err)
}
