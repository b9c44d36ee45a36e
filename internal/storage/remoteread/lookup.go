package remoteread

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A Search is a lookup among the offsets of a remote log from the log start offset up to To.
type Search struct {
	Source    Source
	Principal string // who is charged for the downloads
	To        ids.Offset
}

// FindTimestamp returns the first record whose timestamp is at least the given one. It skips pages,
// segments and blocks by their largest timestamps, so it normally downloads one block.
//
// Its error is an *Error, or REQUEST_TIMED_OUT if ctx ends first.
func (r *Reader) FindTimestamp(ctx context.Context, q Search, timestamp int64) (segment.Match, error) {
	return r.search(ctx, q, func(j *job, m *bucket.Manifest) (segment.Match, error) {
		from := j.log.Start
		return j.findFirst(m, from, q.To, timestamp, func(o openBlock) (segment.Match, error) {
			return o.FindTimestamp(timestamp, from)
		})
	})
}

// search runs a lookup on the partition's current manifest, and reports its failure.
func (r *Reader) search(ctx context.Context, q Search, find func(*job, *bucket.Manifest) (segment.Match, error)) (found segment.Match, err error) {
	log := q.Source.RemoteLog()
	r.mu.Lock()
	j := r.newJobLocked(ctx, q.Source, q.Principal, log)
	r.mu.Unlock()
	defer j.end()
	err = j.withCurrentLog(func() error {
		if found = (segment.Match{}); j.log.Start >= q.To {
			return nil
		}
		m, err := j.manifest(q.To)
		if err == nil {
			found, err = find(j, m)
		}
		return err
	})
	switch {
	case err == nil:
		return found, nil
	case j.gaveUp(err):
		return segment.Match{}, fmt.Errorf("remote storage has not responded in time: %w", kerr.RequestTimedOut)
	}
	offset := j.log.Start
	if at, ok := errors.AsType[*offsetError](err); ok {
		offset = at.offset
	}
	return segment.Match{}, r.report(q.Source, offset, err)
}

// offsetError is an error of a lookup, with the offset that it had reached.
type offsetError struct {
	error
	offset ids.Offset
}

func (e *offsetError) Unwrap() error { return e.error }

// findFirst returns the first match below to. It passes find the blocks that overlap [from, to) and
// have a record with a timestamp of at least since.
func (j *job) findFirst(m *bucket.Manifest, from, to ids.Offset, since int64, find func(openBlock) (segment.Match, error)) (segment.Match, error) {
	for s, err := range j.segments(m, from, to, since) {
		if err != nil {
			return segment.Match{}, err
		}
		index, err := j.index(s)
		if err != nil {
			return segment.Match{}, &offsetError{error: err, offset: max(from, s.Base)}
		}
		for _, b := range index.Blocks[index.BlockAt(from):] {
			if b.Base >= to || b.Records == 0 || b.MaxTimestamp < since {
				continue
			}
			if found, err := j.searchBlock(s, index, b, find); err != nil || found.Found {
				found.Found = found.Found && found.Offset < to
				return found, err
			}
		}
	}
	return segment.Match{}, nil
}

// searchBlock downloads a block unless it is cached, and runs find on it.
func (j *job) searchBlock(s bucket.Segment, index *bucket.Index, wanted bucket.Block, find func(openBlock) (segment.Match, error)) (segment.Match, error) {
	for {
		var found segment.Match
		b, err := j.load(s, index, wanted, nil)
		if err == nil {
			b, err = j.await(b)
		}
		if err == nil {
			found, err = j.r.searchCached(b, find)
		}
		switch {
		case err == nil:
			return found, nil
		case !errors.Is(err, errRepeat) || j.ctx.Err() != nil:
			return segment.Match{}, &offsetError{error: err, offset: max(j.log.Start, wanted.Base)}
		}
	}
}

func (r *Reader) searchCached(b *block, find func(openBlock) (segment.Match, error)) (segment.Match, error) {
	o, err := r.open(b)
	if err != nil {
		return segment.Match{}, r.unreadable(b, err)
	}
	defer o.close()
	found, err := find(o)
	if err != nil {
		return segment.Match{}, r.unreadable(b, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	b.touch(true, time.Now())
	b.owner.solved(b.Base, b.End)
	return found, nil
}
