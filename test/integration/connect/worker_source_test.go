package connect_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// inBothModes runs a test with and without transactions.
func inBothModes(t *testing.T, test func(t *testing.T, c *bench, start func() *benchNode)) {
	t.Parallel()
	for _, mode := range []string{"disabled", "enabled"} {
		t.Run(mode, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				c := newBench(t)
				c.mode = mode
				test(t, c, func() *benchNode { return c.start("exactly.once.source.support", mode) })
			})
		})
	}
}

func TestSourceResumesOnAnotherWorker(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *bench, start func() *benchNode) {
		c.limit = 25
		first := start()
		first.do(201, "PUT", "/connectors/n/config", source("topic.creation.default.partitions", "1", "topic.creation.default.retention.ms", "86400000"))
		c.checkOnce(1, 25)
		first.awaitBody("/connectors/n/topics", `{"n":{"topics":["numbers"]}}`)
		if err := first.Stop(); err != nil {
			t.Fatal(err)
		}
		c.with(func() {
			if c.limit = 40; len(c.receipts) != 3 || c.receipts[0].Err != nil || c.receipts[0].Offsets[9] != 9 {
				t.Errorf("the receipts are %v", c.receipts)
			}
		})
		second := start()
		c.checkOnce(1, 40)
		second.awaitBody("/connectors/n/offsets", `{"offsets":[{"partition":{"p":0},"offset":{"next":40}}]}`)
		second.awaitBody("/metrics", `moldau_connect_records_written_total{connector="n",task="0"} 15`)
		configs, _ := c.Admin.DescribeTopicConfigs(t.Context(), "numbers")
		if !slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "86400000" }) {
			t.Error("the topic was not created with its configs")
		}
	})
}

func TestSourceOffsetsCanBeChangedWhenStopped(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *bench, start func() *benchNode) {
		c.limit = 3
		n, rewind := start(), `{"offsets":[{"partition":{"p":0},"offset":{"next":2}}]}`
		n.do(201, "PUT", "/connectors/n/config", source("offsets.storage.topic", "own-offsets"))
		c.consume("numbers", atLeast(3))
		n.do(400, "PATCH", "/connectors/n/offsets", rewind)
		n.do(204, "PUT", "/connectors/n/stop", nil)
		n.do(400, "PATCH", "/connectors/n/offsets", `{"offsets":[{"partition":{"p":0},"ofset":{"next":2}}]}`)
		n.do(200, "PATCH", "/connectors/n/offsets", rewind)
		n.do(202, "PUT", "/connectors/n/resume", nil)
		c.consume("numbers", atLeast(4))
		n.do(204, "PUT", "/connectors/n/stop", nil)
		n.do(200, "DELETE", "/connectors/n/offsets", nil)
		n.do(202, "PUT", "/connectors/n/resume", nil)
		if got := fmt.Sprint(values(c.consume("numbers", atLeast(7)))); got != "[0:0 0:1 0:2 0:2 0:0 0:1 0:2]" {
			t.Errorf("got %s", got)
		}
	})
}

// Java writes a partition's fields in the order of its hash map, and looks offsets up by those bytes.
func TestOffsetKeysOfJavaAreKept(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("offsets", 3, "cleanup.policy=compact"))
		const key = `["n", {"p":0}]`
		c.Produce(&kgo.Record{Topic: "offsets", Key: []byte(key), Value: []byte(`{"next":4}`)})
		c.limit = 5
		c.start().do(201, "PUT", "/connectors/n/config", source())
		if got := values(c.consume("numbers", atLeast(1))); got[0] != "0:4" {
			t.Errorf("got %v", got)
		}
		isNext := func(r *kgo.Record) bool { return string(r.Value) == `{"next":5}` }
		stored := c.consume("offsets", func(records []*kgo.Record) bool { return slices.ContainsFunc(records, isNext) })
		if r := stored[slices.IndexFunc(stored, isNext)]; string(r.Key) != key {
			t.Errorf("stored %s: %s", r.Key, r.Value)
		}
	})
}

func TestExactlyOnceWhileTasksMoveAndChange(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1))
		c.pollErr = func() error {
			if c.limit++; c.limit%97 == 0 {
				return errors.New("a passing fault")
			}
			return nil
		}
		owners := func(n *benchNode, tasks, workers int) {
			wait.UntilState(c.t, "the tasks to spread", func() (bool, any) {
				ids := map[string]bool{}
				all := n.awaitTasks("n", func(t rest.TaskStatus) bool { return t.Progress.Records > 0 })
				for _, task := range all {
					ids[task.WorkerID] = true
				}
				return len(all) == tasks && len(ids) == workers, all
			})
		}
		first := c.start("exactly.once.source.support", "enabled")
		first.do(201, "PUT", "/connectors/n/config", source("partitions", "6", "tasks.max", "3", "transaction.boundary", "interval", "transaction.boundary.interval.ms", "100"))
		owners(first, 3, 1)
		second := c.start("exactly.once.source.support", "enabled")
		owners(second, 3, 2)
		second.do(200, "PATCH", "/connectors/n/config", `{"tasks.max": 2}`)
		owners(second, 2, 2)
		first.Stop()
		owners(second, 2, 1)
		var limit int64
		c.with(func() { c.pollErr, limit = nil, c.limit })
		c.checkOnce(6, limit)
	})
}

