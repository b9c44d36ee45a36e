package log

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Compaction leaves gaps between segments, so a gap does not prove that a file is lost. A clean
// shutdown therefore lists the segments, and the next start compares the list with the directory
// listing that it needs anyway. Unlike a manifest, such a list is safe even if an earlier release
// runs in between.
const (
	segmentListFile    = ".moldau_segments" // in a data directory
	segmentListVersion = 1
	// missingFile preserves a damaged log's part of the list in its own directory, for later
	// starts.
	missingFile = "missing-segments"
)

// segmentLists is the content of both files.
type segmentLists struct {
	Version int `json:"version"`
	// BrokerEpoch must match the clean shutdown marker. An earlier release rewrites the marker but
	// leaves the list, which is then outdated.
	BrokerEpoch int64 `json:"broker_epoch"`
	// Logs maps the name of each partition's directory to its base offsets, in ascending order.
	Logs map[string][]ids.Offset `json:"logs"`
}

// decodeSegmentLists returns no lists for content that it does not understand.
func decodeSegmentLists(content []byte) (lists segmentLists) {
	if json.Unmarshal(content, &lists) != nil || lists.Version != segmentListVersion {
		return segmentLists{}
	}
	return lists
}

func (s segmentLists) encode() []byte {
	s.Version = segmentListVersion
	content, _ := json.Marshal(s) // no field can fail
	return content
}

// writeSegmentLists lists the segments of closed logs. A log with one segment is omitted, because
// its recovery point already reveals the loss of that segment.
func (d *dataDir) writeSegmentLists(logs []*Log) error {
	lists := segmentLists{BrokerEpoch: d.store.brokerEpoch.Load(), Logs: make(map[string][]ids.Offset)}
	for _, l := range logs {
		if segs := *l.segments.Load(); len(segs) > 1 {
			name := l.tp.String()
			for _, s := range segs {
				lists.Logs[name] = append(lists.Logs[name], s.Base())
			}
		}
	}
	if len(lists.Logs) == 0 {
		return nil
	}
	if err := vfs.ReplaceFile(d.env.fs, d.path, segmentListFile, lists.encode()); !isExhausted(err) {
		return err
	}
	return nil // a full disk must not prevent a clean shutdown
}

// readSegmentLists returns the lists that belong to the clean shutdown marker, if there are any.
func (d *dataDir) readSegmentLists() (map[string][]ids.Offset, error) {
	if d.shutdownEpoch == nil || !d.has(segmentListFile) {
		return nil, nil
	}
	content, err := fileio.ReadSmallFile(d.env.fs, d.path, segmentListFile, checkpointBytesMax)
	if err != nil && !fileio.IsContentLost(err) {
		return nil, err
	}
	if lists := decodeSegmentLists(content); lists.BrokerEpoch == *d.shutdownEpoch {
		return lists.Logs, nil
	}
	return nil, nil
}

// removeSegmentLists removes the lists. It must be called before any log's segments change.
func (d *dataDir) removeSegmentLists() error {
	if !d.has(segmentListFile) {
		return nil
	}
	if err := d.env.fs.Remove(filepath.Join(d.path, segmentListFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing %s: %w", segmentListFile, err)
	}
	return nil
}

// checkSegmentList returns an error if a listed segment is missing. names lists the log's
// directory.
func (l *Log) checkSegmentList(names []string, opts openOptions) error {
	var listed []ids.Offset
	noted := slices.Contains(names, missingFile)
	if noted {
		content, err := fileio.ReadPartitionFile(l.env.fs, l.dir, missingFile, checkpointBytesMax)
		if err != nil {
			return err
		}
		listed = decodeSegmentLists(content).Logs[l.tp.String()]
	} else if opts.clean {
		listed = opts.segments
	}
	i, missing := firstMissing(listed, names, opts.logStart)
	switch {
	case !missing && noted:
		return l.removeIfExists(filepath.Join(l.dir, missingFile))
	case !missing:
		return nil
	case !noted:
		note := segmentLists{Logs: map[string][]ids.Offset{l.tp.String(): listed}}
		if err := vfs.ReplaceFile(l.env.fs, l.dir, missingFile, note.encode()); err != nil {
			l.env.logger.Warn("cannot record that a segment is missing; the next start will not refuse the log", "dir", l.dir, "err", err)
		}
	}
	return fmt.Errorf("%w: segment %s, with offsets %d to %d, is missing; restore it, or accept the loss by removing the file %s beside it",
		ErrCorruptBelowRecovery, segment.FileName(listed[i], segment.LogSuffix), listed[i], listed[i+1]-1, missingFile)
}

// firstMissing returns the index of the first listed segment that extends above start and has no
// file. The last segment is left to the recovery point check. A directory with unlisted segments is
// a copy of another replica, and is not checked.
func firstMissing(listed []ids.Offset, names []string, start ids.Offset) (i int, missing bool) {
	if len(listed) == 0 {
		return 0, false
	}
	present := make([]bool, len(listed))
	for _, name := range names {
		base, suffix, ok := segment.ParseFileName(name)
		if !ok || suffix != segment.LogSuffix || base < listed[0] {
			continue
		}
		at, found := slices.BinarySearch(listed, base)
		if !found {
			return 0, false
		}
		present[at] = true
	}
	for i := range len(listed) - 1 {
		if !present[i] && listed[i+1] > start {
			return i, true
		}
	}
	return 0, false
}

// Gap is a range of offsets [From, To) that no segment covers.
type Gap struct{ From, To ids.Offset }

// noteGap records the first gap among synced segments that is found after an unclean shutdown.
func (ld *loader) noteGap(from, to ids.Offset) {
	from = max(from, ld.opts.logStart)
	if !ld.opts.clean && !ld.opts.foreign && from < to && from < ld.opts.recoveryPoint && ld.log.gap == (Gap{}) {
		ld.log.gap = Gap{From: from, To: to}
	}
}

// UnexplainedGap returns a gap that was found after an unclean shutdown, unless compaction can
// explain it. Either a segment is lost, or the topic was compacted at some time before this replica
// was copied.
func (l *Log) UnexplainedGap() (gap Gap, found bool) {
	compacted := l.config.Load().CompactPolicy || l.CleanedOffset() > 0
	return l.gap, !compacted && l.gap != (Gap{}) && l.gap.To >= l.LocalStartOffset()
}
