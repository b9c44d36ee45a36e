package segment

import (
	"io"
	"slices"
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// txnBlockEntries is how many entries of a transaction index are read at a time.
	txnBlockEntries = 128
	// txnBlocksCached is the number of full blocks that a segment caches for lagging consumers.
	txnBlocksCached = 4
)

// txnSource is a transaction index as a Reader sees it.
type txnSource interface {
	// scanTxns calls each with the entries from byte pos on, until each returns false.
	scanTxns(pos int64, each func(AbortedTxn) bool) error
	// Removed reports whether the segment has left its log, which makes cached entries invalid.
	Removed() bool
}

// txnFile is a transaction index that never changes.
type txnFile struct {
	file io.ReaderAt
	name string
}

func (f *txnFile) scanTxns(pos int64, each func(AbortedTxn) bool) error {
	return scanAborted(f.file, f.name, pos, each)
}

func (f *txnFile) Removed() bool { return false }

// txnCache keeps part of a transaction index in memory, so that a read_committed fetch near the end
// of the log opens no file, and a lagging consumer reads each block once. Readers fill it, and the
// segment's writer updates it whenever it changes the file. The zero value is an empty cache.
type txnCache struct {
	summary atomic.Pointer[txnSummary]
}

// txnSummary describes one version of a transaction index. It takes at most 4 KiB for the tail and
// for each cached block, plus 8 bytes for each full block.
//
// A summary is immutable except for its block cache. Its successor may share its arrays and that
// cache, because entries are only appended.
type txnSummary struct {
	loaded bool           // if false, nothing is known about the file
	blocks []ids.Offset   // the last marker of each full block
	tail   []AbortedTxn   // the entries after the last full block
	cache  *txnBlockCache // nil until there is a full block
}

// txnBlockCache holds the full blocks that were read last, block n in slot n % txnBlocksCached.
type txnBlockCache [txnBlocksCached]atomic.Pointer[txnBlock]

type txnBlock struct {
	number  int
	entries []AbortedTxn
}

// with returns the summary of the same index with one more entry.
func (s txnSummary) with(t AbortedTxn) txnSummary {
	s.tail = append(s.tail, t)
	if len(s.tail) == txnBlockEntries {
		s.blocks = append(s.blocks, t.LastOffset)
		s.tail = nil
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
		return s.tail[len(s.tail)-1].LastOffset
	case len(s.blocks) > 0:
		return s.blocks[len(s.blocks)-1]
	}
	return ids.NoOffset
}

// add records an entry that was appended to the file.
func (c *txnCache) add(t AbortedTxn) {
	known := c.summary.Load()
	switch {
	case known == nil || !known.loaded:
		c.invalidate()
	case known.lastMarker() < t.LastOffset: // otherwise a reader has already loaded the entry
		next := known.with(t)
		c.summary.Store(&next)
	}
}

// invalidate empties the cache after the file has changed. It stores a new pointer instead of nil,
// so that a reader that loaded the file before the change fails to publish its summary.
func (c *txnCache) invalidate() { c.summary.Store(new(txnSummary)) }

// each calls each with the entries of the index, oldest first, until each returns false. It may
// skip entries whose marker is below from.
func (c *txnCache) each(src txnSource, from ids.Offset, each func(AbortedTxn) bool) error {
	summary, err := c.load(src)
	if err != nil {
		return err
	}
	first, _ := slices.BinarySearch(summary.blocks, from)
	for n := first; n <= len(summary.blocks); n++ {
		entries, err := summary.block(src, n)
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

// block returns the entries of block n. The block after the last full one is the tail.
//
// A truncation may change the file during the read. It also replaces the summary, so later readers
// never see what was cached from that read.
func (s *txnSummary) block(src txnSource, n int) ([]AbortedTxn, error) {
	if n == len(s.blocks) {
		return s.tail, nil
	}
	slot := &s.cache[n%txnBlocksCached]
	if b := slot.Load(); b != nil && b.number == n {
		return b.entries, nil
	}
	entries := make([]AbortedTxn, 0, txnBlockEntries)
	err := src.scanTxns(int64(n)*txnBlockEntries*AbortedTxnBytes, func(t AbortedTxn) bool {
		entries = append(entries, t)
		return len(entries) < txnBlockEntries
	})
	if err != nil {
		return nil, err
	}
	slot.Store(&txnBlock{number: n, entries: entries})
	return entries, nil
}

// load returns the current summary. The first call reads and validates the whole file.
func (c *txnCache) load(src txnSource) (*txnSummary, error) {
	known := c.summary.Load()
	if known != nil && known.loaded && !src.Removed() {
		return known, nil
	}
	summary := txnSummary{loaded: true}
	err := src.scanTxns(0, func(t AbortedTxn) bool {
		summary = summary.with(t)
		return true
	})
	if err != nil {
		return nil, err
	}
	c.summary.CompareAndSwap(known, &summary)
	return &summary, nil
}
