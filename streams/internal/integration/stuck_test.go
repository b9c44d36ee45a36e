package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

var stuckSoon = streams.StuckAfter(300 * time.Millisecond)

// trap blocks the calls for the value "stuck", whatever their context says, until it is opened.
type trap struct {
	gate    chan struct{}
	open    func()
	entered atomic.Int32
}

func (e *env) newTrap() *trap {
	t := &trap{gate: make(chan struct{})}
	t.open = sync.OnceFunc(func() { close(t.gate) })
	e.Cleanup(t.open)
	return t
}

func (t *trap) pass(value string) {
	if value == "stuck" {
		t.entered.Add(1)
		<-t.gate
	}
}

// copyThroughTrap writes each value to out, and then passes the trap in the node "trap".
func copyThroughTrap(t *trap) func(*streams.Builder) {
	return func(b *streams.Builder) {
		streams.ProcessValues(streams.From(b, in), "trap", func(c *streams.Context[string, string]) streams.Processor[string, string] {
			return func(r streams.Record[string, string]) error {
				c.Forward(r)
				t.pass(r.Value)
				c.Emit(r.Key, "after "+r.Value)
				return nil
			}
		}).To(out)
	}
}

func (e *env) produceTo(partition int32, values ...string) {
	e.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: "in", Partition: partition, Key: []byte(value), Value: []byte(value)})
	}
	e.Must(e.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(e.Context(), records...).FirstErr())
}

func (e *env) committed(partition int32) int64 {
	e.Helper()
	offsets, _ := e.Admin.FetchOffsets(e.Context(), "app")
	offset, _ := offsets.Lookup("in", partition)
	return max(offset.At, 0)
}

func (e *env) awaitCommitted(partition int32, want int64) {
	e.Helper()
	wait.NoError(e, func() error {
		got := e.committed(partition)
		return expect(got == want, "partition %d is committed at %d, want %d", partition, got, want)
	})
}

// awaitStuck waits until the task of a partition is stuck in the trap.
func (i *instance) awaitStuck(partition int32) (stuck *streams.Stuck) {
	i.env.Helper()
	wait.NoError(i.env, func() error {
		s := i.Status()
		for _, t := range s.Tasks {
			if stuck = t.Stuck; t.Partition == partition && stuck != nil && strings.Contains(stuck.Stack, "(*trap).pass") {
				return nil
			}
		}
		return fmt.Errorf("the status is %+v, want partition %d in the trap", s, partition)
	})
	return stuck
}

func (i *instance) awaitWait(what, cause string) {
	i.env.Helper()
	wait.NoError(i.env, func() error {
		waiting := i.Status().Waiting
		found := slices.ContainsFunc(waiting, func(w streams.Wait) bool { return strings.Contains(w.What, what) && strings.Contains(w.Cause, cause) })
		return expect(found, "the instance waits for %+v, want %q because of %q", waiting, what, cause)
	})
}

func (i *instance) awaitNoWait() {
	i.env.Helper()
	wait.NoError(i.env, func() error {
		waiting := i.Status().Waiting
		return expect(len(waiting) == 0, "the instance waits for %+v", waiting)
	})
}

func TestStuckTasksAreNamedAndTheOthersCommit(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		// More tasks are stuck than a small machine has workers.
		const stuckTasks = 4
		e := newEnv(t, stuckTasks+1)
		trap := e.newTrap()
		a := e.start(copyThroughTrap(trap), stuckSoon, streams.SessionTimeout(time.Minute))
		for partition := range int32(stuckTasks) {
			e.produceTo(partition, "fine", "stuck")
		}
		for partition := range int32(stuckTasks) {
			wait.NoError(e, func() error {
				got := a.awaitStuck(partition)
				return expect(got.Node == "trap" && got.Topic == "in" && got.Offset == 1, "the report is %+v, want offset 1 in the node trap", got)
			})
		}
		a.awaitLog("node=trap topic=in offset=1")
		if got := fmt.Sprint(a.Status()); !strings.Contains(got, `in node "trap" on topic "in", offset 1`) {
			t.Errorf("the status prints as %s", got)
		}
		if got := a.metric("task_stuck_seconds"); got < stuckTasks {
			t.Errorf("task_stuck_seconds is %v", got)
		}
		e.produceTo(stuckTasks, "other")
		e.awaitCommitted(stuckTasks, 1)
		if got := e.committed(0); got > 1 {
			t.Errorf("the stuck task is committed at %d", got)
		}

		// The calls were slow, and need not be repeated.
		trap.open()
		a.awaitTasks(stuckTasks+1, 0)
		e.awaitCommitted(0, 2)
		if got := trap.entered.Load(); got != stuckTasks {
			t.Errorf("%d calls, want %d", got, stuckTasks)
		}
	})
}

