package filesink

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/moldau/moldau/connect"
)

// maxWaiting is the number of ended batches at which Put waits for commits.
const maxWaiting = 4 * concurrency

// A committer commits ended batches beside the task's goroutine, which meanwhile takes more records.
// A partition has at most one goroutine, which owns its log and the batches that it was given until
// its report has been received. All fields from running on belong to the task's goroutine.
type committer struct {
	ctx     context.Context // ends with the sink
	cancel  context.CancelFunc
	slots   chan struct{} // one for each partition that makes requests
	reports chan report   // has room for one of each partition
	halted  *atomic.Bool  // a commit has failed, so those that wait for a slot give up

	running int
	failure error // the first that has not been returned yet
	// failing says that the last attempt failed. No records are taken until one succeeds.
	failing bool
}

// A report is the result of a partition's goroutine.
type report struct {
	partition *partition
	committed int // how many of its ended batches
	err       error
}

func newCommitter(partitions int) committer {
	ctx, cancel := context.WithCancel(context.Background())
	return committer{ctx: ctx, cancel: cancel, slots: make(chan struct{}, concurrency), reports: make(chan report, partitions), halted: new(atomic.Bool)}
}

// makeRoom waits until the sink may take more records.
func (s *sink) makeRoom(ctx context.Context) error {
	if s.failing {
		return s.Flush(ctx)
	}
	full := func() bool { return s.waiting >= maxWaiting || s.bytes > s.bufferBytes || s.files > s.maxFiles() }
	// Batches that have ended go first, so that no open one is cut short to make room for them.
	if err := s.commitWhile(ctx, full); err != nil {
		return err
	}
	s.rotateDue()
	return s.commitWhile(ctx, full)
}

func (s *sink) maxFiles() int { return maxStreams / len(s.parts) }

func (s *sink) Flush(ctx context.Context) error {
	always := func() bool { return true }
	if err := s.commitWhile(ctx, always); err != nil {
		return err
	}
	s.rotateDue()
	return s.commitWhile(ctx, always)
}

// rotateDue ends the batches whose time is over, and those for which the buffer is too small.
func (s *sink) rotateDue() {
	s.shed(s.bytes, s.bufferBytes, func(b *batch) int64 { return b.bytes })
	s.shed(int64(s.files), int64(s.maxFiles()), func(b *batch) int64 { return int64(len(b.files)) })
	now := s.now()
	for _, p := range s.partitions {
		if p.open != nil && !p.open.deadline.IsZero() && !now.Before(p.open.deadline) {
			s.rotate(p)
		}
	}
}

// shed ends the largest open batches by some measure if its total is above a limit, until the rest
// is at three quarters of that.
func (s *sink) shed(total, limit int64, measure func(*batch) int64) {
	if total <= limit {
		return
	}
	var open []*partition
	total = 0
	for _, p := range s.partitions {
		if p.open != nil {
			open, total = append(open, p), total+measure(p.open)
		}
	}
	slices.SortFunc(open, func(a, b *partition) int { return cmp.Compare(measure(b.open), measure(a.open)) })
	for ; total > limit-limit/4; open = open[1:] {
		total -= measure(open[0].open)
		s.rotate(open[0])
	}
}

// commitWhile starts the commits that are due, and waits for them as long as wait says. After a
// failure it waits for all.
func (s *sink) commitWhile(ctx context.Context, wait func() bool) error {
	s.startCommits()
	for len(s.reports) > 0 || s.running > 0 && (s.failure != nil || wait()) {
		select {
		case r := <-s.reports:
			s.receive(r)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	err := s.failure
	s.failure = nil
	if err != nil {
		s.halted.Store(false)
	}
	s.failing = err != nil
	return err
}

func (s *sink) startCommits() {
	for _, p := range s.partitions {
		s.startCommit(p)
	}
}

func (s *sink) startCommit(p *partition) {
	if p.committing || len(p.ended) == 0 || s.halted.Load() {
		return
	}
	p.committing = true
	s.running++
	batches := slices.Clone(p.ended[:min(len(p.ended), concurrency)])
	go func() {
		s.slots <- struct{}{}
		r := s.commit(p, batches)
		<-s.slots
		s.reports <- r
	}()
}

func (s *sink) commit(p *partition, batches []*batch) report {
	for i, b := range batches {
		if s.halted.Load() {
			return report{partition: p, committed: i}
		}
		if err := s.write(s.ctx, p, b); err != nil {
			s.halted.Store(true)
			return report{partition: p, committed: i, err: inPartition(p.TopicPartition, err)}
		}
	}
	return report{partition: p, committed: len(batches)}
}

// receive forgets the batches that are committed, and starts on the partition's next.
func (s *sink) receive(r report) {
	p := r.partition
	for _, b := range p.ended[:r.committed] {
		for _, f := range b.files {
			for i := range s.parts {
				s.spool.release(&f.streams[i])
			}
		}
		s.bytes -= b.bytes
		s.files -= len(b.files)
		s.waiting--
	}
	p.ended = slices.Delete(p.ended, 0, r.committed)
	p.committing = false
	s.running--
	s.failure = cmp.Or(s.failure, r.err)
	s.startCommit(p)
}

// stop ends all commits.
func (c *committer) stop() {
	c.cancel()
	for ; c.running > 0; c.running-- {
		<-c.reports
	}
}

func (s *sink) Held() map[connect.TopicPartition]int64 {
	held := map[connect.TopicPartition]int64{}
	for _, p := range s.partitions {
		if len(p.ended) > 0 {
			held[p.TopicPartition] = p.ended[0].first
		} else if p.open != nil {
			held[p.TopicPartition] = p.open.first
		}
	}
	return held
}
