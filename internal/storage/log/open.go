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

// openOptions holds what a data directory's checkpoints record about one log, and how to recover
// it.
type openOptions struct {
	recoveryPoint ids.Offset // everything below is synced, including index entries and epochs
	logStart      ids.Offset // a lower bound; the first segment may start later
	highWatermark ids.Offset
	cleaned       ids.Offset // the first dirty offset
	clean         bool       // the log was shut down cleanly and needs no recovery
	// segments holds the base offsets that a clean shutdown listed, or nil if there is no list.
	segments []ids.Offset
	// aborts holds the lengths of the transaction indexes according to the log's hint file.
	aborts map[ids.Offset]int64
	// strict rejects damage that is followed by a valid batch, which cannot be a torn write.
	strict bool
	// syncedTo is an offset below which recovery must not discard a record, whatever the
	// checkpoints say. Unlike the recovery point it guarantees nothing about indexes and epochs.
	syncedTo ids.Offset
	// foreign is set if Apache Kafka wrote the segments, whose compaction can leave gaps between
	// them. Otherwise a gap above the recovery point means that a crash lost the end of a segment.
	foreign bool
}

// isListed reports whether the checkpoint has a recovery point for the log.
func (o *openOptions) isListed() bool { return o.recoveryPoint > 0 }

// needsSyncedData reports whether any record below the recovery point is still retained. If none
// is, nothing can count as missing, because a crash may leave any subset of the deleted files.
func (o *openOptions) needsSyncedData() bool { return o.recoveryPoint > o.logStart }

// openLog opens a partition's log from disk. After a clean shutdown it trusts the files. Otherwise
// it checks the part above the recovery point, and truncates the log after the last valid batch.
// Damage below the recovery point returns ErrCorruptBelowRecovery, and no record is removed.
//
// When it returns, everything in the log is durable.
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
	l.mu.dirExists = err == nil
	l.reportForeign(names)
	l.dirAssignmentPending.Store(slices.Contains(names, assignmentPendingFile))
	if l.mu.dirExists && !opts.clean {
		// After a crash the names may not be durable, so the next sync must cover them.
		l.mu.namesDirty = true
		l.mu.rootDirty = true
		if err := l.restoreMetadata(); err != nil {
			return err
		}
	}
	names, err = l.finishSwaps(names)
	if err != nil {
		return err
	}
	if err := l.applyHints(names, &opts); err != nil {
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
	ld := loader{
		log:          l,
		opts:         opts,
		names:        names,
		segments:     segs,
		nowMs:        time.Now().UnixMilli(),
		abortedBelow: math.MaxInt64,
	}
	if err := ld.loadEpochs(); err != nil {
		return err
	}
	l.idLost = l.id.IsZero() && (opts.foreign || opts.isListed() || ld.epochsFound)
	if err := ld.run(); err != nil {
		return err
	}
	if l.awaitsTopicIDLocked() {
		l.mu.recovery = 0
	}
	for _, s := range ld.segments {
		s.indexSynced = true
		s.CloseFiles()
	}
	return l.checkStartOffsetsLocked()
}

// awaitsTopicIDLocked reports whether a crash lost the topic id of a log that was never synced.
// Until the log has an id again, it gets neither a recovery point nor a leader epoch checkpoint.
// With those, the next start would treat it as synced, and assign it to whichever topic has its
// name.
func (l *Log) awaitsTopicIDLocked() bool { return l.id.IsZero() && !l.idLost }

// restoreMetadata rewrites partition.metadata if a crash lost or tore it. That can only happen
// before the log's first sync.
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

// loadSegments removes the leftovers of interrupted deletions, and returns the segments that extend
// above the log start offset.
func (l *Log) loadSegments(names []string, opts openOptions) (segmentList, error) {
	var segs segmentList
	present := make(map[string]bool, len(names))
	for _, name := range names {
		present[name] = true
		if base, suffix, ok := segment.ParseFileName(name); ok && suffix == segment.LogSuffix {
			segs = append(segs, l.newSegment(base))
		}
	}
	first := max(segs.floor(opts.logStart), 0) // earlier segments lie entirely below the log start offset
	if err := l.unlistLocked(segs[:first]); err != nil {
		return nil, err
	}
	for _, name := range names {
		base, suffix, ok := segment.ParseFileName(name)
		switch {
		case isForeignFile(name):
			continue
		case strings.HasSuffix(name, segment.DeletedSuffix), strings.HasSuffix(name, tmpSuffix):
			// The file was waiting to be removed, or was never completed.
		case !ok || suffix == segment.SnapshotSuffix:
			continue
		case len(segs) > 0 && base < segs[first].Base():
			// Its segment is below the log start offset.
		case !present[segment.FileName(base, segment.LogSuffix)]:
			// It is an index without a log file.
		default:
			continue
		}
		if err := l.removeIfExists(filepath.Join(l.dir, name)); err != nil {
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
		s.indexMissing = !present[segment.FileName(s.Base(), segment.IndexSuffix)] ||
			!present[segment.FileName(s.Base(), segment.TimeIndexSuffix)]
		if present[segment.FileName(s.Base(), segment.TxnIndexSuffix)] {
			if err := s.LoadAbortedCount(); err != nil {
				return nil, err
			}
		}
	}
	return segs, nil
}
