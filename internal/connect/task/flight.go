package task

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// A flight is a batch between Poll and its receipt.
type flight struct {
	offsets []*kgo.Record // to be written once the records are
	partial bool
	done    func(connect.Receipt) // or nil

	slab    []kgo.Record // one for each record of the batch; those without a topic are not sent
	written int          // how many are
	pending atomic.Int64
	failure sync.Once

	// acked is closed when the brokers have responded to every record. Then these are set.
	acked    chan struct{}
	err      error
	receipts []int64
}

// produce sends the records of f's slab, and others. It blocks while the client's buffer is full.
func (s *source) produce(f *flight, others []*kgo.Record) {
	for i := range f.slab {
		if f.slab[i].Topic != "" {
			f.written++
		}
	}
	f.pending.Store(int64(f.written+len(others)) + 1)
	promise := func(r *kgo.Record, err error) {
		if err != nil {
			f.failure.Do(func() {
				f.err = fmt.Errorf("writing to topic %q: %w", r.Topic, err)
				s.stop(f.err)
			})
		}
		if f.pending.Add(-1) == 0 {
			s.land(f)
		}
	}
	for i := range f.slab {
		if f.slab[i].Topic != "" {
			s.client.Produce(s.closing, &f.slab[i], promise)
		}
	}
	for _, r := range others {
		s.client.Produce(s.closing, r, promise)
	}
	promise(nil, nil)
}

// land completes a flight, and frees its records.
func (s *source) land(f *flight) {
	if f.done != nil {
		f.receipts = make([]int64, len(f.slab))
		for i := range f.slab {
			if f.receipts[i] = f.slab[i].Offset; f.slab[i].Topic == "" {
				f.receipts[i] = -1
			}
		}
	}
	if clear(f.slab); f.err == nil && len(f.slab) > 0 {
		select {
		case s.slabs <- f.slab:
		default:
		}
	}
	f.slab = nil
	close(f.acked)
}

// A ledger holds the batches whose offsets are not stored yet.
type ledger struct {
	s       *source
	flights []*flight
	offsets map[string]*kgo.Record // the latest of each source partition, by key
}

func (l *ledger) append(f *flight) {
	if l.offsets == nil {
		l.offsets = map[string]*kgo.Record{}
	}
	for _, r := range f.offsets {
		l.offsets[string(r.Key)] = r
	}
	l.flights, f.offsets = append(l.flights, f), nil
}

// sendOffsets sends the offsets of all batches so far.
func (l *ledger) sendOffsets() *flight {
	f := &flight{acked: make(chan struct{})}
	var records []*kgo.Record
	for _, r := range l.offsets {
		records = append(records, r)
	}
	l.s.produce(f, records)
	return f
}

// settle reports the outcome of all batches to the source, and forgets them.
func (l *ledger) settle(outcome error) {
	for _, f := range l.flights {
		if f.done == nil {
			continue
		}
		receipt := connect.Receipt{Err: outcome}
		if outcome == nil {
			receipt.Offsets = f.receipts
		}
		if err := plugins.Guard(func() error { f.done(receipt); return nil }); err != nil {
			l.s.stop(err)
		}
	}
	clear(l.flights)
	clear(l.offsets)
	l.flights = l.flights[:0]
}
