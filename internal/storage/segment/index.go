package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// indexPendingBytesMax is the size of the buffer for new index entries. It lets the index file be
// written once every few hundred entries instead of with every batch.
const indexPendingBytesMax = 2048

// index is the offset index or time index of a local segment: a file of fixed-size entries in log
// order, followed by a buffer of entries that have not been written yet.
//
// An index is derived data. It only says where to start looking, and recovery rebuilds it. It is
// therefore not synced with each append, only when the segment is sealed or the recovery point
// advances. Unlike the active index of Apache Kafka it is not preallocated.
//
// Only the segment's writer modifies an index. Lookups may run concurrently with that.
type index struct {
	segment    *Segment
	file       cachedFile
	entryBytes int
	suffix     string // of the file name

	// mu is a leaf lock. The writer holds it to modify the fields, but may read them without it.
	mu struct {
		sync.Mutex
		loaded  bool   // flushed has been initialized
		flushed int    // number of entries in the file
		pending []byte // the entries that follow those
		stale   bool   // the file may have bytes after its last entry
	}
}

func (x *index) init(s *Segment, suffix string, entryBytes int) {
	x.segment = s
	x.suffix = suffix
	x.entryBytes = entryBytes
}

// sizeBytes loads the index if necessary and returns its size. A missing index has size 0.
func (x *index) sizeBytes() (int64, error) {
	h, err := x.openToRead()
	if err != nil {
		return 0, err
	}
	if h != nil {
		h.Release()
	}
	return int64(x.count() * x.entryBytes), nil
}

// count returns the number of entries. The index must be loaded.
func (x *index) count() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.flushed + len(x.mu.pending)/x.entryBytes
}

// open returns a handle of the index file, and loads the number of entries on first use. If create
// is set, a missing file is created. A partial entry at the end is ignored.
func (x *index) open(create bool) (*Handle, error) {
	h := x.file.cached()
	if h == nil {
		open := x.segment.files.fs.OpenExisting
		if create {
			open = x.segment.files.fs.OpenReadWrite
		}
		f, err := x.segment.openFile(open, x.suffix)
		if err != nil {
			return nil, fmt.Errorf("opening index: %w", err)
		}
		h = x.segment.files.put(&x.file, f, 0)
	}
	if x.isLoaded() {
		return h, nil
	}
	size, err := h.Size()
	if err != nil {
		h.Release()
		return nil, fmt.Errorf("reading index %s: %w", x.segment.Path(x.suffix), err)
	}
	x.mu.Lock()
	if !x.mu.loaded {
		x.mu.flushed = int(size) / x.entryBytes
		x.mu.loaded = true
	}
	x.mu.Unlock()
	return h, nil
}

// openToRead opens the index for a lookup. It returns nil if the file is missing or known to be
// empty.
func (x *index) openToRead() (*Handle, error) {
	x.mu.Lock()
	inFile := !x.mu.loaded || x.mu.flushed > 0
	x.mu.Unlock()
	if !inFile {
		return nil, nil
	}
	h, err := x.open(false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return h, err
}

func (x *index) isLoaded() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.loaded
}

// reset empties the index. Any content of an existing file is ignored, and a missing file is
// created by the first flush.
func (x *index) reset() {
	x.mu.Lock()
	x.mu.loaded = true
	x.mu.flushed = 0
	x.mu.pending = nil
	x.mu.stale = true
	x.mu.Unlock()
}

// append buffers an entry. The caller has checked full.
func (x *index) append(entry []byte) {
	x.mu.Lock()
	x.mu.pending = append(x.mu.pending, entry...)
	x.mu.Unlock()
}

// full reports whether the buffer must be flushed before n more entries are added.
func (x *index) full(n int) bool {
	return len(x.mu.pending)+n*x.entryBytes > indexPendingBytesMax
}

// flush writes the buffered entries, and creates the file if it is missing. After an error the
// entries remain buffered.
func (x *index) flush() error {
	h, err := x.open(true)
	if err != nil {
		return err
	}
	defer h.Release()
	if len(x.mu.pending) == 0 {
		return nil
	}
	if _, err := h.WriteAt(x.mu.pending, int64(x.mu.flushed*x.entryBytes)); err != nil {
		return fmt.Errorf("writing index %s: %w", x.segment.Path(x.suffix), err)
	}
	x.mu.Lock()
	x.mu.flushed += len(x.mu.pending) / x.entryBytes
	x.mu.pending = x.mu.pending[:0]
	x.mu.Unlock()
	return nil
}

