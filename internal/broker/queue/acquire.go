package queue

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
)

// Delivery is what a fetch got of one partition. The slices hold the acquired records, and may hold
// others. They belong to the receiver, which must release them.
type Delivery struct {
	ID     PartitionID
	Err    error
	Ranges []Range
	Slices []segment.Slice
}

// Bytes returns the length of the slices.
func (d *Delivery) Bytes() (n int) {
	for _, s := range d.Slices {
		n += s.Len()
	}
	return n
}

func (d *Delivery) records() (n int) {
	for _, r := range d.Ranges {
		n += int(r.Last - r.First + 1)
	}
	return n
}

func releaseAll(held []segment.Slice) {
	for _, s := range held {
		s.Release()
	}
}

// acquire acquires records for a session. The fetch becomes a waiter first, so that it misses no
// change, and stays one until it calls leave.
func (p *sharePartition) acquire(s *Session, limits Limits, waiter chan struct{}) (d Delivery) {
	if d.Err = p.table.deps.Lease.Check(); d.Err != nil { // another leader may have finished these records
		return d
	}
	if !p.enlist(waiter) {
		d.Err = p.evicted()
		return d
	}
	p.turn.Lock()
	defer p.turn.Unlock()
	admitErr := p.admit(limits.Records)
	plan, planErr := p.plan(limits)
	d.Err = cmp.Or(planErr, admitErr)
	if len(plan.Ranges) > 0 { // a damaged batch does not hold back the records before it
		d.Slices, d.Err = p.readExtents(plan.Extents)
	}
	if len(plan.Ranges) > 0 && d.Err == nil {
		p.update(func(c *Core) {
			if !s.isClosed() { // else nobody would release them
				d.Ranges = c.Acquire(&plan, s.key.member, time.Now())
			}
		})
	}
	if len(d.Ranges) == 0 {
		releaseAll(d.Slices)
		d.Slices = nil
	}
	p.log.Traffic().BytesOut.Add(int64(d.Bytes()))
	switch {
	case errors.Is(d.Err, kerr.OffsetOutOfRange): // retention was faster; the next attempt trims
		d.Err = nil
	case errors.Is(d.Err, kerr.FencedLeaderEpoch):
		p.evict(errReload)
		d.Err = errReload
	}
	return d
}

// plan returns a plan without records that the group's isolation level hides.
func (p *sharePartition) plan(limits Limits) (Plan, error) {
	for {
		var plan Plan
		p.update(func(c *Core) { plan = c.Plan(limits, p.readableEnd(c.policy)) })
		if len(plan.Unchecked) == 0 {
			return plan, nil
		}
		for _, b := range plan.Unchecked {
			aborted, err := p.log.Log().AbortedTxns(b.Base, b.Next)
			if err != nil {
				return Plan{}, err
			}
			p.update(func(c *Core) { c.Checked(b, slices.ContainsFunc(aborted, b.isOf)) })
		}
	}
}

// isOf reports whether a batch belongs to a transaction that has not ended before it.
func (b *Batch) isOf(t log.AbortedTxn) bool {
	return t.ProducerID == b.Producer && t.FirstOffset <= b.Base
}

// enlist makes a fetch a waiter, and reports whether there may be records for it.
func (p *sharePartition) enlist(waiter chan struct{}) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.evicted() == nil && !slices.Contains(p.mu.waiters, waiter) {
		p.mu.waiters = append(p.mu.waiters, waiter)
	}
	c := p.coreLocked()
	if c == nil || p.mu.unverified {
		return false
	}
	if c.Trim(p.log.Log().StartOffset()); c.Dirty() {
		p.settleLocked()
	}
	return c.Deliverable(p.readableEnd(c.policy))
}

// readExtents returns the batches of extents. Compaction may have removed some.
func (p *sharePartition) readExtents(extents []Extent) (held []segment.Slice, err error) {
	for _, e := range extents {
		for e.From < e.Next {
			res, err := p.read(e.From, partition.FetchRequest{Until: e.Next, MaxBytes: math.MaxInt32})
			if err != nil {
				releaseAll(held)
				return nil, err
			}
			if res.Slice.Len() == 0 {
				break
			}
			held, e.From = append(held, res.Slice), res.Slice.NextOffset()
		}
	}
	return held, nil
}

func (p *sharePartition) read(from ids.Offset, req partition.FetchRequest) (partition.FetchResult, error) {
	req.From, req.CurrentEpoch, req.LastFetchedEpoch, req.AtLeastOne = from, p.epoch, ids.NoLeaderEpoch, true
	return p.log.Read(&req)
}
