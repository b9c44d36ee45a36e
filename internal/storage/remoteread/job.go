package remoteread

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// attemptsMax bounds how often a job follows a partition to a newer manifest.
const attemptsMax = 4

// A user is a principal that has jobs.
type user struct {
	name string
	jobs int // guarded by Reader.mu
	// turn is held by the one job of the principal that waits for the limits. The others queue for
	// it in their order of arrival.
	turn chan struct{}
}

// A job is blocking work on one partition for one principal: a demand, a read-ahead or a lookup.
type job struct {
	r      *Reader
	source Source
	user   *user
	log    Log

	ctx     context.Context // of its requests; it has the principal
	waiting context.Context // of its waits for the limits; it ends no later than ctx
	ahead   bool            // nobody waits for its blocks
}

// newJobLocked returns a job, which the caller must end.
func (r *Reader) newJobLocked(ctx context.Context, source Source, principal string, log Log) *job {
	u := r.mu.users[principal]
	if u == nil {
		u = &user{name: principal, turn: make(chan struct{}, 1)}
		r.mu.users[principal] = u
	}
	u.jobs++
	ctx = budget.WithPrincipal(ctx, budget.User(principal))
	return &job{r: r, source: source, user: u, log: log, ctx: ctx, waiting: ctx}
}

func (j *job) end() {
	j.r.mu.Lock()
	defer j.r.mu.Unlock()
	if j.user.jobs--; j.user.jobs == 0 {
		delete(j.r.mu.users, j.user.name)
	}
}

// gaveUp reports whether err only says that nobody wants the job's result any more.
func (j *job) gaveUp(err error) bool {
	return j.ctx.Err() != nil || j.r.ctx.Err() != nil || j.waiting.Err() != nil && errors.Is(err, context.Canceled)
}

// withCurrentLog calls f, and calls it again with the partition's newer state if it fails because an
// object has been replaced or deleted.
func (j *job) withCurrentLog(f func() error) error {
	for attempt := 1; ; attempt++ {
		err := f()
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errGap) {
			return j.doubt(err)
		}
		before := j.log
		j.log = j.source.RemoteLog()
		if j.log == before || attempt == attemptsMax {
			return j.doubt(err)
		}
	}
}

// doubt returns err, unless that means a loss and the bucket is not known to match the metadata. The
// records may then be intact in another bucket or under a newer manifest, so the failure is temporary.
func (j *job) doubt(err error) error {
	if !bucket.IsLost(err) && !errors.Is(err, errGap) {
		return err
	}
	if cause := j.r.cfg.CheckOwner(j.ctx); cause != nil {
		return errors.New(cause.Error()) // it may wrap the error of a missing owner object
	}
	if j.log.Unchecked {
		return errUnchecked
	}
	return err
}

// metadata returns what get loads from the bucket. It takes one of the principal's requests only if
// the result is not cached.
func metadata[T any](j *job, get func(*bucket.Bucket) (T, error)) (value T, err error) {
	if j.r.cfg.Bucket == nil {
		return value, errNoBucket
	}
	if value, err := get(j.r.cfg.Bucket.Cached()); !errors.Is(err, bucket.ErrNotCached) {
		return value, err
	}
	slot, err := j.r.requests.Take(j.waiting, 1)
	if err != nil {
		return value, err
	}
	defer slot.Release()
	return get(j.r.cfg.Bucket)
}

// manifest returns the job's manifest, which must reach up to end.
func (j *job) manifest(end ids.Offset) (*bucket.Manifest, error) {
	if end > j.log.End {
		return nil, fmt.Errorf("%w: the bucket ends before offset %d", errGap, j.log.End)
	}
	return metadata(j, func(b *bucket.Bucket) (*bucket.Manifest, error) {
		return b.Manifest(j.ctx, j.log.Partition, j.log.Manifest)
	})
}

// segments yields the segments that overlap [from, to) and whose largest timestamp is at least since.
// It holds no request while the caller works on one, and stops after an error.
func (j *job) segments(m *bucket.Manifest, from, to ids.Offset, since int64) iter.Seq2[bucket.Segment, error] {
	return func(yield func(bucket.Segment, error) bool) {
		for from < to {
			s, err := metadata(j, func(b *bucket.Bucket) (bucket.Segment, error) {
				for s, err := range b.SegmentsSince(j.ctx, m, from, since) {
					return s, err
				}
				return bucket.Segment{Base: to}, nil
			})
			if err == nil && s.Base >= to || !yield(s, err) || err != nil {
				return
			}
			from = s.End
		}
	}
}

func (j *job) index(s bucket.Segment) (*bucket.Index, error) {
	return metadata(j, func(b *bucket.Bucket) (*bucket.Index, error) { return b.Index(j.ctx, j.log.Partition, s) })
}