// trim flushes the index, truncates the file after the last entry and frees the buffer.
func (x *index) trim() error {
	if err := x.flush(); err != nil {
		return err
	}
	h, err := x.open(true)
	if err != nil {
		return err
	}
	defer h.Release()
	x.mu.Lock()
	x.mu.pending = nil
	x.mu.stale = false
	want := int64(x.mu.flushed * x.entryBytes)
	x.mu.Unlock()
	size, err := h.Size()
	if err == nil && size != want {
		err = h.Truncate(want)
	}
	if err != nil {
		return fmt.Errorf("trimming index %s: %w", x.segment.Path(x.suffix), err)
	}
	return nil
}

// cut keeps the first n entries. Later entries stay in the file until flush overwrites them or trim
// removes them.
func (x *index) cut(n int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.stale = x.mu.stale || n < x.mu.flushed
	if n >= x.mu.flushed {
		x.mu.pending = x.mu.pending[:min(len(x.mu.pending), (n-x.mu.flushed)*x.entryBytes)]
		return
	}
	x.mu.flushed = n
	x.mu.pending = nil
}

// save returns a function that undoes later calls of cut, reset and append. The buffer must be
// empty, and the file must not be written in between.
func (x *index) save() (restore func()) {
	flushed := x.mu.flushed
	stale := x.mu.stale
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.mu.flushed = flushed
		x.mu.pending = nil
		x.mu.stale = stale
	}
}

// entry copies entry i to dst, which must have the size of an entry.
func (x *index) entry(f vfs.File, i int, dst []byte) error {
	x.mu.Lock()
	if at := (i - x.mu.flushed) * x.entryBytes; at >= 0 {
		defer x.mu.Unlock()
		if at >= len(x.mu.pending) {
			return io.ErrUnexpectedEOF
		}
		copy(dst, x.mu.pending[at:at+x.entryBytes])
		return nil
	}
	x.mu.Unlock()
	w := windows.Get().(*[windowBytes]byte)
	defer windows.Put(w)
	if err := fileio.ReadFull(f, w[:x.entryBytes], int64(i*x.entryBytes)); err != nil {
		return err
	}
	copy(dst, w[:x.entryBytes])
	return nil
}

// floor implements indexSource. It searches the buffer and then the file. A missing or short file
// is not an error, because a truncation may have cut it during the search.
func (x *index) floor(q indexQuery) (e rawEntry, found bool, err error) {
	h, err := x.openToRead()
	if err != nil {
		return e, false, err
	}
	if h != nil {
		defer h.Release()
	}
	x.mu.Lock()
	flushed := x.mu.flushed
	if i := floorIn(x.mu.pending, x.entryBytes, q); i >= 0 {
		copy(e[:], x.mu.pending[i*x.entryBytes:(i+1)*x.entryBytes])
		x.mu.Unlock()
		return e, true, nil
	}
	x.mu.Unlock()
	if flushed == 0 || h == nil {
		return e, false, nil
	}
	file := indexFile{file: h, entries: flushed, entryBytes: x.entryBytes}
	e, found, err = file.floor(q)
	if err == io.ErrUnexpectedEOF {
		return e, false, nil
	}
	return e, found, err
}

// isStale reports whether the file may have bytes after its last entry.
func (x *index) isStale() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.stale
}

// countValid returns the length of the longest prefix of valid entries in the file. previous is nil
// for the first entry.
func (x *index) countValid(valid func(previous, entry []byte) bool) (int, error) {
	h, err := x.open(true)
	if err != nil {
		return 0, err
	}
	defer h.Release()
	count := x.count()
	perRead := (64 << 10) / x.entryBytes
	buf := make([]byte, min(count, perRead)*x.entryBytes)
	var previous []byte
	for i := 0; i < count; i += perRead {
		p := buf[:min(perRead, count-i)*x.entryBytes]
		if err := fileio.ReadFull(h, p, int64(i*x.entryBytes)); err != nil {
			return 0, err
		}
		for j := 0; j < len(p); j += x.entryBytes {
			if !valid(previous, p[j:]) {
				return i + j/x.entryBytes, nil
			}
			previous = append(previous[:0], p[j:j+x.entryBytes]...)
		}
	}
	return count, nil
}

// syncAndRename syncs the closed index file and renames it to have the given suffix.
func (x *index) syncAndRename(suffix string) error {
	fsys := x.segment.files.fs
	current := x.segment.Path(x.suffix)
	if err := fileio.SyncFile(fsys, current); err != nil {
		return err
	}
	x.suffix = suffix
	return fsys.Rename(current, x.segment.Path(suffix))
}
