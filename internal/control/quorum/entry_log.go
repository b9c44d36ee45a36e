package quorum

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
)

// metadataLog is the partition that holds the Raft log. It also names the log's directory.
var metadataLog = ids.TopicPartition{Topic: "__cluster_metadata", Partition: 0}

// DirName returns the name of the directory that holds the log, the snapshots and quorum-state.
func DirName() string { return metadataLog.String() }

// metadataTopicID is the id that Kafka has reserved for it (Uuid.METADATA_TOPIC_ID).
var metadataTopicID = ids.TopicID{15: 1}

// EntryBytesMax is the maximum size of a proposal.
const EntryBytesMax = 8 << 20

const (
	batchBytesMax       = EntryBytesMax * 2 // a batch is slightly larger than its entry
	defaultSegmentBytes = 32 << 20          // the prefix is deleted in whole segments
	readBytes           = 1 << 20
	scratchBytesMax     = 1 << 20 // a larger buffer is not kept
)

// entryLog stores Raft entries by index in __cluster_metadata-0.
type entryLog struct {
	log     *log.Log
	closer  io.Closer
	grouped bool // entries record their write group; see checkTail
	scratch []byte
}

// openEntryLog opens or creates the log, whose first entry has index 1. Committed entries were
// synced, so a log that lacks any of them is rejected and left unchanged. Later, unsynced entries
// may be torn, even with intact entries after them. They were never acknowledged, so the log is
// truncated at the first torn one.
func openEntryLog(c *Config, snapshotIndex, commit uint64) (*entryLog, error) {
	cfg := log.DefaultConfig()
	cfg.SegmentBytes = c.SegmentBytes
	cfg.MaxMessageBytes = batchBytesMax
	cfg.SegmentMs = math.MaxInt64
	cfg.RetentionMs = -1
	cfg.RetentionBytes = -1
	cfg.DeletePolicy = false
	cfg.FileDeleteDelayMs = 0
	start, err := logStartIndex(c, snapshotIndex)
	if err != nil {
		return nil, err
	}
	l, closer, err := log.OpenOne(log.OneConfig{
		FS: c.FS, Dir: c.Dir, TopicPartition: metadataLog, TopicID: metadataTopicID, Config: cfg, Logger: c.Logger,
		LogStart: ids.Offset(start), SyncedTo: ids.Offset(commit + 1),
	})
	if errors.Is(err, segment.ErrCorrupt) {
		return nil, fmt.Errorf("%w %s: %w; %s", ErrDamaged, filepath.Join(c.Dir, metadataLog.String()), err, c.remedy())
	}
	if err != nil {
		return nil, err
	}
	if l.EndOffset() == 0 {
		if err := l.TruncateFullyAndStartAt(1); err != nil {
			return nil, errors.Join(err, closer.Close())
		}
	}
	return &entryLog{log: l, closer: closer}, nil
}

