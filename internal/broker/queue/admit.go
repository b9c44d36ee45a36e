package queue

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// admitBytes is how much of the log is looked at in one read.
	admitBytes = 1 << 20
	// admitReadsMax bounds one turn, when long stretches of the log hold nothing that is ready.
	admitReadsMax = 16
	// entriesMax is how many records of a batch are decoded before they are handed to the core.
	entriesMax = 1024
	// readAhead is how many times its locks a core may have ready before admission stops in the
	// middle of a batch, which then has to be decoded again.
	readAhead = 8
)

// admit reads the log until n records are ready or it can go no further. The caller has the turn.
func (p *sharePartition) admit(principal string, n int) error {
	for range admitReadsMax {
		var a admission
		p.update(func(c *Core) {
			if c.Wants(min(n, c.policy.LocksMax)) && c.End() < p.readableEnd(c.policy) {
				a = admission{p: p, policy: c.policy, from: c.End()}
			}
		})
		if a.p == nil {
			break
		}
		if err := a.run(principal); err != nil {
			return err
		}
	}
	return nil
}

// admission gives the core the batches of one read. It goes on until the core has as many records
// ready as it has locks, so that one read serves several fetches.
type admission struct {
	p       *sharePartition
	policy  *Policy
	from    ids.Offset       // the core's end
	aborted []log.AbortedTxn // those whose marker has not been passed
	buffer  []byte
	entries []Entry
}

func (a *admission) run(principal string) error {
	res, err := a.p.read(principal, a.from, partition.FetchRequest{MaxBytes: admitBytes, ReadCommitted: a.policy.ReadCommitted})
	if err != nil {
		return err
	}
	defer res.Slice.Release()
	if res.Slice.Len() == 0 { // compaction has left no batch up to the end
		end := res.HighWatermark
		if a.policy.ReadCommitted {
			end = res.LastStable
		}
		a.p.update(func(c *Core) { c.Skip(end) })
		return nil
	}
	a.aborted = res.Aborted
	var position int64
	for h, err := range res.Slice.Headers() {
		more := err == nil
		if more {
			more, err = a.admitBatch(res.Slice, position, &h)
		}
		if !more || err != nil {
			return err
		}
		position += int64(h.SizeBytes)
	}
	return nil
}

// admitBatch reports whether the core wants the next batch too.
func (a *admission) admitBatch(s segment.Slice, position int64, h *record.Header) (more bool, err error) {
	batch := &Batch{Base: h.BaseOffset, Next: h.NextOffset(), Bytes: h.SizeBytes, Marker: h.Attributes.Control(), Producer: h.ProducerID}
	batch.Unchecked = h.Attributes.Transactional() && !batch.Marker && !a.policy.ReadCommitted
	a.entries = a.entries[:0]
	if batch.Marker {
		a.aborted = slices.DeleteFunc(a.aborted, batch.isOf)
	}
	switch {
	case h.Count == 0, batch.Next <= a.from, h.Attributes.Transactional() && slices.ContainsFunc(a.aborted, batch.isOf):
	case a.policy.readsRecords() && !batch.Marker:
		if more, err := a.decode(s, position, batch); !more {
			return false, err
		}
	default:
		a.entries = append(a.entries, Entry{First: batch.Base, Last: batch.Next - 1})
	}
	a.p.mu.Lock()
	defer a.p.mu.Unlock()
	c := a.p.mu.core
	if !c.Admit(batch, a.entries, time.Now()) {
		return false, nil
	}
	c.Skip(batch.Next)
	a.from = c.End()
	return c.Wants(a.policy.LocksMax), nil
}

// decode turns the records of a batch into entries. It admits those of a large batch in portions,
// and reports false if the core has stopped taking them.
func (a *admission) decode(s segment.Slice, position int64, batch *Batch) (more bool, err error) {
	a.buffer = slices.Grow(a.buffer[:0], batch.Bytes)[:batch.Bytes]
	if _, err := s.ReadAt(a.buffer, position); err != nil {
		return false, err
	}
	now := time.Now()
	for r, err := range recordsOf(a.buffer) {
		if err != nil {
			return false, err
		}
		if r.Offset >= a.from {
			a.add(&r, now)
		}
		if len(a.entries) == entriesMax {
			more = false
			a.p.update(func(c *Core) {
				more = c.Admit(batch, a.entries, now) && c.Wants(entriesMax+a.policy.LocksMax*readAhead)
			})
			if a.entries = a.entries[:0]; !more {
				return false, nil
			}
		}
	}
	return true, nil
}

func (a *admission) add(r *record.Record, now time.Time) {
	e := Entry{First: r.Offset, Last: r.Offset}
	if a.policy.KeyOrder && r.Key != nil {
		e.Keyed, e.Key = true, maphash.Bytes(a.p.table.keySeed, r.Key)
	}
	if a.policy.Delays && r.HeaderCount() > 0 {
		var valid bool
		e.NotBefore, valid = notBefore(r, now)
		e.Undelayed = !valid
	}
	plain := func(e *Entry) bool { return !e.Keyed && !e.Undelayed && e.NotBefore.IsZero() }
	if n := len(a.entries) - 1; n >= 0 && plain(&e) && plain(&a.entries[n]) && a.entries[n].Last+1 == e.First {
		a.entries[n].Last = e.Last
	} else {
		a.entries = append(a.entries, e)
	}
}
