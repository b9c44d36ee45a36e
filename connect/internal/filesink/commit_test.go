package filesink

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

// A contender is a task of one partition that makes one request to the store each time it is resumed.
type contender struct {
	resume chan outcome
	paused chan error // gets errPaused before each request, and at last the task's result
	frozen int        // steps for which it is not resumed
}

type outcome int

const (
	succeed outcome = iota
	failBefore
	failAfter
	delay // the request fails, and has its effect later
	crash
)

var errPaused, errCrashed = errors.New("paused"), errors.New("crashed")

// A contest has tasks that all believe to have one partition.
type contest struct {
	*testing.T
	random  *rand.Rand
	memory  *memory
	delayed []func() error
	durable int64 // the highest offset that a task has resumed at or let be committed
}

const contestItems = 40

// run is a task with rotations of its own, whose directories follow a clock of its own.
func (c *contest) run(store Store) error {
	s := newTestSink(c.T, store, 1, "format.class=JsonFormat", "partitioner.class=HourlyPartitioner", "rotate.schedule.interval.ms=7200000")
	defer s.Close()
	clock := time.Unix(c.random.Int64N(1e5), 0)
	s.maxRecords, s.now = 1+c.random.IntN(6), func() time.Time { clock = clock.Add(20 * time.Minute); return clock }
	retry := func(f func() error) (err error) {
		for err = f(); connect.IsRetriable(err); {
			err = f()
		}
		return err
	}
	var offsets map[connect.TopicPartition]int64
	err := retry(func() (err error) { offsets, err = s.Resume(c.Context()); return err })
	for next := offsets[firstPartition]; err == nil; {
		first, holds := s.Held()[firstPartition]
		if !holds {
			first = next
		}
		if c.durable = max(c.durable, first); first == contestItems {
			break
		}
		var records []connect.Record
		for ; next < contestItems && len(records) < 2; next++ {
			records = append(records, record(0, next, map[string]any{"item": next}))
		}
		err = retry(func() error { return s.Put(c.Context(), records) })
		if err == nil { // so that only one goroutine of the contest runs at a time
			err = retry(func() error { return s.Flush(c.Context()) })
		}
	}
	return err
}

func (c *contest) start() *contender {
	task := &contender{resume: make(chan outcome), paused: make(chan error)}
	around := func(effect func() error) error {
		task.paused <- errPaused
		switch <-task.resume {
		case succeed:
			return effect()
		case crash:
			return errCrashed
		case failAfter:
			_ = effect()
		case delay:
			c.delayed = append(c.delayed, effect)
		}
		return connect.Retriable(errors.New("no response"))
	}
	go func() { task.paused <- c.run(client{c.memory, around}) }()
	<-task.paused
	return task
}

// step reports whether the task has ended.
func (c *contest) step(task *contender, o outcome) bool {
	task.resume <- o
	err := <-task.paused
	if err != nil && err != errPaused && !errors.Is(err, errCrashed) && !errors.Is(err, errFenced) {
		c.Fatal(err)
	}
	return err != errPaused
}

func (c *contest) check() {
	items, err := c.memory.items()
	// Files are published in the order of their first offsets, so the items from durable on can have gaps.
	if n := int(c.durable); err != nil || len(items) < n || n > 0 && items[n-1] != n-1 || len(slices.Compact(slices.Clone(items))) != len(items) {
		c.Fatalf("with offset %d committed, the files have %v (%v)", c.durable, items, err)
	}
}

// Tasks crash at any request, freeze while others overtake them, and have requests that fail with,
// without or before their effect.
func TestExactlyOnceWithCrashesAndZombies(t *testing.T) {
	for seed := range uint64(24) {
		c := &contest{T: t, random: rand.New(rand.NewPCG(seed, 0)), memory: newMemory()}
		c.memory.moves = seed%2 == 0
		var tasks []*contender
		for c.durable < contestItems || len(tasks) > 0 {
			if c.durable < contestItems && (len(tasks) == 0 || len(tasks) < 4 && c.random.IntN(20) == 0) {
				tasks = append(tasks, c.start())
			}
			i, o, before := c.random.IntN(len(tasks)), outcome(max(c.random.IntN(50)-45, 0)), c.durable
			switch task := tasks[i]; {
			case len(c.delayed) > 0 && c.random.IntN(40) == 0:
				_, c.delayed = c.delayed[0](), c.delayed[1:]
			case task.frozen > 0:
				task.frozen--
			case c.random.IntN(25) == 0:
				task.frozen = c.random.IntN(100)
			case c.step(task, o):
				tasks = slices.Delete(tasks, i, i+1)
			}
			if c.durable > before {
				c.check()
			}
		}
		for _, effect := range c.delayed {
			_ = effect()
		}
		if err := c.run(client{memory: c.memory}); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		c.check()
		if names := c.memory.names(true); len(names) != 1 {
			t.Fatalf("seed %d: the log has %v, want one commit", seed, names)
		}
	}
}
