package segment

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// These serve a Reader of batches that belong to no local segment.

// IndexBatches returns the content of an offset index of whole batches in memory, with an entry
// about every intervalBytes. It ends before the first bytes that are not a batch.
func IndexBatches(base ids.Offset, batches []byte, intervalBytes int) (index []byte) {
	last := 0
	for rest := batches; len(rest) > 0; {
		position := len(batches) - len(rest)
		b, after, err := record.First(rest)
		if err != nil || b.LastOffset()-base > math.MaxInt32 {
			break
		}
		if position-last >= intervalBytes {
			entry := offsetEntry{relOffset: uint32(b.LastOffset() - base), position: uint32(position)}.encode()
			index = append(index, entry[:]...)
			last = position
		}
		rest = after
	}
	return index
}

// Owning returns a non-empty slice from NewReader's Reader as the owner of f, which must be that
// Reader's log file. File then returns f, and Release closes it.
func (s Slice) Owning(f vfs.File) Slice {
	s.handle = &Handle{File: f}
	s.handle.refs.Store(1)
	return s
}
