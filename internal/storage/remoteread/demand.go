package remoteread

import (
	"context"
	"errors"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// demandsMax bounds the demands and lookups that one principal has under way.
	demandsMax = 4096
	// failuresMax bounds the failed demands that are remembered for one partition.
	failuresMax = 256

	// abandonedAfter is how long a demand keeps its place in line without being read for. Its
	// readers are then woken, and those that are still there demand it again.
	abandonedAfter = 10 * time.Second
	// failureLifetime is how long a failure is remembered without being read for.
	failureLifetime = time.Minute

	// How long after a failure the bucket is asked again.
	temporaryBackoff = time.Second
	lostBackoff      = 5 * time.Second
)

// A demand loads the block of an offset for the reads that did not find it. After a failure it stays,
// and every read gets its error until an attempt succeeds. Reader.mu guards it.
type demand struct {
	asked   time.Time          // of the last read
	abandon context.CancelFunc // nil unless an attempt is under way
	err     *Error             // of the last attempt
	retry   time.Time          // no attempt starts earlier
}

// demandLocked starts an attempt for an offset if one is due, and returns the state of its demand.
func (r *Reader) demandLocked(p *partitionState, req *Request, log Log, from ids.Offset, now time.Time) (pending bool, err error) {
	d := p.demands[from]
	if d == nil {
		d = new(demand)
	}
	d.asked = now
	if d.abandon == nil && !now.Before(d.retry) {
		r.attemptLocked(p, d, req, log, from)
	}
	if d.err != nil {
		return d.abandon != nil, d.err
	}
	return true, nil
}

func (r *Reader) attemptLocked(p *partitionState, d *demand, req *Request, log Log, from ids.Offset) {
	if u := r.mu.users[req.Principal]; u != nil && u.jobs >= demandsMax {
		return // the reader asks again when its wait ends
	}
	j := r.newJobLocked(r.ctx, req.Source, req.Principal, log)
	waiting, abandon := context.WithCancel(j.ctx)
	j.waiting = waiting
	d.abandon = abandon
	p.demands[from] = d
	r.mu.stats.Misses++
	r.mu.stats.Waiting++
	r.goLocked(func() {
		defer abandon()
		var b *block
		err := j.withCurrentLog(func() (err error) {
			b, err = j.blockAt(from)
			return err
		})
		r.endAttempt(j, d, from, b, err)
		j.source.Wake()
	})
}

func (r *Reader) endAttempt(j *job, d *demand, from ids.Offset, b *block, err error) {
	j.end()
	// An offset that has been deleted meanwhile is out of range, which the next read finds by itself.
	failed := err != nil && !errors.Is(err, errRepeat) && !j.gaveUp(err) && from >= j.log.Start
	if failed {
		r.failRead(j.source, from, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.partitionLocked(j.log.Partition)
	r.mu.stats.Waiting--
	d.abandon = nil
	if err == nil {
		b.promised = time.Now()
		b.promise = from
		p.solved(b.Base, b.End)
	}
	if err == nil || d.err == nil {
		delete(p.demands, from)
	}
}

// failRead reports that an offset cannot be read, and returns the error that its reads get from now on.
func (r *Reader) failRead(source Source, from ids.Offset, cause error) *Error {
	err := r.report(source, from, cause)
	id := source.RemoteLog().Partition
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.partitionLocked(id)
	for offset, other := range p.demands {
		if len(p.demands) <= failuresMax {
			break
		}
		if other.abandon == nil {
			delete(p.demands, offset)
		}
	}
	d := p.demands[from]
	if d == nil {
		d = new(demand)
		p.demands[from] = d
	}
	d.asked = time.Now()
	d.err = err
	d.retry = d.asked.Add(temporaryBackoff)
	if err.lost {
		d.retry = d.asked.Add(lostBackoff)
	}
	return err
}

func (p *partitionState) sweepDemands(now time.Time) {
	for offset, d := range p.demands {
		switch idle := now.Sub(d.asked); {
		case d.abandon != nil && idle > abandonedAfter:
			d.abandon()
		case d.abandon == nil && idle > failureLifetime:
			delete(p.demands, offset)
		}
	}
}
