package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Segment is one file of record batches in a partition's directory, together with its indexes.
// It covers the offsets from its base offset up to the base offset of the next segment. The last
// segment of a log is the active segment, and only that one is appended to. The others are sealed.
//
// A segment has one writer and any number of readers. The writer is whoever holds the lock of the
// owning log (Log.mu), or the goroutine that created the segment if it is not in a log yet. Methods
// marked "Writer only" need that lock. All others are safe for concurrent use and never wait for
// the writer, so a slow append does not delay a fetch. Three rules make that safe:
//
//   - Bytes below Size are complete and do not change. An append writes its bytes before it raises
//     the size, and a truncation lowers the size before it cuts the file. A read that overlaps a
//     truncation can still see anything, so the log detects that case and retries.
//   - The offset index is only a hint. A lookup checks each entry against the batch that it points
//     to, and scans from the start of the file if they disagree.
//   - Files are reference counted. A Handle or Slice stays readable after retention or the cleaner
//     has renamed or deleted the file.
//
// A segment holds no file descriptor of its own. Files are opened on demand through a FileCache,
// so a broker can have far more segments than descriptors.
//
// Java: LogSegment.
type Segment struct {
	base  ids.Offset
	dir   string // the partition's directory
	files *FileCache

	file    cachedFile
	offsets index
	times   index
	txns    txnCache

	size  atomic.Int64 // of the log file in bytes, without preallocated space
	stage atomic.Int32 // a Stage

	// aborts is the number of entries that the transaction index must have. Like size, it is raised
	// after the file has grown, and lowered before the file is cut.
	aborts atomic.Int64

	// removed is set when the segment leaves the log, before its files are renamed. Code that
	// opens a file by name checks it after the open.
	removed atomic.Bool

	// positions is nil until it is needed. A truncation replaces it, so that a position found
	// before the truncation is never used after it.
	positions atomic.Pointer[positionCache]

	indexingState // belongs to the writer
}

// indexingState is what indexing a segment's batches has established so far.
type indexingState struct {
	maxTimestamp      TimestampOffset
	maxTimestampKnown bool  // false for a sealed segment until its time index has been read
	indexedTimestamp  int64 // of the last time index entry
	firstTimestamp    int64 // largest timestamp of the first batch
	unindexedBytes    int64 // appended since the last offset index entry
}

// New returns the segment with the given base offset in dir. It does no I/O. Call Create for a new
// segment, or SetSize for one that exists.
func New(files *FileCache, dir string, base ids.Offset) *Segment {
	s := &Segment{
		base:  base,
		dir:   dir,
		files: files,
		indexingState: indexingState{
			maxTimestamp:     TimestampOffset{Timestamp: record.NoTimestamp},
			indexedTimestamp: record.NoTimestamp,
			firstTimestamp:   record.NoTimestamp,
		},
	}
	s.offsets.init(s, IndexSuffix, offsetEntryBytes)
	s.times.init(s, TimeIndexSuffix, timeEntryBytes)
	return s
}

// Base returns the segment's base offset. No batch in it has a lower offset.
func (s *Segment) Base() ids.Offset { return s.base }

// Size returns the number of bytes of the log file that readers may use.
func (s *Segment) Size() int64 { return s.size.Load() }

// SetSize sets what Size returns, and does not change the file. Writer only.
func (s *Segment) SetSize(size int64) { s.size.Store(size) }

// Stage returns the stage that determines the segment's file names.
func (s *Segment) Stage() Stage { return Stage(s.stage.Load()) }

// SetStage records that the files have the names of the given stage. Writer only.
func (s *Segment) SetStage(stage Stage) { s.stage.Store(int32(stage)) }

// Path returns the current path of one of the segment's files. Readers must not open it directly,
// because the cleaner may rename the file at any time.
func (s *Segment) Path(suffix string) string { return s.PathAt(s.Stage(), suffix) }

// PathAt returns the path that one of the segment's files has in the given stage.
func (s *Segment) PathAt(stage Stage, suffix string) string {
	return filepath.Join(s.dir, FileName(s.base, suffix+stageSuffix[stage]))
}

// Create creates the log file, extends it to preallocateBytes if that is positive, and returns a
// handle that the caller must release. Writer only.
func (s *Segment) Create(preallocateBytes int64) (*Handle, error) {
	f, err := s.files.fs.Create(s.Path(LogSuffix))
	if err != nil {
		return nil, err
	}
	if preallocateBytes > 0 {
		if err := f.Truncate(preallocateBytes); err != nil {
			_ = f.Close()
			_ = s.files.fs.Remove(s.Path(LogSuffix)) // the next attempt may use another base offset
			return nil, err
		}
	}
	return s.files.put(&s.file, f, 0), nil
}

// Open returns a handle of the log file, which the caller must release.
func (s *Segment) Open() (*Handle, error) {
	if h := s.file.cached(); h != nil {
		return h, nil
	}
	f, err := s.openFile(s.files.fs.OpenExisting, LogSuffix)
	if err != nil {
		return nil, fmt.Errorf("opening segment: %w", err)
	}
	size, err := s.checkSize(f)
	if err != nil {
		return nil, fmt.Errorf("opening segment %s: %w", s.Path(LogSuffix), errors.Join(err, f.Close()))
	}
	return s.files.put(&s.file, f, size), nil
}

// openFile opens one of the segment's files, even if it is just losing its .swap suffix.
func (s *Segment) openFile(open func(string) (vfs.File, error), suffix string) (vfs.File, error) {
	stage := s.Stage()
	f, err := open(s.PathAt(stage, suffix))
	if stage == StageSwap && errors.Is(err, fs.ErrNotExist) {
		f, err = open(s.PathAt(StageLive, suffix))
	}
	if s.Removed() {
		if err == nil {
			_ = f.Close() // nothing was written
		}
		return nil, ErrRemoved
	}
	return f, err
}

// checkSize returns the size of the file. It rejects a file that has shrunk since it was last
// open, because reads and appends would continue beyond a hole.
//
// The writer may append or truncate concurrently. An append grows the file before the recorded
// size, and a truncation lowers the recorded size first. A short file therefore proves damage only
// if the recorded size was the same before and after the file's size was read.
func (s *Segment) checkSize(f vfs.File) (int64, error) {
	for {
		written := s.Size()
		size, err := f.Size()
		if err != nil || size >= written {
			return size, err
		}
		if s.Size() == written {
			return size, fmt.Errorf("%w: it has %d bytes and %d were written", ErrCorrupt, size, written)
		}
	}
}

// SetUnsynced records whether the log file has writes that no sync has covered. The file cache
// avoids closing such a file. Writer only.
func (s *Segment) SetUnsynced(unsynced bool) { s.file.unsynced.Store(unsynced) }

// CloseFiles drops the cache's references to the segment's files. Readers keep theirs, and the
// next use opens the files again.
func (s *Segment) CloseFiles() {
	s.files.drop(&s.file)
	s.files.drop(&s.offsets.file)
	s.files.drop(&s.times.file)
}

// InUse reports whether a reader holds the log file.
func (s *Segment) InUse() bool { return s.file.inUse() }

// MarkRemoved records that the segment has left the log, and closes its indexes. From then on,
// opening one of its files fails with ErrRemoved. Call it before renaming them. Writer only.
func (s *Segment) MarkRemoved() {
	s.removed.Store(true)
	s.files.drop(&s.offsets.file)
	s.files.drop(&s.times.file)
}

// Removed reports whether the segment has left the log.
func (s *Segment) Removed() bool { return s.removed.Load() }
