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
	"github.com/moldau/moldau/internal/storage/remoteread"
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
func (p *sharePartition) acquire(s *Session, principal string, limits Limits, waiter chan struct{}) (d Delivery) {
	if d.Err = p.table.deps.Lease.Check(); d.Err != nil { // another leader may have finished these records
		return d
	}
	if !p.enlist(waiter) {
		d.Err = p.evicted()
		return d
	}
	p.turn.Lock()
	defer p.turn.Unlock()
	admitErr := p.admit(principal, limits.Records)
	plan, planErr := p.plan(principal, limits)
	d.Err = cmp.Or(planErr, admitErr)
	if len(plan.Ranges) > 0 { // a damaged batch does not hold back the records before it
		d.Slices, d.Err = p.readPlanned(principal, &plan)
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
	p.setStalled(awaitsBucket(d.Err))
	p.log.Traffic().BytesOut.Add(int64(d.Bytes()))
	switch {
	case errors.Is(d.Err, errPending): // the fetch's watch is woken
		d.Err = nil
	case errors.Is(d.Err, kerr.OffsetOutOfRange): // retention was faster; the next attempt trims
		d.Err = nil
	case errors.Is(d.Err, kerr.FencedLeaderEpoch):
		p.evict(errReload)
		d.Err = errReload
	}
	return d
}

// plan returns a plan without records that the group's isolation level hides.
func (p *sharePartition) plan(principal string, limits Limits) (Plan, error) {
	for {
		var plan Plan
		p.update(func(c *Core) { plan = c.Plan(limits, p.readableEnd(c.policy)) })
		if len(plan.Unchecked) == 0 {
			return plan, nil
		}
		for _, b := range plan.Unchecked {
			from := max(b.Base, p.log.Log().StartOffset())
			res, err := p.read(principal, from, partition.FetchRequest{Until: b.Next, ReadCommitted: true})
			if err != nil {
				return Plan{}, err
			}
			res.Slice.Release()
			p.update(func(c *Core) { c.Checked(b, slices.ContainsFunc(res.Aborted, b.isOf)) })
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
	deliverable := c.Deliverable(p.readableEnd(c.policy))
	p.mu.stalled = p.mu.stalled && deliverable
	return deliverable
}

// readPlanned returns the batches of a plan. If the bucket has supplied only the first of them, it
// cuts the plan there: all of them at once may never fit in the cache.
func (p *sharePartition) readPlanned(principal string, plan *Plan) ([]segment.Slice, error) {
	held, reached, err := p.readExtents(principal, plan.Extents)
	if len(held) > 0 && awaitsBucket(err) {
		plan.cut(reached)
		return held, nil
	}
	if err != nil {
		releaseAll(held)
		return nil, err
	}
	return held, nil
}

// readExtents returns the batches of extents. Compaction may have removed some. After an error, it
// returns those below the offset that it has reached, which the caller must release too.
func (p *sharePartition) readExtents(principal string, extents []Extent) (held []segment.Slice, reached ids.Offset, err error) {
	for _, e := range extents {
		for e.From < e.Next {
			res, err := p.read(principal, e.From, partition.FetchRequest{Until: e.Next, MaxBytes: math.MaxInt32})
			if err != nil {
				return held, e.From, err
			}
			if res.Slice.Len() == 0 {
				break
			}
			held, e.From = append(held, res.Slice), res.Slice.NextOffset()
		}
		reached = e.Next
	}
	return held, reached, nil
}

// errPending means that records are being downloaded from the bucket. It never reaches a client. The
// watchers of the partition are woken when the download has ended.
var errPending = errors.New("the records are being downloaded from remote storage")

// awaitsBucket reports whether a read has failed because the bucket is slow or unreadable.
func awaitsBucket(err error) bool { return errors.Is(err, errPending) || remoteread.Failed(err) }

// read returns an empty slice only if there is no batch to read.
func (p *sharePartition) read(principal string, from ids.Offset, req partition.FetchRequest) (partition.FetchResult, error) {
	req.From = from
	req.CurrentEpoch = p.epoch
	req.LastFetchedEpoch = ids.NoLeaderEpoch
	req.AtLeastOne = true
	req.Remote = partition.RemoteAccess{Reader: p.table.deps.Remote, Principal: principal}
	res, err := p.log.Read(&req)
	if err == nil && res.Pending {
		return res, errPending
	}
	return res, err
}
