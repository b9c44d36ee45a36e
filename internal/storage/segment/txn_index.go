package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// AbortedTxn is an entry of a segment's transaction index: a transaction whose abort marker is in
// that segment. Entries are ordered by marker. Java: AbortedTxn, version 0.
type AbortedTxn struct {
	ProducerID  ids.ProducerID
	FirstOffset ids.Offset
	LastOffset  ids.Offset // of the marker

	// LastStableOffset is the last stable offset just after the abort. A read below it needs none
	// of the entries that follow this one.
	LastStableOffset ids.Offset
}

// Overlaps reports whether the transaction's offset range intersects [from, to).
func (t AbortedTxn) Overlaps(from, to ids.Offset) bool {
	return t.LastOffset >= from && t.FirstOffset < to
}

const (
	abortedTxnVersion = 0

	// AbortedTxnBytes is the size of an entry of a transaction index.
	AbortedTxnBytes = 34

	// RecoverAllAdvice tells an operator how to force the recovery of whole logs, which rebuilds
	// every transaction index. An ordinary start rebuilds one below the recovery point only if it is
	// shorter than the log's hints say, or if another index of its segment is missing.
	RecoverAllAdvice = "stop the broker, remove recovery-point-offset-checkpoint and .kafka_cleanshutdown" +
		" from the data directory and start again: every log there is then recovered from its start"
)

// appendAborted adds an entry to the index at path, and creates the file if it is missing. It
// overwrites a torn last entry. It does not sync.
func appendAborted(fsys vfs.FS, path string, t AbortedTxn) error {
	f, err := fsys.OpenReadWrite(path)
	if err != nil {
		return fmt.Errorf("opening transaction index %s: %w", path, err)
	}
	size, err := f.Size()
	if err == nil {
		var b [AbortedTxnBytes]byte
		_, err = f.WriteAt(t.encode(b[:0]), size-size%AbortedTxnBytes)
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("writing transaction index %s: %w", path, err)
	}
	return nil
}

// readAborted calls each with the entries of the index at path, oldest first, until each returns
// false. A missing index has no entries, which is the case for most segments.
func readAborted(fsys vfs.FS, path string, each func(AbortedTxn) bool) error {
	f, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("opening transaction index %s: %w", path, err)
	}
	defer f.Close()
	return scanAborted(f, path, 0, each)
}

// scanAborted validates the entries from byte pos on and calls each with them, until each returns
// false. path is used in errors.
func scanAborted(f io.ReaderAt, path string, pos int64, each func(AbortedTxn) bool) error {
	var b [txnBlockEntries * AbortedTxnBytes]byte
	previous := ids.NoOffset
	for {
		n, err := f.ReadAt(b[:], pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("reading transaction index %s: %w", path, fileio.MarkUnreadable(err))
		}
		whole := b[:n-n%AbortedTxnBytes] // a torn last entry was never synced
		for ; len(whole) > 0; whole = whole[AbortedTxnBytes:] {
			t, err := DecodeAbortedTxn(whole)
			if err == nil && t.LastOffset <= previous {
				err = fmt.Errorf("its marker at offset %d does not follow the one at %d", t.LastOffset, previous)
			}
			if err != nil {
				return fmt.Errorf("%w %s: entry at byte %d: %w; to have it rebuilt, %s",
					fileio.ErrDamaged, path, pos, err, RecoverAllAdvice)
			}
			previous = t.LastOffset
			if !each(t) {
				return nil
			}
			pos += AbortedTxnBytes
		}
		if n < len(b) {
			return nil
		}
	}
}

// WriteAborted creates the transaction index of a segment that has no readers yet, and syncs it.
// The caller syncs the directory.
func (s *Segment) WriteAborted(entries []AbortedTxn) error {
	path := s.Path(TxnIndexSuffix)
	f, err := s.files.fs.Create(path)
	if err != nil {
		return fmt.Errorf("creating transaction index %s: %w", path, err)
	}
	_, err = f.WriteAt(encodeAborted(entries), 0)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return fmt.Errorf("writing transaction index %s: %w", path, err)
	}
	s.aborts.Store(int64(len(entries)))
	return nil
}

// ReplaceAborted atomically and durably replaces the transaction index of a live segment that has
// no readers yet.
func (s *Segment) ReplaceAborted(entries []AbortedTxn) error {
	if err := vfs.ReplaceFile(s.files.fs, s.dir, FileName(s.base, TxnIndexSuffix), encodeAborted(entries)); err != nil {
		return err
	}
	s.aborts.Store(int64(len(entries)))
	return nil
}

func encodeAborted(entries []AbortedTxn) []byte {
	b := make([]byte, 0, len(entries)*AbortedTxnBytes)
	for _, t := range entries {
		b = t.encode(b)
	}
	return b
}

// AbortedCount returns the number of entries that the transaction index must have. Reading an index
// with fewer fails.
func (s *Segment) AbortedCount() int64 { return s.aborts.Load() }

// LoadAbortedCount sets what AbortedCount returns from the size of the transaction index, which
// must exist. Writer only.
func (s *Segment) LoadAbortedCount() error {
	info, err := s.files.fs.Stat(s.Path(TxnIndexSuffix))
	if err != nil {
		return err
	}
	s.aborts.Store(info.Size() / AbortedTxnBytes)
	return nil
}

// truncateAborted removes the entries whose marker is at or above end, and reports whether the file
// changed.
func (s *Segment) truncateAborted(end ids.Offset) (cut bool, err error) {
	kept := int64(0)
	err = readAborted(s.files.fs, s.Path(TxnIndexSuffix), func(t AbortedTxn) bool {
		if t.LastOffset >= end {
			return false
		}
		kept += AbortedTxnBytes
		return true
	})
	if err != nil {
		return false, err
	}
	return s.cutAborted(kept)
}

