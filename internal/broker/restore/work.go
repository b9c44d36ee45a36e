package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	// requestsMax is the number of requests to the bucket at a time.
	requestsMax = 64
	// workBytes bounds the tails that are worked on at a time. A crew holds up to crewBytes of them, and
	// counts as at least crewBytesMin. Writing them needs as much again.
	workBytes    = 128 << 20
	crewBytes    = 32 << 20
	crewBytesMin = workBytes / requestsMax

	// One request fetches the pieces in up to runBytes of an object, if no gap between them exceeds gapBytes.
	runBytes = 4 << 20
	gapBytes = 256 << 10
)

// A crew is partitions of one topic whose tails are fetched together, since their pieces share objects.
// A partition with a larger tail than crewBytes is alone, and reads one piece at a time.
type crew struct {
	parts []*part
	bytes int64
}

func (p *part) tailBytes() (bytes int64) {
	for _, piece := range p.Tail {
		bytes += piece.Bytes
	}
	return bytes
}

func formCrews(parts []*part) (crews []*crew) {
	var c *crew
	for _, p := range parts {
		bytes := p.tailBytes()
		if c == nil || c.parts[0].topic != p.topic || c.bytes+bytes > crewBytes {
			c = new(crew)
			crews = append(crews, c)
		}
		c.parts = append(c.parts, p)
		c.bytes += bytes
	}
	return crews
}

// isLasting reports whether an error is due to what the bucket has, so that trying again will not help.
func isLasting(err error) bool {
	return bucket.IsLost(err) || errors.Is(err, bucket.ErrNewerFormat) || errors.Is(err, objstore.ErrArchived) || errors.Is(err, bucket.ErrNoKey)
}

// note makes a lasting error the partition's problem, and returns any other.
func (p *part) note(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("partition %s: %w", p.name(), err)
	if !isLasting(err) {
		return err
	}
	p.problem = err
	return nil
}

// A pass calls a function for many partitions at once, with their tails in memory.
type pass struct {
	work     func(context.Context, *part) error
	requests *semaphore.Weighted
}

// forEach works on the partitions that have no problem. It goes on after a lasting error, which becomes
// that partition's problem, and stops after any other.
func forEach(caller context.Context, parts []*part, work func(context.Context, *part) error) error {
	s := pass{work: work, requests: semaphore.NewWeighted(requestsMax)}
	memory := semaphore.NewWeighted(workBytes)
	running, ctx := errgroup.WithContext(caller)
	intact := slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return p.problem != nil })
	for _, c := range formCrews(intact) {
		weight := min(max(c.bytes, crewBytesMin), crewBytes)
		if memory.Acquire(ctx, weight) != nil {
			break
		}
		running.Go(func() error {
			defer memory.Release(weight)
			return s.workOn(ctx, c)
		})
	}
	return cmp.Or(running.Wait(), caller.Err())
}

func (s pass) workOn(ctx context.Context, c *crew) error {
	if err := inParallel(ctx, s.requests, c.runs(), fetchRun); err != nil {
		return err
	}
	return inParallel(ctx, s.requests, c.parts, func(ctx context.Context, p *part) error {
		err := s.work(ctx, p)
		if !p.kept {
			clear(p.pieces)
		}
		return p.note(err)
	})
}

// inParallel calls work for each item while it holds one of the places, and stops after an error.
func inParallel[T any](caller context.Context, places *semaphore.Weighted, items []T, work func(context.Context, T) error) error {
	running, ctx := errgroup.WithContext(caller)
	for _, item := range items {
		if places.Acquire(ctx, 1) != nil {
			break
		}
		running.Go(func() error {
			defer places.Release(1)
			return work(ctx, item)
		})
	}
	return cmp.Or(running.Wait(), caller.Err())
}

// A wantedPiece is a piece of a partition's tail.
type wantedPiece struct {
	bucket.Piece
	part  *part
	index int
}

// runs returns the pieces that are not in memory, as they are to be requested.
func (c *crew) runs() (runs [][]wantedPiece) {
	if c.bytes > crewBytes {
		return nil
	}
	var wanted []wantedPiece
	for _, p := range c.parts {
		for i, piece := range p.Tail {
			if p.pieces[i] == nil {
				wanted = append(wanted, wantedPiece{Piece: piece, part: p, index: i})
			}
		}
	}
	slices.SortFunc(wanted, func(a, b wantedPiece) int {
		return cmp.Or(cmp.Compare(a.Object.Nonce, b.Object.Nonce), cmp.Compare(a.Position, b.Position))
	})
	for len(wanted) > 0 {
		n := 1
		for n < len(wanted) && wanted[n].continues(wanted[:n]) {
			n++
		}
		runs = append(runs, wanted[:n])
		wanted = wanted[n:]
	}
	return runs
}

func (w wantedPiece) continues(run []wantedPiece) bool {
	last := run[len(run)-1]
	gap := w.Position - last.Position - last.Bytes
	sameObject := w.Object == last.Object && w.part.TailArea() == last.part.TailArea()
	return sameObject && gap >= 0 && gap <= gapBytes && w.Position+w.Bytes-run[0].Position <= runBytes
}

// fetchRun ignores damage. Each partition then reads its own piece, which shows which ones it affects.
func fetchRun(ctx context.Context, run []wantedPiece) error {
	pieces := make([]bucket.Piece, len(run))
	for i, w := range run {
		pieces[i] = w.Piece
	}
	p := run[0].part
	contents, err := p.source.In(p.TailArea()).Pieces(ctx, p.key.Topic, pieces)
	if err != nil && !isLasting(err) {
		return fmt.Errorf("reading the tails of topic %s: %w", p.topic.Name, err)
	}
	for i, content := range contents {
		run[i].part.pieces[run[i].index] = content
	}
	return nil
}
