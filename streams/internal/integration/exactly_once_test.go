package integration

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/produce"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const changelog = "app-counts-changelog"

// noTimeout keeps the brokers from ending a transaction within a test.
var noTimeout = streams.ClientOptions(kgo.TransactionTimeout(10 * time.Minute))

// beginTransaction returns a producer with records in an open transaction.
func (e *env) beginTransaction(id string, records ...*kgo.Record) *kgo.Client {
	e.Helper()
	client := e.NewClient(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	e.Must(client.BeginTransaction())
	e.Must(client.ProduceSync(e.Context(), records...).FirstErr())
	return client
}

// wantEachOnce checks that all records that were produced have been counted, and none twice.
func (e *env) wantEachOnce(i *instance, tasks, rounds int) {
	e.Helper()
	counts := e.output("out")
	counts.awaitCounts(keys, rounds)
	i.awaitTasks(tasks, 0)
	// A count that is too high shows in the next round at the latest.
	e.produceKeys(keys)
	e.Produce(record("in", "last", "x"))
	counts.until(func() error { return expect(counts.latest["last"] != "", "the last record is not counted") })
	counts.awaitCounts(keys, rounds+1)
}

func TestAbortedTransactionIsRolledBack(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		a := e.start(count(), streams.ExactlyOnce())
		e.produceKeys(keys)
		e.output("out").awaitCounts(keys, 1)
		a.awaitTasks(1, 0)

		frozen, thaw := a.freezeAt(kmsg.EndTxn)
		e.produceKeys(keys)
		e.await(frozen, "the commit")
		fenced, err := produce.FenceOpen(t.Context(), e.Client, func(string) bool { return true })
		if err != nil || len(fenced) != 1 {
			t.Fatalf("fenced %v with error %v, want one producer", fenced, err)
		}
		thaw()
		e.wantEachOnce(a, 1, 2)
		a.wantMetric("recoveries_total", 1)
		a.wantMetric("restored_records_total", 0)
	})
}

// onResponse is a client hook that calls fn after each response to a request with the key.
type onResponse struct {
	key kmsg.Key
	fn  func()
}

func (h onResponse) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) == h.key {
		h.fn()
	}
}

// The successor is at-least-once, so it does not fence the producer: only the group's generation
// stands in the zombie's way.
func TestZombieCannotCommit(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		answered := make(chan struct{})
		hook := onResponse{kmsg.TxnOffsetCommit, sync.OnceFunc(func() { close(answered) })}
		zombie := e.start(count(), streams.ExactlyOnce(), shortSession, noTimeout, streams.ClientOptions(kgo.WithHooks(hook)))
		zombie.awaitTasks(1, 0)
		frozen, thaw := zombie.freezeAt(kmsg.TxnOffsetCommit)
		// The zombie must not learn from a heartbeat that it has lost its task.
		deaf, hear := context.WithCancel(t.Context())
		defer hear()
		zombie.network.onRequest(func(key kmsg.Key) {
			select {
			case <-frozen:
				if key == kmsg.Heartbeat {
					<-deaf.Done()
				}
			default:
			}
		})
		e.produceKeys(keys)
		e.await(frozen, "the commit")

		successor := e.start(count())
		successor.awaitWait("read the journal and the ends of the changelogs", "")
		thaw()
		e.await(answered, "the response to the commit")
		// Had the coordinator accepted the offsets, they would be pending or committed now.
		input := cluster.Partition{Topic: "in"}
		client := e.NewClient(cluster.Options("test", nil)...)
		if got, err := cluster.StableOffsets(t.Context(), client, "app", []cluster.Partition{input}); got[input].Offset != -1 {
			t.Fatalf("the zombie's offsets were accepted: %v, %v", got, err)
		}
		hear()
		zombie.awaitLog("rolling back")
		e.wantEachOnce(successor, 1, 1)
	})
}

func TestSuccessorWaitsForACommitUnderWay(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		a := e.start(count(), streams.ExactlyOnce(), shortSession, noTimeout)
		a.awaitTasks(1, 0)
		frozen, _ := a.freezeAt(kmsg.EndTxn)
		e.produceKeys(keys)
		e.await(frozen, "the commit")

		// It is at-least-once, so that it does not abort the transaction.
		successor := e.start(count())
		var asked atomic.Int32
		successor.network.onRequest(func(key kmsg.Key) {
			if key == kmsg.OffsetFetch {
				asked.Add(1)
			}
		})
		wait.NoError(e, func() error {
			s := successor.Status()
			return expect(s.Phase == streams.Restoring && (asked.Load() > 1 || s.Tasks[0].Lag >= 0), "the status is %+v", s)
		})
		// The frozen instance's EndTxn arrives.
		described, err := e.Admin.DescribeTransactions(t.Context())
		e.Must(err)
		all := described.Sorted()
		txn := all[slices.IndexFunc(all, func(d kadm.DescribedTransaction) bool { return d.State == "Ongoing" })]
		end := kmsg.EndTxnRequest{TransactionalID: txn.TxnID, ProducerID: txn.ProducerID, ProducerEpoch: txn.ProducerEpoch, Commit: true}
		if resp, err := end.RequestWith(t.Context(), e.Client); err != nil || resp.ErrorCode != 0 {
			t.Fatalf("EndTxn returned %+v, %v", resp, err)
		}
		e.wantEachOnce(successor, 1, 1)
	})
}