// logStartIndex returns where the log begins, given the latest snapshot: at the snapshot's last
// entry, or just after it if the snapshot was received from another node.
func logStartIndex(c *Config, snapshotIndex uint64) (uint64, error) {
	names, err := c.FS.List(filepath.Join(c.Dir, metadataLog.String()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("listing the metadata directory: %w", err)
	}
	for _, name := range names { // sorted by offset
		base, isLog := strings.CutSuffix(name, ".log")
		if n, err := strconv.ParseUint(base, 10, 64); isLog && err == nil && log.IsSegmentFile(name) {
			if n == snapshotIndex+1 {
				return n, nil
			}
			break
		}
	}
	return snapshotIndex, nil
}

// first and last return the bounds of the log's indexes. The log is empty if last is less than
// first.
func (l *entryLog) first() uint64 { return uint64(l.log.StartOffset()) }
func (l *entryLog) last() uint64  { return uint64(l.log.EndOffset() - 1) }

// append writes entries, replacing any at or above the first one's index. They are durable only
// after sync.
func (l *entryLog) append(entries []*raftpb.Entry) error {
	first := ids.Offset(entries[0].GetIndex())
	if first < l.log.EndOffset() {
		if err := l.log.TruncateTo(first); err != nil {
			return fmt.Errorf("truncating metadata entries from %d: %w", first, err)
		}
	}
	nowMs := time.Now().UnixMilli() // informational only
	group := uint64(0)
	if l.grouped {
		group = entries[0].GetIndex()
	}
	b := l.scratch[:0]
	var err error
	for _, e := range entries {
		if b, err = appendEntry(b, e, group, nowMs); err != nil {
			return err
		}
	}
	l.scratch = b
	if cap(b) > scratchBytesMax {
		l.scratch = nil
	}
	if _, err := l.log.AppendAsFollower(b, nil); err != nil {
		return fmt.Errorf("writing metadata entries: %w", err)
	}
	return nil
}

// sync makes every entry durable.
func (l *entryLog) sync() error {
	if err := l.log.Sync(); errors.Is(err, log.ErrSyncWaits) {
		return diskFullError{error: err}
	} else if err != nil {
		return fmt.Errorf("syncing metadata entries: %w", err)
	}
	return nil
}

// entries reads all entries from the given index to the end of the log.
func (l *entryLog) entries(from uint64) ([]*raftpb.Entry, error) {
	var entries []*raftpb.Entry
	term := uint64(0)
	for next, end := from, l.last()+1; next < end; {
		batches, err := l.read(next, end, readBytes)
		if err != nil {
			return nil, err
		}
		some, err := readEntries(batches, Position{Index: next - 1, Term: term})
		if err != nil {
			return nil, err
		}
		if len(some) == 0 {
			return nil, fmt.Errorf("%w: entry %d cannot be read, the log ends at %d", ErrDamaged, next, end)
		}
		entries = append(entries, some...)
		next = next + uint64(len(some))
		term = some[len(some)-1].GetTerm()
	}
	return entries, nil
}

// read returns the batches of the entries in [from, end), limited to about bytesMax.
func (l *entryLog) read(from, end uint64, bytesMax int32) ([]byte, error) {
	slice, err := l.log.Read(ids.Offset(from), ids.Offset(end), bytesMax, true)
	if err != nil {
		return nil, fmt.Errorf("reading metadata entries: %w", err)
	}
	defer slice.Release()
	buf := make([]byte, slice.Len())
	n, err := slice.ReadInto(buf)
	if err != nil {
		return nil, fmt.Errorf("reading metadata entries: %w", err)
	}
	return buf[:n], nil
}

// readEntries decodes batches, and checks that they directly follow the given position.
func readEntries(batches []byte, after Position) ([]*raftpb.Entry, error) {
	var entries []*raftpb.Entry
	for rest := batches; len(rest) > 0; {
		b, more, err := record.First(rest)
		if err != nil {
			return nil, fmt.Errorf("%w: after entry %d: %w", ErrDamaged, after.Index, err)
		}
		e, _, err := readEntry(b)
		if err != nil {
			return nil, err
		}
		if e.GetIndex() != after.Index+1 || e.GetTerm() < after.Term {
			return nil, fmt.Errorf("%w: entry %d of term %d where entry %d was expected, after term %d", ErrDamaged, e.GetIndex(), e.GetTerm(), after.Index+1, after.Term)
		}
		entries = append(entries, e)
		rest = more
		after = Position{Index: e.GetIndex(), Term: e.GetTerm()}
	}
	return entries, nil
}

// restart discards all entries, so that the log continues after a received snapshot.
func (l *entryLog) restart(after uint64) error {
	if err := l.log.TruncateFullyAndStartAt(ids.Offset(after + 1)); err != nil {
		return fmt.Errorf("restarting the metadata log after %d: %w", after, err)
	}
	return nil
}

// truncate discards the entries after the given index.
func (l *entryLog) truncate(after uint64) error {
	if err := l.log.TruncateTo(ids.Offset(after + 1)); err != nil {
		return fmt.Errorf("truncating metadata entries after %d: %w", after, err)
	}
	return nil
}

// setCommitted records the commit index. Entries up to it are never truncated.
func (l *entryLog) setCommitted(commit uint64) { l.log.SetHighWatermark(ids.Offset(commit + 1)) }

// deletePrefix deletes the committed entries below an index. That entry itself stays, so the log
// keeps its end offset without rolling a new, empty segment.
func (l *entryLog) deletePrefix(below uint64) error {
	if err := l.log.AdvanceStart(ids.Offset(below)); err != nil {
		return fmt.Errorf("deleting metadata entries below %d: %w", below, err)
	}
	return nil
}

func (l *entryLog) close() error { return l.closer.Close() }
