package log

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// abortedTxn is one entry of a segment's transaction index: a transaction whose ABORT
// marker lies in that segment. Java: AbortedTxn, version 0.
type abortedTxn struct {
	producerID  ids.ProducerID
	firstOffset ids.Offset
	lastOffset  ids.Offset // of the marker, inclusive as in Kafka's file
	// lastStable is the last stable offset once this transaction was over: a reader who
	// reads below it needs no entry that follows this one.
	lastStable ids.Offset
}

const (
	abortedTxnVersion = 0
	abortedTxnBytes   = 34

	// Below its recovery point a log's transaction indexes are believed, and a missing one says that nothing was aborted.
	txnIndexAdvice = "to have it rebuilt, " + checkAllAdvice
)

// appendAborted adds an entry to the index at path, which is made where it is missing.
// A torn entry at its end is written over. The entry is durable after the next sync of the segment.
func appendAborted(fsys vfs.FS, path string, t abortedTxn) error {
	f, err := fsys.OpenReadWrite(path)
	if err != nil {
		return fmt.Errorf("opening transaction index %s: %w", path, err)
	}
	size, err := f.Size()
	if err == nil {
		var b [abortedTxnBytes]byte
		_, err = f.WriteAt(t.encode(b[:0]), size-size%abortedTxnBytes)
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("writing transaction index %s: %w", path, err)
	}
	return nil
}

// readAborted passes the entries of the index at path to each, oldest first, until each
// returns false. A missing index has none: most segments see no aborted transaction.
func readAborted(fsys vfs.FS, path string, each func(abortedTxn) bool) error {
	f, err := fsys.Open(path)
	return scanAborted(f, err, path, 0, each)
}

// scanAborted reads entries from byte pos on. f and err are the results of opening path.
func scanAborted(f vfs.File, err error, path string, pos int64, each func(abortedTxn) bool) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("opening transaction index %s: %w", path, err)
	}
	defer f.Close()
	var b [txnBlockEntries * abortedTxnBytes]byte
	previous := ids.NoOffset
	for {
		n, err := f.ReadAt(b[:], pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("reading transaction index %s: %w", path, asUnreadable(err))
		}
		whole := b[:n-n%abortedTxnBytes] // a torn last entry was never promised to anybody
		for ; len(whole) > 0; whole = whole[abortedTxnBytes:] {
			t, err := decodeAborted(whole)
			if err == nil && t.lastOffset <= previous {
				err = fmt.Errorf("its marker at offset %d does not follow the one at %d", t.lastOffset, previous)
			}
			if err != nil {
				return fmt.Errorf("%w %s: entry at byte %d: %w; %s", errDamagedFile, path, pos, err, txnIndexAdvice)
			}
			if previous = t.lastOffset; !each(t) {
				return nil
			}
			pos += abortedTxnBytes
		}
		if n < len(b) {
			return nil
		}
	}
}

// writeAborted makes a new index of entries, durably but for its name.
func writeAborted(fsys vfs.FS, path string, entries []abortedTxn) error {
	b := make([]byte, 0, len(entries)*abortedTxnBytes)
	for _, t := range entries {
		b = t.encode(b)
	}
	f, err := fsys.Create(path)
	if err != nil {
		return fmt.Errorf("making transaction index %s: %w", path, err)
	}
	_, err = f.WriteAt(b, 0)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("writing transaction index %s: %w", path, err)
	}
	return nil
}

// truncateAborted cuts entries off the end of an index whose markers lie at end or later, and tells whether there was anything to cut.
func truncateAborted(fsys vfs.FS, path string, end ids.Offset) (cut bool, err error) {
	kept := int64(0)
	err = readAborted(fsys, path, func(t abortedTxn) bool {
		if t.lastOffset >= end {
			return false
		}
		kept += abortedTxnBytes
		return true
	})
	if err != nil {
		return false, err
	}
	return cutAborted(fsys, path, kept)
}

// recoverAborted is truncateAborted for the segment at base after a crash, which leaves anything in the place of entries that were not synced.
// It also cuts off the first entry that cannot be one and what follows it. The index has every marker below known that it had.
func recoverAborted(fsys vfs.FS, path string, base, end ids.Offset) (known ids.Offset, cut bool, err error) {
	known, kept, whole := base, int64(0), true
	err = readAborted(fsys, path, func(t abortedTxn) bool {
		if t.lastOffset >= end {
			return false
		}
		if whole = t.lastOffset >= base; whole {
			known, kept = t.lastOffset+1, kept+abortedTxnBytes
		}
		return whole
	})
	if err != nil && !errors.Is(err, errDamagedFile) {
		return 0, false, err
	}
	if err == nil && whole {
		known = end
	}
	cut, err = cutAborted(fsys, path, kept)
	return known, cut, err
}

// cutAborted makes an index, if there is one, size bytes long, and tells whether it was not.
func cutAborted(fsys vfs.FS, path string, size int64) (cut bool, err error) {
	info, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == size {
		return false, nil
	}
	f, err := fsys.OpenReadWrite(path)
	if err != nil {
		return false, fmt.Errorf("opening transaction index %s: %w", path, err)
	}
	err = f.Truncate(size)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return false, fmt.Errorf("truncating transaction index %s: %w", path, err)
	}
	return true, nil
}

func (t abortedTxn) encode(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, abortedTxnVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(t.producerID))
	b = binary.BigEndian.AppendUint64(b, uint64(t.firstOffset))
	b = binary.BigEndian.AppendUint64(b, uint64(t.lastOffset))
	return binary.BigEndian.AppendUint64(b, uint64(t.lastStable))
}

// decodeAborted reads the first entry of b, which has one whole entry at least.
func decodeAborted(b []byte) (abortedTxn, error) {
	if v := int16(binary.BigEndian.Uint16(b)); v != abortedTxnVersion {
		return abortedTxn{}, fmt.Errorf("its version is %d and this release supports only version %d", v, abortedTxnVersion)
	}
	t := abortedTxn{
		producerID:  ids.ProducerID(binary.BigEndian.Uint64(b[2:])),
		firstOffset: ids.Offset(binary.BigEndian.Uint64(b[10:])),
		lastOffset:  ids.Offset(binary.BigEndian.Uint64(b[18:])),
		lastStable:  ids.Offset(binary.BigEndian.Uint64(b[26:])),
	}
	if t == (abortedTxn{}) {
		return t, errors.New("it is all zeros, as after a power failure")
	}
	if t.producerID < 0 || t.firstOffset < 0 || t.lastOffset < t.firstOffset || t.lastStable < 0 {
		return abortedTxn{}, fmt.Errorf("producer %d, offsets %d to %d and last stable offset %d are inconsistent", t.producerID, t.firstOffset, t.lastOffset, t.lastStable)
	}
	return t, nil
}
