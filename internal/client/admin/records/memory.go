package records

import (
	"context"

	"github.com/moldau/moldau/internal/client/kclient"
)

// A scan's part of budget.Memory covers the records in its lanes, the record that Next has returned
// last, and the responses of a round while they are decoded.

// Close gives back the scan's memory. Its cursor, tally and warnings stay valid.
func (s *Scan) Close() { s.memory.Release() }

func (s *Scan) keptBytes() int64 { return int64(s.heldBytes + s.returnedBytes) }

// trimMemory gives back what the scan no longer holds.
func (s *Scan) trimMemory() { s.memory.Shrink(max(0, s.memory.Amount()-s.keptBytes())) }

func (s *Scan) reserveFetch(ctx context.Context, bytes int) error {
	s.fetchedBytes = bytes
	return s.memory.Resize(ctx, s.keptBytes()+int64(bytes))
}

// reserveLane makes room for the lane that is being filled to hold bytes. If it fails, the scan ends.
func (s *Scan) reserveLane(ctx context.Context, bytes int) bool {
	if s.refused == nil {
		s.refused = s.memory.Resize(ctx, s.keptBytes()+int64(s.fetchedBytes+bytes))
	}
	return s.refused == nil
}

func (s *Scan) stopped(ctx context.Context) bool { return ctx.Err() != nil || s.refused != nil }

func fetchedBytes(results map[int32]*kclient.Fetched) (bytes int) {
	for _, f := range results {
		for _, b := range f.Batches {
			bytes += len(b)
		}
	}
	return bytes
}
