package runtime

import (
	"fmt"
	goruntime "runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/restore"
	"github.com/moldau/moldau/streams/internal/state"
)

// commit commits the active tasks but those that gather leaves out, and leaves the pool paused.
// Under both guarantees the brokers get the output, the changelogs and the offsets before the
// backends get anything, so a backend is never ahead of its changelog. After an error the tasks
// must be closed.
func (p *processor) commit() error {
	began := time.Now()
	tasks, err := p.gather()
	if err != nil {
		return err
	}
	defer cluster.BeginWait(p.ctx, "commit").End()
	full := p.budget.Full()
	if err := inParallel(tasks, (*active).collect); err != nil {
		return cluster.Fatal(err)
	}
	changed := slices.DeleteFunc(slices.Clone(tasks), func(a *active) bool { return !a.changed() })
	if len(changed) > 0 {
		if err := p.commitToBrokers(changed); err != nil {
			return err
		}
	}
	err = inParallel(tasks, func(a *active) error {
		if full || a.changed() || a.checkpointIsOld() {
			return a.commitLocally()
		}
		return nil
	})
	if err != nil {
		return cluster.Fatal(err)
	}
	p.trim(tasks)
	p.Meters.countUsage(changed)
	for _, a := range tasks {
		p.resetOutbox(a)
	}
	p.pool.committed(tasks)
	p.noteCommit(len(changed) > 0)
	if len(changed) > 0 {
		took := time.Since(began)
		p.Metrics.Commits.Add(1)
		p.Metrics.CommitNanos.Add(int64(took))
		p.Meters.commit.Observe(took.Seconds())
	}
	return nil
}

func (p *processor) commitToBrokers(tasks []*active) error {
	misplaced, err := p.misplacedTopics()
	if err != nil {
		return err
	}
	if !p.cfg.ExactlyOnce {
		// Without a transaction, a changelog that got ahead of the output could lose a result,
		// such as that of a window which it has deleted. And only the membership's lease keeps an
		// instance that was paused from writing over the state of its successor.
		if err := p.producer.Flush(); err != nil {
			return err
		}
		if _, err := p.term.Credentials(p.ctx); err != nil {
			return err
		}
	}
	var positions []cluster.Position
	var journal []state.Pair
	now := time.Now()
	for _, a := range tasks {
		for _, s := range a.stores {
			s.last = p.producer.SendChanges(s.Changelog, s.writes, now)
		}
		metadata := encodeMetadata(a.task.StreamTime()) + a.task.Sent().Fields()
		for _, in := range a.inputs {
			at := in.reached()
			at.Metadata = metadata
			positions = append(positions, at)
		}
		journal = append(journal, a.save(positions[len(positions)-len(a.inputs):], now, misplaced)...)
	}
	if err := p.sendJournal(journal, now); err != nil {
		return err
	}
	if err := p.producer.Flush(); err != nil {
		return err
	}
	stores := written(tasks)
	if err := checkAppended(stores); err != nil {
		return err
	}
	var lookup sync.WaitGroup
	defer lookup.Wait()
	lookup.Go(func() { p.findEpochs(stores) })
	return p.producer.Commit(p.term, positions)
}

func inParallel(tasks []*active, fn func(*active) error) error {
	var g errgroup.Group
	g.SetLimit(goruntime.GOMAXPROCS(0))
	for _, a := range tasks {
		g.Go(func() error { return fn(a) })
	}
	return g.Wait()
}

// flush makes the task emit what it holds back. It is a turn.
func (a *active) flush() error {
	if err := a.task.Flush(); err != nil {
		return err
	}
	a.passMarks()
	a.checkReplay()
	a.passBurst()
	return nil
}

// collect sends the output that a flushed task has held back, and takes the writes of its stores.
func (a *active) collect() error {
	a.release()
	for _, s := range a.stores {
		s.writes = s.cache.Flush()
	}
	return nil
}

// changed reports whether a flushed task has anything to commit.
func (a *active) changed() bool {
	return a.sent() || a.task.Sent().Fields() != a.published || a.lineage.Due(time.Now()) ||
		slices.ContainsFunc(a.inputs, func(in *input) bool { return in.position() != in.committed.Load() }) ||
		slices.ContainsFunc(a.stores, func(s *store) bool { return len(s.writes) > 0 })
}

func (a *active) checkpointIsOld() bool {
	return slices.ContainsFunc(a.stores, func(s *store) bool { return time.Since(s.Checkpoint.Time) > restore.RefreshInterval })
}

// commitLocally follows the commit on the brokers.
func (a *active) commitLocally() error {
	for _, s := range a.stores {
		checkpoint := s.Checkpoint
		if checkpoint.Time = time.Now(); s.last != nil {
			// A broker may acknowledge a duplicate without its offset. More is replayed then.
			checkpoint.Offsets = []int64{max(s.last.Offset+1, checkpoint.Offsets[0])}
			checkpoint.Epochs = []cluster.Epoch{s.lastEpoch}
		}
		if err := s.cache.Commit(s.writes, checkpoint.Encode()); err != nil {
			return fmt.Errorf("writing store %q, partition %d: %w", s.Name, s.Changelog.Number, err)
		}
		s.Checkpoint, s.writes, s.last = checkpoint, nil, nil
		s.lastEpoch = cluster.Epoch{}
	}
	for _, in := range a.inputs {
		in.committed.Store(in.position())
	}
	a.published = a.task.Sent().Fields()
	return nil
}

// metadataPrefix starts version 1 of the metadata of a committed offset. The stream time follows.
const metadataPrefix = "streams/1 time="

func encodeMetadata(streamTime int64) string {
	return metadataPrefix + strconv.FormatInt(streamTime, 10)
}

// decodeMetadata returns the stream time, or state.NoTime if a tool has committed the offset.
func decodeMetadata(metadata string) int64 {
	fields, ok := strings.CutPrefix(metadata, metadataPrefix)
	number, _, _ := strings.Cut(fields, " ")
	if streamTime, err := strconv.ParseInt(number, 10, 64); ok && err == nil {
		return streamTime
	}
	return state.NoTime
}