// A task that a config change has removed may live on, on a worker that is cut off.
func TestEarlierTasksAreFenced(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1))
		c.limit = 1
		n := c.start("exactly.once.source.support", "enabled")
		n.do(201, "PUT", "/connectors/n/config", source("partitions", "2", "tasks.max", "2"))
		c.checkOnce(2, 1)
		n.do(202, "PUT", "/connectors/n/pause", nil)
		n.awaitTasks("n", is(store.StatePaused))

		zombie := c.NewClient(kgo.TransactionalID("workers-n-1"))
		zombie.BeginTransaction()
		if err := zombie.ProduceSync(t.Context(), &kgo.Record{Topic: "numbers", Value: []byte("1:1")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.with(func() { c.limit = 5 })
		n.do(200, "PATCH", "/connectors/n/config", `{"tasks.max": "1"}`)
		n.do(202, "PUT", "/connectors/n/resume", nil)
		n.awaitBody("/connectors/n/offsets", `"next":5`)
		if zombie.EndTransaction(t.Context(), kgo.TryCommit) == nil {
			t.Error("the earlier task could commit")
		}
		c.checkOnce(2, 5)
	})
}

func TestSourceDeadLetters(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *bench, start func() *benchNode) {
		c.limit = 5
		n := start()
		n.do(201, "PUT", "/connectors/n/config", source("padding", "2000000", "transforms", "t", "transforms.t.type", "Picky", "transforms.t.fail", "0:2", "transforms.t.drop", "0:3"))
		failed := n.awaitTasks("n", is(store.StateFailed))[0]
		if !strings.Contains(failed.Trace, "max.message.bytes") || !strings.Contains(failed.Trace, "errors.tolerance") {
			t.Errorf("the trace is %s", failed.Trace)
		}
		n.awaitTasks("n", func(t rest.TaskStatus) bool { return t.Progress.Failures > 1 })

		n.do(200, "PATCH", "/connectors/n/config", `{"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.context.headers.enable": true}`)
		if got := fmt.Sprint(values(c.consume("numbers", atLeast(2)))); got != "[0:0 0:4]" {
			t.Errorf("the topic has %s", got)
		}
		letters := c.consume("dead", atLeast(2))
		if h := headers(letters[0]); h["stage"] != "KAFKA_PRODUCE" || h["truncated.from"] != "2000003" || !strings.HasPrefix(string(letters[0].Value), "0:1 ") {
			t.Errorf("the first dead letter has %v", h)
		}
		if h := headers(letters[1]); h["stage"] != "TRANSFORMATION" || h["topic"] != "numbers" || string(letters[1].Value) != "0:2" {
			t.Errorf("the second dead letter has %v", h)
		}
		n.awaitBody("/connectors/n/offsets", `"next":5`)
		wait.UntilState(c.t, "a receipt", func() (ok bool, last any) {
			c.with(func() { last = c.receipts[len(c.receipts)-1].Offsets })
			return fmt.Sprint(last) == "[0 -1 -1 -1 1]", last
		})
	})
}

func TestPanicFailsOnlyItsTaskAndTheCauseStays(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		c.limit = 2
		n := c.start()
		n.do(201, "PUT", "/connectors/bad/config", source("topic", "other", "errors.tolerance", "all", "errors.restart.enable", "false",
			"transforms", "t", "transforms.t.type", "Picky", "transforms.t.panic", "0:1"))
		if failed := n.awaitTasks("bad", is(store.StateFailed))[0]; !strings.Contains(failed.Trace, "panic: boom") || failed.Progress.RestartAt != 0 {
			t.Errorf("got %+v", failed)
		}
		n.do(202, "POST", "/connectors/bad/restart?includeTasks=true&onlyFailed=true", nil)
		n.awaitTasks("bad", func(t rest.TaskStatus) bool { return t.Progress.Failures == 2 })
		n.do(204, "POST", "/connectors/bad/tasks/0/restart", nil)
		n.awaitTasks("bad", func(t rest.TaskStatus) bool { return t.Progress.Failures == 3 })

		c.with(func() { c.pollErr = func() error { c.pollErr = nil; panic("once") } })
		n.do(201, "PUT", "/connectors/good/config", source())
		c.checkOnce(1, 2)
		n.awaitTasks("good", func(t rest.TaskStatus) bool {
			return t.State.State == store.StateRunning && t.Trace == "" && strings.Contains(t.Progress.LastFailure, "panic: once") && t.Progress.LastProgress > 0
		})
	})
}

func TestNoOffsetIsStoredBeforeItsRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1, "message.timestamp.before.max.ms=0", "message.timestamp.after.max.ms=0"))
		c.limit = 5
		n := c.start("producer.linger.ms", "20")
		n.do(201, "PUT", "/connectors/n/config", source())
		n.awaitTasks("n", func(t rest.TaskStatus) bool { return t.Progress.Failures > 1 })
		if got := n.do(200, "GET", "/connectors/n/offsets", nil); got != `{"offsets":[]}` {
			t.Errorf("got %s", got)
		}
		c.with(func() {
			if slices.ContainsFunc(c.receipts, func(r connect.Receipt) bool { return r.Err == nil }) || len(c.receipts) == 0 {
				t.Errorf("the receipts are %v", c.receipts)
			}
		})
	})
}

func TestFirstPositionDoesNotWaitForTheFlushInterval(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		c.anchor = true
		n := c.start("offset.flush.interval.ms", "3600000")
		n.do(201, "PUT", "/connectors/n/config", source())
		n.awaitBody("/connectors/n/offsets", `{"offsets":[{"partition":{"p":0},"offset":{"next":0}}]}`)
	})
}
