package integration

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

var stock = streams.NewTopic("stock", streams.String, streams.Decimal)

type stockView struct {
	*streams.TableView[string, int64]
	env     *env
	log     logBuffer
	network network
	stop    func()
}

func (e *env) viewStock(opts ...streams.Option) *stockView {
	e.Helper()
	v := &stockView{env: e}
	var err error
	opts = append(opts, streams.Brokers(e.Addrs()...), v.log.option(), streams.ClientOptions(kgo.Dialer(v.network.dial)))
	v.TableView, err = streams.NewTableView(stock, opts...)
	e.Must(err)
	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() { _ = v.Run(ctx) }) // CatchUp returns the error.
	v.stop = func() {
		cancel()
		run.Wait()
	}
	e.Cleanup(v.stop)
	return v
}

func (v *stockView) catchUp() error {
	ctx, cancel := context.WithTimeout(v.env.Context(), patience)
	defer cancel()
	return v.CatchUp(ctx)
}

// want checks the whole table right after one CatchUp.
func (v *stockView) want(want map[string]int64) {
	v.env.Helper()
	v.env.Must(v.catchUp())
	got := map[string]int64{}
	for pair, err := range v.All() {
		v.env.Must(err)
		got[pair.Key] = pair.Value
	}
	if !maps.Equal(got, want) {
		v.env.Fatalf("the view has %v, want %v; it logged:\n%s", got, want, v.log.String())
	}
}

func TestTableViewHasCommittedRecordsAndLeavesNoTrace(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("stock", 3, "cleanup.policy=compact"))
		e.Produce(record("stock", "a", "1"), record("stock", "b", "2"))
		v := e.viewStock()
		v.want(map[string]int64{"a": 1, "b": 2})
		e.Must(e.beginTransaction("aborts", record("stock", "a", "9")).EndTransaction(t.Context(), kgo.TryAbort))
		e.Must(e.beginTransaction("commits", record("stock", "c", "3"), &kgo.Record{Topic: "stock", Key: []byte("b")}).EndTransaction(t.Context(), kgo.TryCommit))
		v.want(map[string]int64{"a": 1, "c": 3})

		e.Produce(record("stock", "bad", "text"))
		e.Must(v.catchUp())
		if _, found, err := v.Get("bad"); found || err == nil {
			t.Errorf("a value that does not decode gives %v and %v", found, err)
		}
		if n, found, err := v.Get("a"); n != 1 || !found || err != nil {
			t.Errorf("beside it, a has %d, %v, %v", n, found, err)
		}
		groups, err := e.Admin.ListGroups(t.Context())
		e.Must(err)
		topics, err := e.Admin.ListTopics(t.Context())
		if e.Must(err); len(groups) != 0 || len(topics) != 3 {
			t.Errorf("the cluster has the groups %v and the topics %v", groups.Groups(), topics.Names())
		}
		v.stop()
		if _, _, err := v.Get("a"); !errors.Is(err, streams.ErrUnavailable) || !errors.Is(v.catchUp(), streams.ErrUnavailable) {
			t.Errorf("after Run, Get returns %v and CatchUp %v", err, v.catchUp())
		}
	})
}

func TestTableViewNoticesARecreatedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("stock", 1, "cleanup.policy=compact"))
		dir := streams.StateDir(t.TempDir())
		e.Produce(record("stock", "a", "1"), record("stock", "b", "2"))
		running, stopped := e.viewStock(), e.viewStock(dir)
		running.want(map[string]int64{"a": 1, "b": 2})
		stopped.want(map[string]int64{"a": 1, "b": 2})
		stopped.stop()

		// Without a network, the running view does not see the moment in which there is no topic.
		running.network.cut()
		e.recreateCompacted("stock", 1)
		e.Must(e.NewClient().ProduceSync(t.Context(), record("stock", "c", "3")).FirstErr())
		running.network.connect()
		running.want(map[string]int64{"c": 3})
		e.viewStock(dir).want(map[string]int64{"c": 3})
	})
}

func TestTableViewIsRebuiltIfItMayHaveMissedTombstones(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("stock", 1, "cleanup.policy=compact", "delete.retention.ms=1"))
		dir := streams.StateDir(t.TempDir())
		e.Produce(record("stock", "a", "1"))
		cutOff, stopped := e.viewStock(), e.viewStock(dir)
		cutOff.want(map[string]int64{"a": 1})
		stopped.want(map[string]int64{"a": 1})
		stopped.stop()
		cutOff.network.cut()
		time.Sleep(2 * time.Millisecond) // longer than the topic keeps tombstones
		e.Produce(record("stock", "b", "2"))
		restarted := e.viewStock(dir)
		restarted.want(map[string]int64{"a": 1, "b": 2})
		cutOff.network.connect()
		cutOff.want(map[string]int64{"a": 1, "b": 2})
		for name, v := range map[string]*stockView{"restarted": restarted, "cut off": cutOff} {
			if !strings.Contains(v.log.String(), "may have dropped deletions") {
				t.Errorf("the view that was %s was not rebuilt; it logged:\n%s", name, v.log.String())
			}
		}
	})
}

func TestTableViewRejectsTopicsThatItCannotFollow(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		if err := e.viewStock().catchUp(); err == nil || !strings.Contains(err.Error(), "does not exist") {
			t.Errorf("without the topic, got %v", err)
		}
		e.CreateTopic("stock", 1)
		if err := e.viewStock().catchUp(); err == nil || !strings.Contains(err.Error(), "is not compacted") {
			t.Errorf("with cleanup.policy=delete, got %v", err)
		}
	})
}

func TestTableViewNeedsOnlyRead(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Topic("stock", 1, "cleanup.policy=compact"), embedded.User("reader", "secret"),
			embedded.Allow("reader", "topic:stock", "Read"))
		e := &env{T: t, Cluster: cluster}
		e.viewStock(streams.ClientOptions(cluster.ClientOptions("reader")...)).want(nil)
	})
}
