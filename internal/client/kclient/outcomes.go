package kclient

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/budget"
)

// spansMax bounds what an Outcomes remembers to 64 KiB.
const spansMax = 2048

// An Outcome says whether consumers of committed records get a record.
type Outcome int

// The outcomes.
const (
	// Gone is that of a record that the partition no longer has.
	Gone Outcome = iota
	// Pending is that of a record at or after the start of an open transaction.
	Pending
	Aborted
	// Committed is also that of a record outside transactions.
	Committed
)

// A Span is a range of offsets with one outcome.
type Span struct {
	From, To    int64 // To is exclusive
	Outcome     Outcome
	LeaderEpoch int32 // of the batch, if it is Aborted or Committed
}

// An unstableError is the error of a fetch of committed records at or above the last stable offset.
type unstableError struct {
	error
	highWatermark int64
}

func (e *unstableError) Unwrap() error { return e.error }

// Outcomes looks up what has become of records of one partition. It remembers the last fetch, so
// ascending offsets cost about one more read of the partition. It belongs to one goroutine.
type Outcomes struct {
	// Reader names the partition. Its Timeout bounds each lookup, and must be set.
	Reader Reader

	spans []Span // ascending
}

// At returns the span that has an offset.
func (o *Outcomes) At(ctx context.Context, offset int64) (Span, error) {
	if span, ok := o.find(offset); ok {
		return span, nil
	}
	fetching, cancel := context.WithTimeout(ctx, o.Reader.Timeout)
	defer cancel()
	for {
		err := o.fetch(fetching, offset)
		if err == nil {
			span, _ := o.find(offset)
			return span, nil
		}
		if !mayPass(err) {
			return Span{}, o.Reader.errorAt(offset, err)
		}
		if !Sleep(fetching, retryPause) {
			return Span{}, o.Reader.errorAt(offset, cmp.Or(ctx.Err(), err))
		}
	}
}

// mayPass is also true of the errors of a connection, since the leader may be restarting.
func mayPass(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable
	}
	_, refused := errors.AsType[*budget.Error](err)
	return !refused && !errors.Is(err, ErrUnreadable)
}

// find returns a span that is Gone if it knows none.
func (o *Outcomes) find(offset int64) (_ Span, known bool) {
	i, _ := slices.BinarySearchFunc(o.spans, offset, func(s Span, offset int64) int { return cmp.Compare(s.To-1, offset) })
	if i == len(o.spans) || offset < o.spans[i].From {
		return Span{From: offset, To: offset + 1, Outcome: Gone}, false
	}
	return o.spans[i], true
}

// fetch replaces the spans with those from offset on.
func (o *Outcomes) fetch(ctx context.Context, offset int64) error {
	memory := budget.Memory.Hold(ctx)
	defer memory.Release()
	o.spans = o.spans[:0]
	o.Reader.Committed = true
	f, err := o.Reader.fetchOnce(ctx, offset, memory)
	unstable, _ := errors.AsType[*unstableError](err)
	gap, _ := errors.AsType[*GapError](err)
	switch {
	case unstable != nil:
		o.spans = append(o.spans, Span{From: offset, To: unstable.highWatermark, Outcome: Pending})
	case gap != nil:
		o.spans = append(o.spans, Span{From: offset, To: gap.To, Outcome: Gone})
	case errors.Is(err, ErrRecreated):
		o.spans = append(o.spans, Span{To: math.MaxInt64, Outcome: Gone})
	case errors.Is(err, kerr.OffsetOutOfRange), errors.Is(err, errAtEnd): // the log was truncated
	case err != nil:
		return err
	default:
		o.addBatches(f)
	}
	return nil
}

func (o *Outcomes) addBatches(f *Fetched) {
	for b, aborted := range f.All() {
		if len(o.spans) == spansMax {
			return
		}
		span := Span{From: int64(b.BaseOffset()), To: int64(b.NextOffset()), Outcome: Committed, LeaderEpoch: int32(b.LeaderEpoch())}
		switch {
		case b.Count() == 0 || b.Attributes().Control():
			span.Outcome = Gone
		case aborted:
			span.Outcome = Aborted
		}
		o.spans = append(o.spans, span)
	}
}
