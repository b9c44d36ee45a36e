package compare

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// An outcome is what a consumer of committed records makes of a batch.
type outcome int8

const (
	committed outcome = iota // also outside transactions
	aborted
	undecided // in a transaction beyond the last stable offset
	marker
)

type batch struct {
	record.Batch
	outcome outcome
}

// records yields the records of a batch, each valid until the next. It yields none for nil.
func (b *batch) records(ctx context.Context) iter.Seq2[*record.Record, error] {
	return func(yield func(*record.Record, error) bool) {
		if b == nil || b.Count() == 0 {
			return
		}
		for r, err := range kclient.Records(ctx, b.Batch, math.MaxInt32) {
			if err != nil {
				err = fmt.Errorf("reading the batch at offset %d: %w", b.BaseOffset(), err)
			}
			if !yield(r, err) {
				return
			}
		}
	}
}

// has reports whether a batch, which may be nil, has a record at an offset.
func (b *batch) has(ctx context.Context, o ids.Offset) (bool, error) {
	if b == nil || o < b.BaseOffset() || o > b.LastOffset() {
		return false, nil
	}
	if b.Count() > b.LastOffsetDelta() {
		return true, nil
	}
	for r, err := range b.records(ctx) {
		if err != nil || r.Offset >= o {
			return err == nil && r.Offset == o, err
		}
	}
	return false, nil
}

// A keyHash stands for a key. The seed is random, so no producer can choose keys that collide.
type keyHash uint64

var keySeed = maphash.MakeSeed()

func hashOf(key []byte) keyHash { return keyHash(maphash.Bytes(keySeed, key)) }

// A cursor reads the batches of a side in order, and holds one response at a time.
type cursor struct {
	side      *side
	next, end ids.Offset // what remains to be fetched
	maxBytes  int32
	// start is the log start offset if the cursor has had to skip to it, and otherwise 0.
	start ids.Offset
	queue []batch
}

// peek returns the next batch that begins below the end, or nil.
func (c *cursor) peek(ctx context.Context) (*batch, error) {
	for len(c.queue) == 0 && c.next < c.end {
		if err := c.fill(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", c.side.where, err)
		}
	}
	if len(c.queue) == 0 || c.queue[0].BaseOffset() >= c.end {
		return nil, nil
	}
	return &c.queue[0], nil
}

func (c *cursor) pop() { c.queue = c.queue[1:] }

// seek returns the batch that has an offset, or else the next one or nil. Offsets must not fall.
func (c *cursor) seek(ctx context.Context, o ids.Offset) (*batch, error) {
	for len(c.queue) > 0 && c.queue[0].NextOffset() <= o {
		c.pop()
	}
	c.next = max(c.next, o)
	return c.peek(ctx)
}

// all yields the remaining batches. An error ends it.
func (c *cursor) all(ctx context.Context) iter.Seq2[*batch, error] {
	return func(yield func(*batch, error) bool) {
		for {
			b, err := c.peek(ctx)
			if b == nil && err == nil || !yield(b, err) || err != nil {
				return
			}
			c.pop()
		}
	}
}

// fill fetches once. A fetch of committed records has the aborted ones too, and names their transactions, so
// one read serves both isolation levels.
func (c *cursor) fill(ctx context.Context) error {
	decided := c.next < c.side.stable
	f, err := c.side.fetch(ctx, c.next, decided, c.maxBytes)
	if gap, ok := errors.AsType[*kclient.GapError](err); ok {
		c.start = ids.Offset(gap.To)
		c.next = c.start
		return nil
	}
	if err != nil {
		return err
	}
	c.side.stable = ids.Offset(f.StableEnd)
	inTxn := func(b record.Batch) bool { return b.Attributes().Transactional() && !b.Attributes().Control() }
	if !decided && c.next < c.side.stable && slices.ContainsFunc(f.Batches, inTxn) {
		return nil // the next fetch learns their outcomes
	}
	for b, isAborted := range f.All() {
		next := batch{Batch: b}
		switch {
		case b.NextOffset() <= c.next:
			continue
		case b.Attributes().Control():
			next.outcome = marker
		case isAborted:
			next.outcome = aborted
		case !decided && inTxn(b):
			next.outcome = undecided
		}
		c.queue = append(c.queue, next)
	}
	c.next = ids.Offset(f.Reach)
	return nil
}
