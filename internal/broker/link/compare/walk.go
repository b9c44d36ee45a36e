package compare

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// differencesMax is how many differences end a comparison.
	differencesMax = 3
	// suspectsMax bounds the memory of a comparison, to about 20 MB.
	suspectsMax = 400_000
)

var errEnough = errors.New("enough differences were found")

// Range says what is compared.
type Range struct {
	// Both sides have had the offsets from Start up to End.
	Start, End ids.Offset
	// Compacted is set if compaction may have removed records from either side.
	Compacted bool
	// Copying is set if the target is catching up, and Diverged if each side has records of its own from End on.
	Copying, Diverged bool
}

// Result is what a comparison has found.
type Result struct {
	// Records and Bytes are what both sides have. Compacted counts the records and markers that only one has.
	Records, Bytes, Compacted int64
	// Differences are clauses that name the partition.
	Differences []string
	// Undecided is set if a key that is gone on one side is deleted on the other only by an open transaction.
	Undecided bool
}

// A comparison is one walk along both sides.
type comparison struct {
	*Partition
	Range
	result Result

	there, here *holder
	// unseen has the last tombstone of each key that only the source has.
	unseen      map[keyHash]ids.Offset
	suspectsMax int
}

// Compare compares the records of both sides, and the outcomes of their transactions. It reads the source's range
// once. After an error, the result has what was found until then.
func (p *Partition) Compare(ctx context.Context, r Range) (Result, error) {
	return p.compare(ctx, r, suspectsMax)
}

func (p *Partition) compare(ctx context.Context, r Range, suspectsMax int) (Result, error) {
	c := &comparison{
		Partition:   p,
		Range:       r,
		there:       newHolder(p.source, p.target),
		here:        newHolder(p.target, p.source),
		unseen:      make(map[keyHash]ids.Offset),
		suspectsMax: suspectsMax,
	}
	err := c.walk(ctx)
	if err == nil {
		err = c.settle(ctx, c.End)
	}
	if errors.Is(err, errEnough) {
		err = nil
	}
	return c.result, err
}

func (c *comparison) differ(format string, args ...any) error {
	c.result.Differences = append(c.result.Differences, fmt.Sprintf("partition %d ", c.number)+fmt.Sprintf(format, args...))
	if len(c.result.Differences) >= differencesMax {
		return errEnough
	}
	return nil
}

func (c *comparison) walk(ctx context.Context) error {
	source := &cursor{side: c.source, next: c.Start, end: c.End}
	target := &cursor{side: c.target, next: c.Start, end: c.End}
	for {
		theirs, err := source.seek(ctx, c.Start)
		if err != nil {
			return err
		}
		ours, err := target.seek(ctx, c.Start)
		if err != nil || theirs == nil && ours == nil {
			return err
		}
		c.Start = max(c.Start, source.start, target.start)
		switch {
		case ours == nil || theirs != nil && theirs.NextOffset() <= ours.BaseOffset():
			source.pop()
			err = c.merge(ctx, theirs, nil)
		case theirs == nil || ours.NextOffset() <= theirs.BaseOffset():
			target.pop()
			err = c.merge(ctx, nil, ours)
		default:
			source.pop()
			target.pop()
			err = c.match(ctx, theirs, ours)
		}
		if err != nil {
			return err
		}
	}
}

// match compares two batches that have offsets in common.
func (c *comparison) match(ctx context.Context, theirs, ours *batch) error {
	at := max(theirs.BaseOffset(), ours.BaseOffset())
	if theirs.Count() == 0 || ours.Count() == 0 {
		return c.merge(ctx, theirs, ours)
	}
	if !sameWrite(theirs.Header(), ours.Header()) {
		return c.differ("has another batch at offset %d here than on the source", at)
	}
	switch {
	case theirs.outcome == undecided:
		theirs.outcome = ours.outcome
	case ours.outcome == undecided:
		ours.outcome = theirs.outcome
	case ours.outcome == aborted && theirs.outcome == committed:
		return c.differ("has a transaction at offset %d that is aborted here, and committed on the source", at)
	case ours.outcome == committed && theirs.outcome == aborted:
		return c.differ("has a transaction at offset %d that is committed here, and aborted on the source", at)
	}
	c.result.Bytes += int64(len(ours.Batch))
	if !bytes.Equal(theirs.Batch[record.SummedFrom:], ours.Batch[record.SummedFrom:]) {
		return c.merge(ctx, theirs, ours)
	}
	if !theirs.CheckCRC() || !ours.CheckCRC() {
		return fmt.Errorf("reading the batch at offset %d: %w", at, kclient.ErrChecksum)
	}
	if ours.outcome != marker {
		c.result.Records += int64(ours.Count())
	}
	return c.excuse(ctx, ours, 0, c.here, c.there)
}

// sameWrite compares what compaction does not change in a header.
func sameWrite(a, b record.Header) bool {
	return a.BaseOffset == b.BaseOffset && a.LastOffsetDelta == b.LastOffsetDelta &&
		a.ProducerID == b.ProducerID && a.ProducerEpoch == b.ProducerEpoch && a.BaseSequence == b.BaseSequence &&
		a.Attributes.Control() == b.Attributes.Control() && a.Attributes.Transactional() == b.Attributes.Transactional()
}

// merge compares two batches record by record. Either may be nil.
func (c *comparison) merge(ctx context.Context, theirs, ours *batch) error {
	next, stop := iter.Pull2(theirs.records(ctx))
	defer stop()
	their, theirErr, more := next()
	// passTheirs takes the source's records below an offset, which the target lacks.
	passTheirs := func(below ids.Offset) (err error) {
		for ; more && theirErr == nil && their.Offset < below; their, theirErr, more = next() {
			if err := c.lone(ctx, c.there, their, theirs.outcome); err != nil {
				return err
			}
		}
		return theirErr
	}
	for our, err := range ours.records(ctx) {
		if err == nil {
			err = passTheirs(our.Offset)
		}
		switch {
		case err != nil:
		case more && their.Offset == our.Offset:
			err = c.shared(their, our, ours.outcome)
			their, theirErr, more = next()
		default:
			err = c.lone(ctx, c.here, our, ours.outcome)
		}
		if err != nil {
			return err
		}
	}
	return cmp.Or(passTheirs(c.End), ctx.Err())
}

// shared takes an offset that has a record on both sides.
func (c *comparison) shared(their, our *record.Record, o outcome) error {
	if !pair.SameRecord(their, our) {
		return c.differ("has another record at offset %d here than on the source", our.Offset)
	}
	if o != marker {
		c.result.Records++
	}
	c.here.see(our, o)
	c.there.see(their, o)
	return nil
}

// lone takes a record that only h has.
func (c *comparison) lone(ctx context.Context, h *holder, r *record.Record, o outcome) error {
	h.see(r, o)
	switch {
	case r.Offset < c.Start:
		return nil
	case !c.Compacted:
		return c.differ("has offset %d only %s, although the topic is not compacted", r.Offset, h.side.where)
	}
	c.result.Compacted++
	switch {
	case o != committed || r.Key == nil:
	case r.Value != nil:
		h.suspects[hashOf(r.Key)] = suspect{offset: r.Offset}
	case h == c.there:
		c.unseen[hashOf(r.Key)] = r.Offset
	}
	if len(c.here.suspects)+len(c.there.suspects)+len(c.unseen) < c.suspectsMax {
		return nil
	}
	return c.settle(ctx, r.Offset+1)
}