func TestRestoreReadsPastAnOpenTransaction(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		counts := e.output("out")
		a := e.start(count(), streams.ExactlyOnce())
		e.produceKeys(keys)
		counts.awaitCounts(keys, 1)
		stray := e.beginTransaction("stray", record(changelog, "\x01key0", "not a count"))
		e.produceKeys(keys)
		counts.awaitCounts(keys, 2)
		a.stop()

		b := e.start(count(), streams.ExactlyOnce())
		wait.NoError(e, func() error {
			s := b.Status()
			return expect(b.metric("restored_records_total") >= keys && s.Tasks[0].Lag == 0, "the status is %+v", s)
		})
		if s := b.Status(); s.Phase != streams.Restoring {
			t.Fatalf("the status is %+v, want the task to wait for the second round of counts", s)
		}
		e.Must(stray.EndTransaction(t.Context(), kgo.TryAbort))
		e.wantEachOnce(b, 1, 2)
	})
}

func TestLeaderAbortsTheTransactionOfAVanishedInstance(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		a := e.start(count(), streams.ExactlyOnce(), shortSession, noTimeout)
		a.awaitTasks(1, 0)
		frozen, _ := a.freezeAt(kmsg.EndTxn)
		e.produceKeys(keys)
		e.await(frozen, "the commit")
		// This one belongs to the application "app-two".
		bystander := e.beginTransaction("app-two-aaaaaaaaaaaaaaaaaaaaaaaaaa", record("in", "bystander", "x"))

		b := e.start(count(), streams.ExactlyOnce())
		e.output("out").awaitCounts(keys, 1)
		b.awaitLog("aborted the transaction")
		e.Must(bystander.EndTransaction(t.Context(), kgo.TryCommit))
		e.wantEachOnce(b, 1, 1)
	})
}

func TestRestartReplacesItsPredecessor(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		opts := []streams.Option{streams.ExactlyOnce(), streams.SessionTimeout(10 * time.Minute), noTimeout}
		a := e.start(count(), opts...)
		a.awaitTasks(1, 0)
		frozen, thaw := a.freezeAt(kmsg.EndTxn)
		e.produceKeys(keys)
		e.await(frozen, "the commit")

		// The frozen instance still has its lock, so the restart gets a copy of the identity.
		const identity = "moldau-state/format.json"
		dir := t.TempDir()
		data, err := os.ReadFile(filepath.Join(a.dir, identity))
		e.Must(err)
		e.Must(os.Mkdir(filepath.Dir(filepath.Join(dir, identity)), 0o700))
		e.Must(os.WriteFile(filepath.Join(dir, identity), data, 0o600))
		b := e.startIn(dir, count(), opts...)
		e.wantEachOnce(b, 1, 1)

		thaw()
		select {
		case <-a.done:
			a.awaitError("copy of this state directory")
		case <-b.done:
			b.awaitError("copy of this state directory")
		case <-time.After(patience):
			t.Error("two instances with one identity keep running")
		}
	})
}

func TestBrokerFailures(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 3, embedded.Nodes(3))
		a := e.start(func(b *streams.Builder) {
			counts := streams.From(b, in).Repartition("spread", 2).Count("counts").Stream()
			streams.MapValues(counts, func(n int64) string { return fmt.Sprint(n) }).To(out)
		}, streams.ExactlyOnce())
		a.awaitTasks(5, 0)
		for _, nodes := range [][]int{{1}, {2}, {1, 2, 3}} {
			// The nodes crash while the instance is about to end a transaction.
			frozen, thaw := a.freezeAt(kmsg.EndTxn)
			e.produceKeys(keys)
			e.await(frozen, "the commit")
			e.Must(e.Crash(nodes...))
			thaw()
			e.Must(e.Restart(t.Context(), nodes...))
		}
		e.output("out").awaitCounts(keys, 3)
		a.awaitTasks(5, 0)
		e.produceKeys(keys)
		e.output("out").awaitCounts(keys, 4)
	})
}

func TestTransactionsBeforeKIP890(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.produceKeys(keys)
		a := e.start(count(), streams.ExactlyOnce(), streams.ClientOptions(kgo.MaxVersions(kversion.V3_5_0())))
		e.wantEachOnce(a, 1, 1)
		a.wantMetric("recoveries_total", 0)
	})
}

func TestLagReachesZeroAndIdleCommitsNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.Must(e.beginTransaction("upstream", record("in", "k", "committed")).EndTransaction(t.Context(), kgo.TryCommit))
		var ticks atomic.Int32
		a := e.start(func(b *streams.Builder) {
			streams.ProcessValues(streams.From(b, in), "copy", func(c *streams.Context[string, string]) streams.Processor[string, string] {
				c.Every(time.Millisecond, streams.WallClock, func(time.Time) error { ticks.Add(1); return nil })
				return func(r streams.Record[string, string]) error { c.Forward(r); return nil }
			}).To(out)
		}, streams.ExactlyOnce())
		copies := e.output("out")
		copies.awaitValues(1)
		e.Must(e.beginTransaction("upstream", record("in", "k", "aborted")).EndTransaction(t.Context(), kgo.TryAbort))
		wait.NoError(e, func() error {
			offsets, err := e.Admin.FetchOffsets(t.Context(), "app")
			committed, _ := offsets.Lookup("in", 0)
			return expect(committed.At == 4, "the committed offset is %d (%v), want 4: two records and two markers", committed.At, err)
		})
		a.awaitTasks(1, 0)

		commits, idleFrom := a.metric("commit_duration_seconds"), ticks.Load()
		wait.NoError(e, func() error { return expect(ticks.Load() > idleFrom+4, "the punctuator does not run") })
		a.wantMetric("commit_duration_seconds", commits)
		if got := copies.awaitValues(1); !slices.Equal(got, []string{"committed"}) {
			t.Errorf("the output is %q", got)
		}
	})
}
