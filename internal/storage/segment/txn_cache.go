package log

import (
	"errors"
	"io/fs"
	"slices"
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	// txnBlockEntries is how many entries of a transaction index are read at a time.
	txnBlockEntries = 128
	// txnBlocksCached is how many full blocks a segment keeps for consumers that are behind.
	txnBlocksCached = 4
)

// txnSummary is what a segment keeps in memory of its transaction index, so that a read_committed
// fetch near the end of the log opens no file and one further back reads each block once. It takes
// at most 4 KiB for the tail and for each cached block, plus 8 bytes for each full block.
//
// A summary is immutable but for its cache. Its successor may share its arrays and its cache, since
// entries are only appended.
type txnSummary struct {
	loaded bool           // if not, nothing is known of the file
	blocks []ids.Offset   // the last marker of each full block
	tail   []abortedTxn   // the entries after the last full block
	cache  *txnBlockCache // nil while there is no full block
}

// txnBlockCache holds the full blocks that were read last, block n in slot n % txnBlocksCached.
type txnBlockCache [txnBlocksCached]atomic.Pointer[txnBlock]

type txnBlock struct {
	number  int
	entries []abortedTxn
}

// with returns the summary of the same index with one more entry.
func (s txnSummary) with(t abortedTxn) txnSummary {
	if s.tail = append(s.tail, t); len(s.tail) == txnBlockEntries {
		s.blocks, s.tail = append(s.blocks, t.lastOffset), nil
		if s.cache == nil {
			s.cache = new(txnBlockCache)
		}
	}
	return s
}

// lastMarker returns the offset of the newest marker in the index, NoOffset if it is empty.
func (s *txnSummary) lastMarker() ids.Offset {
	switch {
	case len(s.tail) > 0:
		return s.tail[len(s.tail)-1].lastOffset
	case len(s.blocks) > 0:
		return s.blocks[len(s.blocks)-1]
	}
	return ids.NoOffset
}

// addAborted appends an entry to the segment's transaction index. Log.mu is held.
func (s *segment) addAborted(fsys vfs.FS, t abortedTxn) error {
	err := appendAborted(fsys, s.path(txnIndexSuffix), t)
	switch known := s.txnIndex.Load(); {
	case err != nil || known == nil || !known.loaded:
		s.forgetTxnSummary()
	case known.lastMarker() < t.lastOffset: // otherwise a reader has just found the entry in the file
		next := known.with(t)
		s.txnIndex.Store(&next)
	}
	s.txnDirty = s.txnDirty || err == nil
	return err
}

// forgetTxnSummary is called after the index file has changed. It stores a new pointer, so that a
// reader who loaded the file before the change fails to publish what it read.
func (s *segment) forgetTxnSummary() { s.txnIndex.Store(new(txnSummary)) }

// aborted passes the entries of the segment's transaction index to each, oldest first, until each
// returns false. It may skip entries whose marker is below from.
func (s *segment) aborted(fsys vfs.FS, from ids.Offset, each func(abortedTxn) bool) error {
	summary, err := s.txnSummary(fsys)
	if err != nil {
		return err
	}
	first, _ := slices.BinarySearch(summary.blocks, from)
	for n := first; n <= len(summary.blocks); n++ {
		entries, err := s.txnBlock(fsys, summary, n)
		if err != nil {
			return err
		}
		for _, t := range entries {
			if !each(t) {
				return nil
			}
		}
	}
	return nil
}

// txnBlock returns the entries of block n. The block after the full ones is the tail.
//
// A truncation may change the file under the read. It also replaces the summary, so whatever is
// cached then is not found by later readers.
func (s *segment) txnBlock(fsys vfs.FS, summary *txnSummary, n int) ([]abortedTxn, error) {
	if n == len(summary.blocks) {
		return summary.tail, nil
	}
	slot := &summary.cache[n%txnBlocksCached]
	if b := slot.Load(); b != nil && b.number == n {
		return b.entries, nil
	}
	entries := make([]abortedTxn, 0, txnBlockEntries)
	err := s.scanTxnIndex(fsys, n, func(t abortedTxn) bool {
		entries = append(entries, t)
		return len(entries) < txnBlockEntries
	})
	if err != nil {
		return nil, err
	}
	slot.Store(&txnBlock{n, entries})
	return entries, nil
}

// txnSummary returns the summary, for which the first caller reads and checks the whole file.
func (s *segment) txnSummary(fsys vfs.FS) (*txnSummary, error) {
	known := s.txnIndex.Load()
	if known != nil && known.loaded && !s.gone.Load() {
		return known, nil
	}
	summary := txnSummary{loaded: true}
	err := s.scanTxnIndex(fsys, 0, func(t abortedTxn) bool {
		summary = summary.with(t)
		return true
	})
	if err != nil {
		return nil, err
	}
	s.txnIndex.CompareAndSwap(known, &summary)
	return &summary, nil
}

// scanTxnIndex reads the index from the start of a block on. A missing index has no entries.
func (s *segment) scanTxnIndex(fsys vfs.FS, block int, each func(abortedTxn) bool) error {
	f, err := s.openFile(fsys.Open, txnIndexSuffix)
	switch {
	case errors.Is(err, errSegmentGone):
		return err
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return scanAborted(f, err, s.path(txnIndexSuffix), int64(block)*txnBlockEntries*abortedTxnBytes, each)
}
