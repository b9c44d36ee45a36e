package integration

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const keys = 40

// shortSession lets tests wait for the end of a session.
var shortSession = streams.SessionTimeout(2 * time.Second)

// eachGuarantee runs test twice, each time in virtual time.
func eachGuarantee(t *testing.T, test func(t *testing.T, guarantee streams.Option)) {
	t.Parallel()
	t.Run("at-least-once", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) { test(t, streams.Standbys(0)) })
	})
	t.Run("exactly-once", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) { test(t, streams.ExactlyOnce()) })
	})
}

func TestScaleOutAndIn(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 6)
		counts := e.output("out")
		a := e.start(count(), guarantee)
		e.produceKeys(keys)
		counts.awaitCounts(keys, 1)

		b := e.start(count(), guarantee)
		e.produceKeys(keys)
		ofA, ofB := a.awaitTasks(3, 0), b.awaitTasks(3, 0)
		c := e.start(count(), guarantee)
		e.produceKeys(keys)
		c.awaitTasks(2, 0)
		for before, after := range map[*[]int32][]int32{&ofA: a.awaitTasks(2, 0), &ofB: b.awaitTasks(2, 0)} {
			if !slices.Contains(*before, after[0]) || !slices.Contains(*before, after[1]) {
				t.Errorf("an instance went from the tasks %v to %v, want it only to give up one", *before, after)
			}
		}

		b.stop()
		c.stop()
		e.produceKeys(keys)
		a.awaitTasks(6, 0)
		counts.awaitCounts(keys, 4)
		a.wantMetric("recoveries_total", 0)
		if n := a.Stats().Processed + b.Stats().Processed + c.Stats().Processed; n != 4*keys {
			t.Errorf("the instances processed %d records, want each of the %d once", n, 4*keys)
		}
	})
}

func TestStandbyTakesOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		counts := e.output("out")
		opts := []streams.Option{streams.ExactlyOnce(), streams.Standbys(1), shortSession}
		a, b := e.start(count(), opts...), e.start(count(), opts...)
		a.awaitTasks(1, 1)
		b.awaitTasks(1, 1)
		e.produceKeys(keys)
		counts.awaitCounts(keys, 1)
		wait.NoError(e, func() error {
			n := a.metric("restored_records_total") + b.metric("restored_records_total")
			return expect(n >= keys, "the standbys have %v records, want %d", n, keys)
		})
		b.awaitTasks(1, 1)
		restored := b.metric("restored_records_total")

		a.network.cut()
		b.awaitTasks(2, 0)
		b.wantMetric("restored_records_total", restored)
		e.produceKeys(keys)
		counts.awaitCounts(keys, 2)
	})
}

func TestQueriesFindTheOwner(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 4)
		instances := map[string]*instance{"a:1": e.start(count(), streams.Advertise("a:1")), "b:1": e.start(count(), streams.Advertise("b:1"))}
		e.produceKeys(keys)
		e.output("out").awaitCounts(keys, 1)
		queries := map[string]*streams.TableQuery[string, int64]{}
		for address, i := range instances {
			i.awaitTasks(2, 0)
			q, err := streams.QueryTable[string, int64](i.State(), "counts")
			e.Must(err)
			queries[address] = q
		}
		for k := range keys {
			key := fmt.Sprint("key", k)
			for address, q := range queries {
				wait.NoError(e, func() error {
					owner, err := q.Owner(key)
					if err != nil {
						return err
					}
					n, _, err := q.Get(key)
					return expect(owner == address && n == 1 || instances[owner] != nil && owner != address && errors.Is(err, streams.ErrNotLocal),
						"%s says that %q has %s, and gets %d, %v", address, owner, key, n, err)
				})
			}
		}
		instances["a:1"].stop()
		if _, _, err := queries["a:1"].Get("key0"); !errors.Is(err, streams.ErrUnavailable) {
			t.Errorf("a query of a stopped instance returned %v, want ErrUnavailable", err)
		}
	})
}

func TestOneTopologyRunsAtATime(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2, embedded.Topic("extra", 2))
		// The new topology names its sub-topology "extra", and reads in as the old one does.
		extended := func(b *streams.Builder) {
			extra := streams.From(b, streams.NewTopic("extra", streams.String, streams.String))
			streams.From(b, in).Merge(extra).To(out)
		}
		old1, old2 := e.start(copyThrough), e.start(copyThrough)
		old1.awaitTasks(1, 0)
		old2.awaitTasks(1, 0)
		updated := e.start(extended)
		updated.awaitLog("this instance gets no tasks")
		e.produceKeys(keys)
		copies := e.output("out")
		copies.awaitValues(keys)

		old1.stop()
		updated.awaitTasks(2, 0)
		old2.awaitLog("this instance gets no tasks")
		e.produceKeys(keys)
		copies.awaitValues(2 * keys)
		if before, after := old1.Stats().Processed+old2.Stats().Processed, updated.Stats().Processed; before != keys || after != keys {
			t.Errorf("the old topology processed %d records and the new one %d, want %d each", before, after, keys)
		}
	})
}

func TestAddedPartitions(t *testing.T) {
	t.Parallel()
	grow := func(e *env) {
		created, err := e.Admin.CreatePartitions(e.Context(), 1, "in")
		e.Must(errors.Join(err, created.Error()))
	}
	t.Run("stateless", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			e := newEnv(t, 1)
			a := e.start(copyThrough)
			a.awaitTasks(1, 0)
			grow(e)
			a.awaitTasks(2, 0)
		})
	})
	t.Run("stateful", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			e := newEnv(t, 1)
			a := e.start(count())
			a.awaitTasks(1, 0)
			grow(e)
			a.awaitError("counts", "partitions")
		})
	})
}