// RecoverAborted is TruncateAborted after a crash, which can leave garbage in place of unsynced
// entries. It also cuts the index at the first invalid entry. The index is still complete for the
// markers below intactBelow. The segment must have no readers yet.
func (s *Segment) RecoverAborted(end ids.Offset) (intactBelow ids.Offset, cut bool, err error) {
	path := s.Path(TxnIndexSuffix)
	intactBelow = s.base
	kept := int64(0)
	valid := true
	err = readAborted(s.files.fs, path, func(t AbortedTxn) bool {
		if t.LastOffset >= end {
			return false
		}
		valid = t.LastOffset >= s.base
		if valid {
			intactBelow = t.LastOffset + 1
			kept += AbortedTxnBytes
		}
		return valid
	})
	if err != nil && !errors.Is(err, fileio.ErrDamaged) {
		return 0, false, err
	}
	if err == nil && valid {
		intactBelow = end
	}
	cut, err = s.cutAborted(kept)
	return intactBelow, cut, err
}

// cutAborted truncates the index to size bytes if it exists, and reports whether the file changed.
func (s *Segment) cutAborted(size int64) (cut bool, err error) {
	path := s.Path(TxnIndexSuffix)
	info, err := s.files.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == size {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading the size of transaction index %s: %w", path, err)
	}
	f, err := s.files.fs.OpenReadWrite(path)
	if err != nil {
		return false, fmt.Errorf("opening transaction index %s: %w", path, err)
	}
	// Only what is cut is subtracted, so that entries which were lost earlier are still missed.
	s.aborts.Add(-(info.Size() - size) / AbortedTxnBytes)
	err = f.Truncate(size)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return false, fmt.Errorf("truncating transaction index %s: %w", path, err)
	}
	return true, nil
}

func (t AbortedTxn) encode(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, abortedTxnVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(t.ProducerID))
	b = binary.BigEndian.AppendUint64(b, uint64(t.FirstOffset))
	b = binary.BigEndian.AppendUint64(b, uint64(t.LastOffset))
	return binary.BigEndian.AppendUint64(b, uint64(t.LastStableOffset))
}

// DecodeAbortedTxn decodes and validates the entry at the start of b, which must have at least
// AbortedTxnBytes bytes.
func DecodeAbortedTxn(b []byte) (AbortedTxn, error) {
	if v := int16(binary.BigEndian.Uint16(b)); v != abortedTxnVersion {
		return AbortedTxn{}, fmt.Errorf("its version is %d and this release supports only version %d", v, abortedTxnVersion)
	}
	t := AbortedTxn{
		ProducerID:       ids.ProducerID(binary.BigEndian.Uint64(b[2:])),
		FirstOffset:      ids.Offset(binary.BigEndian.Uint64(b[10:])),
		LastOffset:       ids.Offset(binary.BigEndian.Uint64(b[18:])),
		LastStableOffset: ids.Offset(binary.BigEndian.Uint64(b[26:])),
	}
	if t == (AbortedTxn{}) {
		return t, errors.New("it is all zeros, as after a power failure")
	}
	if t.ProducerID < 0 || t.FirstOffset < 0 || t.LastOffset < t.FirstOffset || t.LastStableOffset < 0 {
		return AbortedTxn{}, fmt.Errorf("producer %d, offsets %d to %d and last stable offset %d are inconsistent",
			t.ProducerID, t.FirstOffset, t.LastOffset, t.LastStableOffset)
	}
	return t, nil
}

// AppendAborted adds an entry to the segment's transaction index. The caller syncs the file and its
// directory. Writer only.
func (s *Segment) AppendAborted(t AbortedTxn) error {
	if err := appendAborted(s.files.fs, s.Path(TxnIndexSuffix), t); err != nil {
		s.txns.invalidate()
		return err
	}
	s.aborts.Add(1)
	s.txns.add(t)
	return nil
}

// TruncateAborted removes the entries whose marker is at or above end from the segment's
// transaction index, and reports whether the file changed. Writer only.
func (s *Segment) TruncateAborted(end ids.Offset) (cut bool, err error) {
	cut, err = s.truncateAborted(end)
	s.txns.invalidate()
	return cut, err
}

// scanTxns implements txnSource. It fails if the index has lost entries.
func (s *Segment) scanTxns(pos int64, each func(AbortedTxn) bool) error {
	written := s.AbortedCount()
	f, err := s.openFile(s.files.fs.Open, TxnIndexSuffix)
	switch {
	case errors.Is(err, ErrRemoved):
		return err
	case errors.Is(err, fs.ErrNotExist):
		return s.checkAbortedCount(0, written)
	case err != nil:
		return fmt.Errorf("opening transaction index %s: %w", s.Path(TxnIndexSuffix), err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return fmt.Errorf("reading transaction index %s: %w", s.Path(TxnIndexSuffix), fileio.MarkUnreadable(err))
	}
	if err := s.checkAbortedCount(size/AbortedTxnBytes, written); err != nil {
		return err
	}
	return scanAborted(f, s.Path(TxnIndexSuffix), pos, each)
}

// checkAbortedCount returns an error if the index was found with too few entries. before is the
// count from before the file was opened. The writer may have appended or truncated since, so only
// the lower of the two counts is certain.
func (s *Segment) checkAbortedCount(found, before int64) error {
	if written := min(before, s.AbortedCount()); found < written {
		return fmt.Errorf("%w %s: it has %d entries and %d were written; to have it rebuilt, %s",
			fileio.ErrDamaged, s.Path(TxnIndexSuffix), found, written, RecoverAllAdvice)
	}
	return nil
}
