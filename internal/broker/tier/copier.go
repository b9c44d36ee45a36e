package tier

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// putsMax is the number of objects that one step writes at a time.
	putsMax = 4
	// scanBytes is the size of the reads with which an upload verifies and indexes its batches.
	scanBytes = 1 << 20
)

// A Copier uploads a range of a local log within one edit. It reads every batch twice: first to verify
// and index it, and then to send it. The store checks that both reads gave the same bytes.
type Copier struct {
	log      *log.Log
	quota    *throttle.Limiter
	bound    ids.Offset
	bytesMax int64 // no segment is begun beyond this

	// producers follows the batches, because the log keeps its state only at its own segments' ends.
	producers producer.State
	reader    segment.BatchReader
	bytes     int64
	segments  []*bucket.Segment // each is filled in by its write
}

// NewCopier returns a copier of the batches below bound, which must be stable. It stops early at about
// allowed bytes, and at the size of a step.
func (s *Service) NewCopier(l *log.Log, bound ids.Offset, allowed int32) *Copier {
	c := &Copier{log: l, quota: s.copying, bound: bound, bytesMax: min(int64(allowed), stepBytesMax)}
	c.reader.ChunkBytes = scanBytes
	return c
}

// AwaitQuota waits until the copy quota allows an upload, and returns how many bytes.
func (s *Service) AwaitQuota(ctx context.Context) (allowed int32, err error) {
	for {
		allowed, wait := s.copying.Allow(time.Now())
		if wait == 0 {
			return allowed, nil
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// UseQuota counts an upload that no Copier makes.
func (s *Service) UseQuota(bytes int) { s.copying.Record(bytes) }

// Copied returns the size and the number of the records in the segments that Copy has appended.
func (c *Copier) Copied() (bytes, records int64) {
	for _, s := range c.segments {
		records += s.Records
	}
	return c.bytes, records
}

// Copy appends the batches from the end of the edit on. It may be called once.
func (c *Copier) Copy(ctx context.Context, e *bucket.Edit) error {
	m := e.Manifest()
	c.producers.Reset(m.End)
	if m.Producers != nil {
		if err := c.producers.Decode(m.Producers, m.End); err != nil {
			return fmt.Errorf("reading the producers of the manifest: %w", err)
		}
	}
	if err := c.putSegments(ctx, e, m.End); err != nil {
		return err
	}
	if len(c.segments) == 0 {
		return nil
	}
	c.producers.Retain(c.log.KnowsProducer)
	var snapshot []byte
	if c.producers.Len() > 0 {
		snapshot = c.producers.Snapshot(c.producers.EndOffset()).Content
	}
	for _, s := range c.segments {
		if err := e.Append(*s, c.log.Epochs(s.Base, s.End), snapshot); err != nil {
			return err
		}
	}
	return nil
}

// putSegments writes the objects, while it scans the next one.
func (c *Copier) putSegments(ctx context.Context, e *bucket.Edit, from ids.Offset) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var puts sync.WaitGroup
	slots := make(chan struct{}, putsMax)
	for from < c.bound && c.bytes < c.bytesMax && ctx.Err() == nil {
		next, err := c.scan(from)
		if err != nil {
			fail(err)
		}
		if next == nil {
			break
		}
		from = next.built.End()
		c.bytes += next.built.Bytes()
		c.quota.Record(next.slice.Len())
		written := new(bucket.Segment)
		c.segments = append(c.segments, written)
		slots <- struct{}{}
		puts.Go(func() {
			s, err := e.PutSegment(ctx, next.built, next.slice, next.aborted, time.Now().UnixMilli())
			*written = s
			if err != nil {
				fail(err)
			}
			next.slice.Release()
			<-slots
		})
	}
	puts.Wait()
	return context.Cause(ctx)
}

// scanned is the content of one object.
type scanned struct {
	slice   segment.Slice
	built   *bucket.Builder
	aborted []segment.AbortedTxn
}

// scan reads the batches of the segment that begins at from. It returns nil if there are none.
func (c *Copier) scan(from ids.Offset) (*scanned, error) {
	slice, aborted, err := c.read(from)
	if err != nil || slice.Len() == 0 {
		return nil, err
	}
	next := &scanned{slice: slice, built: bucket.NewBuilder(from), aborted: aborted}
	if err := c.index(slice, next.built); err != nil {
		slice.Release()
		return nil, err
	}
	return next, nil
}

// read returns batches, and the aborted transactions among them. No cleaning may come in between, since
// it removes aborted records together with their entries.
func (c *Copier) read(from ids.Offset) (segment.Slice, []segment.AbortedTxn, error) {
	// Under a quota, objects are smaller, so that the rate holds over short periods too.
	bytesMax := min(bucket.SegmentBytes, max(c.bytesMax, bucket.BlockBytes))
	for {
		before := c.log.Changes()
		slice, err := c.log.Read(from, c.bound, int32(bytesMax), true)
		if err != nil || slice.Len() == 0 {
			return segment.Slice{}, nil, err
		}
		// The bound is at most the last stable offset, so every transaction in the range has ended.
		aborted, err := c.log.AbortedEntries(from, slice.NextOffset())
		if err == nil && c.log.Changes() == before {
			return slice, aborted, nil
		}
		slice.Release()
		if err != nil {
			return segment.Slice{}, nil, err
		}
	}
}

// index verifies the batches of a slice, and adds them to a segment and to the producer state.
func (c *Copier) index(slice segment.Slice, built *bucket.Builder) error {
	size := int64(slice.Len())
	c.reader.SetFile(io.NewSectionReader(slice, 0, size), size)
	for built.Bytes() < size {
		b, err := c.reader.At(built.Bytes())
		if err == nil && !b.CheckCRC() {
			err = fmt.Errorf("the batch at offset %d fails its checksum: %w", b.BaseOffset(), record.ErrCorrupt)
		}
		if err != nil {
			if damage := c.log.Verify(slice); damage != nil { // which reports it as a read would
				return damage
			}
			return err
		}
		if err := built.Add(b); err != nil {
			return err
		}
		if c.producers.Update(b, b.BaseOffset()) != nil {
			c.producers.CompleteBelow(b.NextOffset())
		}
	}
	return nil
}
