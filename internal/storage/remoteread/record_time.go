package remoteread

import (
	"context"
	"math"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// recordTimesMax bounds the results that are remembered for one partition.
	recordTimesMax = 256
	// recordTimeLifetime is how long a result is used. Compaction may remove its record meanwhile.
	recordTimeLifetime = time.Hour
	// recordTimeTimeout bounds one lookup, and is how long its failure is remembered.
	recordTimeTimeout = time.Minute
)

// A recordTime is a lookup of the first record from an offset on. Lag is measured again and again at
// the offsets of idle groups, which would otherwise keep a block each in the cache.
type recordTime struct {
	started time.Time
	asked   time.Time // guarded by Reader.mu

	done  chan struct{}
	found segment.Match
	err   error // both are set under Reader.mu before done is closed
}

func (t *recordTime) expired(now time.Time) bool {
	age := now.Sub(t.started)
	return age > recordTimeLifetime || now.Sub(t.asked) > idleLifetime || t.err != nil && age > recordTimeTimeout
}

// FirstRecord returns the first record from an offset on that is not a transaction marker. If ctx ends
// first, the lookup goes on, and a later call gets its result even if that call's ctx has ended.
func (r *Reader) FirstRecord(ctx context.Context, q Search, from ids.Offset) (segment.Match, error) {
	t := r.recordTime(q, from)
	select {
	case <-t.done:
	case <-ctx.Done():
	}
	select {
	case <-t.done:
		return t.found, t.err
	default:
		return segment.Match{}, ctx.Err()
	}
}

// recordTime returns the lookup for an offset, which it starts if necessary.
func (r *Reader) recordTime(q Search, from ids.Offset) *recordTime {
	id := q.Source.RemoteLog().Partition
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.partitionLocked(id)
	now := time.Now()
	if t := p.times[from]; t != nil {
		t.asked = now
		return t
	}
	t := &recordTime{started: now, asked: now, done: make(chan struct{})}
	if u := r.mu.users[q.Principal]; u != nil && u.jobs >= demandsMax {
		return t // it never ends
	}
	for offset := range p.times {
		if len(p.times) < recordTimesMax {
			break
		}
		delete(p.times, offset)
	}
	p.times[from] = t
	r.goLocked(func() { r.findRecordTime(t, id, q, from) })
	return t
}

func (r *Reader) findRecordTime(t *recordTime, id bucket.Partition, q Search, from ids.Offset) {
	ctx, cancel := context.WithTimeout(r.ctx, recordTimeTimeout)
	defer cancel()
	found, err := r.search(ctx, q, func(j *job, m *bucket.Manifest) (segment.Match, error) {
		from := max(from, j.log.Start)
		return j.findFirst(m, from, q.To, math.MinInt64, func(o openBlock) (segment.Match, error) { return o.FirstRecord(from) })
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	t.found = found
	t.err = err
	if err == nil && !found.Found {
		delete(r.partitionLocked(id).times, from) // a search up to a later offset may find one
	}
	close(t.done)
}