func TestStuckTaskCommitsNothingUnderExactlyOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		trap := e.newTrap()
		e.produceTo(0, "stuck")
		a := e.start(copyThroughTrap(trap), stuckSoon, streams.ExactlyOnce(), streams.SessionTimeout(time.Minute),
			streams.ClientOptions(kgo.TransactionTimeout(3*time.Second)))
		a.awaitStuck(0)
		// The transaction has a record of the stuck task, so this one is committed after a rollback.
		e.produceTo(1, "other")
		copies := e.output("out")
		if got := copies.awaitValues(2); !slices.Equal(got, []string{"other", "after other"}) {
			t.Fatalf("the output is %q", got)
		}
		// On a busy machine the task may count as slow before it sends, and then needs no rollback.
		if a.metric("recoveries_total") > 0 {
			a.awaitLog("the transaction timed out after 3s")
		}
		a.awaitStuck(0)

		// The call that was given up returns too, and must send nothing.
		trap.open()
		e.awaitCommitted(0, 1)
		e.produceTo(1, "last")
		if got := copies.awaitValues(6)[2:]; !slices.Equal(got, []string{"stuck", "after stuck", "last", "after last"}) {
			t.Errorf("the rest of the output is %q", got)
		}
		a.awaitNoWait()
	})
}

func TestRunReturnsAlthoughAFunctionIsStuck(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 1)
		trap := e.newTrap()
		a := e.start(func(b *streams.Builder) {
			// A table emits during the flush.
			counts := streams.From(b, in).Count("counts").Stream().Peek(func(key string, _ int64) { trap.pass(key) })
			streams.MapValues(counts, func(n int64) string { return fmt.Sprint(n) }).To(out)
		}, guarantee, stuckSoon)
		e.produceTo(0, "stuck")
		a.awaitStuck(0)
		a.stop()
		a.awaitLog("gave up a stuck task")

		b := e.startIn(a.dir, count(), guarantee)
		trap.open()
		b.awaitTasks(1, 0)
		e.produceTo(0, "stuck")
		if got := e.output("out").awaitValues(2); !slices.Equal(got, []string{"1", "2"}) {
			t.Errorf("the counts are %q", got)
		}
	})
}

func TestStuckTaskMovesToAnotherInstance(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		trap, harmless := e.newTrap(), e.newTrap()
		harmless.open()
		a := e.start(copyThroughTrap(trap), stuckSoon, streams.SessionTimeout(time.Minute))
		for partition := range int32(2) {
			e.produceTo(partition, "stuck")
			a.awaitStuck(partition)
		}
		moved := e.start(copyThroughTrap(harmless)).awaitTasks(1, 0)[0]
		e.awaitCommitted(moved, 1)

		// The producer of the task that was given up is still in use.
		trap.open()
		e.awaitCommitted(1-moved, 1)
		e.produceTo(1-moved, "last")
		copies := e.output("out")
		copies.until(func() error { return expect(copies.latest["last"] != "", "the last record is missing") })
		got := slices.DeleteFunc(copies.awaitValues(0), func(value string) bool { return value != "after stuck" })
		if len(got) != 2 {
			t.Errorf("the stuck records were finished %d times, want 2", len(got))
		}
	})
}

func TestStuckConcurrentCallIsNamed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		trap := e.newTrap()
		e.produceTo(0, "fine", "stuck", "later")
		a := e.start(func(b *streams.Builder) {
			streams.MapConcurrent(streams.From(b, in), "call", 4, func(_ context.Context, _, value string) (string, error) {
				trap.pass(value)
				return value, nil
			}).To(out)
		}, stuckSoon)
		wait.NoError(e, func() error {
			got := a.awaitStuck(0)
			return expect(got.Node == "call" && got.Offset == 1, "the report is %+v, want offset 1 in the node call", got)
		})
	})
}

func TestHotKeyDoesNotOutlastTheTransaction(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.produceTo(0, slices.Repeat([]string{"hot"}, 1000)...)
		var calls atomic.Int64
		e.start(func(b *streams.Builder) {
			streams.MapConcurrent(streams.From(b, in), "call", 200, func(_ context.Context, _, value string) (string, error) {
				calls.Add(1)
				time.Sleep(100 * time.Millisecond) // the work
				return value, nil
			}).To(out)
		}, streams.ExactlyOnce())
		wait.NoError(e, func() error { return expect(e.committed(0) > 0, "nothing is committed after %d calls", calls.Load()) })
	})
}

