package integration

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func (i *instance) awaitPhase(want streams.Phase) {
	i.env.Helper()
	wait.NoError(i.env, func() error {
		s := i.Status()
		return expect(s.Phase == want, "the status is %+v, want %s", s, want)
	})
}

func TestPauseCommitsAndKeepsTheTasks(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 1)
		a := e.start(count(), guarantee, noTimeout, streams.CommitInterval(time.Hour), streams.SessionTimeout(time.Minute))
		e.produceKeys(keys)
		wait.NoError(e, func() error { return expect(a.Stats().Processed == keys, "the records are not processed") })
		a.Pause()
		a.awaitPhase(streams.Paused)
		if got := e.committed(0); got != keys {
			t.Errorf("the pause has committed offset %d, want %d", got, keys)
		}

		// The records are fetched, and a rebalance passes, before they are processed.
		e.produceKeys(keys)
		wait.NoError(e, func() error {
			s := a.Status()
			return expect(len(s.Tasks) == 1 && s.Tasks[0].Lag == keys, "the status is %+v", s)
		})
		e.start(count(), guarantee).awaitTasks(0, 0)
		q, err := streams.QueryTable[string, int64](a.State(), "counts")
		e.Must(err)
		if n, _, err := q.Get("key0"); n != 1 || a.Stats().Processed != keys {
			t.Errorf("while paused, the count is %d (%v), and the stats are %+v", n, err, a.Stats())
		}

		a.Resume()
		a.awaitPhase(streams.Running)
		wait.NoError(e, func() error { return expect(a.Stats().Processed == 2*keys, "the stats are %+v", a.Stats()) })
		a.stop()
		e.output("out").awaitCounts(keys, 2)
	})
}

// events collects what listeners get.
type events[T any] struct {
	mu   sync.Mutex
	list []T
}

func (e *events[T]) add(event T) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.list = append(e.list, event)
}

func (e *events[T]) await(env *env, last func(T) bool) (list []T) {
	env.Helper()
	wait.NoError(env, func() error {
		e.mu.Lock()
		defer e.mu.Unlock()
		list = slices.Clone(e.list)
		return expect(slices.ContainsFunc(list, last), "the events are %+v", list)
	})
	return list
}

func TestListenersCannotBlockTheInstance(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.countOnce(t.TempDir(), keys, 1)
		var phases events[[2]streams.Phase]
		var restores events[streams.RestoreEvent]
		trap := e.newTrap()
		a := e.start(count(), streams.SessionTimeout(time.Minute), streams.OnRestore(restores.add), streams.OnPhase(func(from, to streams.Phase) {
			trap.pass("stuck")
			phases.add([2]streams.Phase{from, to})
			panic("the listener has a bug")
		}))
		e.produceKeys(keys)
		e.output("out").awaitCounts(keys, 2)
		a.stop()
		trap.open()

		var got []streams.Phase
		previous := streams.Stopped
		for _, change := range phases.await(e, func(change [2]streams.Phase) bool { return change[1] == streams.Stopped }) {
			if change[0] != previous {
				t.Errorf("the change %v follows %s", change, previous)
			}
			got, previous = append(got, change[1]), change[1]
		}
		if want := "[starting rebalancing restoring running stopped]"; fmt.Sprint(got) != want {
			t.Errorf("the phases are %v, want %s", got, want)
		}
		want := []streams.RestoreEvent{
			{Stage: streams.RestoreStarted, Store: "counts", End: keys},
			{Stage: streams.RestoreProgressed, Store: "counts", Offset: keys, End: keys, Records: keys},
			{Stage: streams.RestoreEnded, Store: "counts", Offset: keys, End: keys, Records: keys},
		}
		if got := restores.await(e, func(r streams.RestoreEvent) bool { return r.Stage == streams.RestoreEnded }); !slices.Equal(got, want) {
			t.Errorf("the restore events are %+v, want %+v", got, want)
		}
		a.awaitLog("the listener has a bug")
	})
}

func TestRestoreThatIsCutShortIsCanceled(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.countOnce(t.TempDir(), keys, 1)
		e.beginTransaction("stray", record(changelog, "\x01key0", "open"))
		var restores events[streams.RestoreEvent]
		a := e.start(count(), streams.OnRestore(restores.add))
		restores.await(e, func(r streams.RestoreEvent) bool { return r.Stage == streams.RestoreProgressed })
		a.stop()
		restores.await(e, func(r streams.RestoreEvent) bool { return r.Stage == streams.RestoreCanceled && r.Offset < r.End })
	})
}

func TestLagGrowsWhileTheBuffersAreFull(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		a := e.start(copyThrough)
		a.Pause()
		a.awaitPhase(streams.Paused)
		producer := e.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for n := range int64(3) {
			e.Must(producer.ProduceSync(t.Context(), record("in", "k", strings.Repeat("x", 500<<10))).FirstErr())
			wait.NoError(e, func() error {
				s := a.Status()
				return expect(len(s.Tasks) == 1 && s.Tasks[0].Lag == n+1, "the status is %+v, want a lag of %d", s, n+1)
			})
		}
		a.Resume()
		e.output("out").awaitValues(3)
	})
}