func TestStuckGlobalTableIsNamed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 1))
		trap := e.newTrap()
		e.Produce(record("prices", "k", "stuck"))
		a := e.start(func(b *streams.Builder) {
			streams.GlobalTableFrom(b, prices.WithTime(func(value string) time.Time {
				trap.pass(value)
				return time.Now()
			}), "prices")
			copyThrough(b)
		}, stuckSoon)
		a.awaitWait(`update global table "prices"`, "(*trap).pass")
		a.stop()
	})
}

func TestTaskThatIsStuckWhileItOpensHoldsUpNoCommit(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		trap := e.newTrap()
		opened := 0
		a := e.start(func(b *streams.Builder) {
			streams.ProcessValues(streams.From(b, in), "open", func(*streams.Context[string, string]) streams.Processor[string, string] {
				if opened++; opened == 2 {
					trap.pass("stuck")
				}
				return func(streams.Record[string, string]) error { return nil }
			}).To(out)
		}, stuckSoon, streams.SessionTimeout(time.Minute))
		a.awaitWait("open task in/", "(*trap).pass")
		e.produceTo(0, "x")
		e.produceTo(1, "x")
		wait.NoError(e, func() error { return expect(e.committed(0)+e.committed(1) == 1, "the open task has not committed") })
		trap.open()
		a.awaitTasks(2, 0)
	})
}

func TestTransactionTimeoutIsNamed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Config("transaction.abort.timed.out.transaction.cleanup.interval.ms", "100"))
		a := e.start(copyThrough, streams.ExactlyOnce(), streams.SessionTimeout(time.Minute), streams.ClientOptions(kgo.TransactionTimeout(time.Second)))
		a.awaitTasks(1, 0)
		a.network.onRequest(func(key kmsg.Key) {
			for key == kmsg.TxnOffsetCommit && t.Context().Err() == nil && e.transactionIsOpen() {
				time.Sleep(10 * time.Millisecond)
			}
		})
		e.produceKeys(1)
		a.awaitWait("commit after a rollback", "the transaction timed out after 1s")
		a.awaitLog("kgo.TransactionTimeout")
	})
}

func (e *env) transactionIsOpen() bool {
	listed, _ := e.Admin.ListTransactions(e.Context(), nil, []string{"Ongoing"})
	return slices.ContainsFunc(listed.Sorted(), func(t kadm.ListedTransaction) bool { return strings.HasPrefix(t.TxnID, "app-") })
}

// flakySerde fails like that of a schema registry that is down.
type flakySerde struct {
	streams.Serde[string]
	down *atomic.Bool
}

type registryDown struct{ error }

func (registryDown) SerdeFailure() (temporary bool) { return true }

func (s flakySerde) Decode(data []byte) (string, error) {
	if s.down.Load() {
		return "", registryDown{errors.New("the registry is down")}
	}
	return s.Serde.Decode(data)
}

func TestStatusSaysWhatWaits(t *testing.T) {
	t.Parallel()
	t.Run("brokers", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			e := newEnv(t, 1)
			a := e.start(copyThrough)
			a.awaitTasks(1, 0)
			e.Must(e.Stop())
			b := e.start(copyThrough)
			a.awaitWait(`read topic "in", partition 0`, "")
			b.awaitWait("reach a broker", "dial")
			b.stop()
			e.Must(e.Restart(t.Context()))
			a.awaitNoWait()
		})
	})
	t.Run("open transaction", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			e := newEnv(t, 1)
			upstream := e.beginTransaction("upstream", record("in", "k", "x"))
			a := e.start(copyThrough)
			a.awaitWait(`read topic "in", partition 0`, "a transaction is open at offset 0")
			if a.metric("waits") == 0 {
				t.Error("the metric has no waits")
			}
			e.Must(upstream.EndTransaction(t.Context(), kgo.TryCommit))
			a.awaitNoWait()
		})
	})
	t.Run("registry", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			e := newEnv(t, 1)
			serde := flakySerde{Serde: streams.String, down: new(atomic.Bool)}
			serde.down.Store(true)
			e.produceKeys(1)
			a := e.start(func(b *streams.Builder) {
				streams.From(b, streams.NewTopic[string, string]("in", streams.String, serde)).To(out)
			})
			a.awaitWait("use the serde", "the registry is down")
			serde.down.Store(false)
			a.awaitNoWait()
		})
	})
	t.Run("another topology", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			e := newEnv(t, 1)
			old := e.start(count())
			old.awaitTasks(1, 0)
			e.start(copyThrough)
			old.awaitWait("get tasks", "other topics or stores")
		})
	})
}
