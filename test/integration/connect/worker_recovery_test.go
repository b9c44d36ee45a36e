package connect_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// A dead worker's task has no successor if its connector does not run any more.
func TestOpenTransactionOfAnIdleSourceIsAborted(t *testing.T) {
	t.Parallel()
	for method, path := range map[string]string{"DELETE": "/connectors/dead", "PUT": "/connectors/dead/pause"} {
		t.Run(method, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				c := newBench(t, embedded.Topic("numbers", 1))
				n := c.start("exactly.once.source.support", "enabled", "task.shutdown.graceful.timeout.ms", "500")
				n.do(201, "PUT", "/connectors/dead/config", source())
				opened := false
				c.with(func() { c.pollErr = func() error { opened = true; return nil } })
				wait.UntilState(c.t, "the first poll", func() (ok bool, _ any) { c.with(func() { ok = opened }); return ok, nil })

				dead := c.NewClient(kgo.TransactionalID("workers-dead-0"), kgo.TransactionTimeout(10*time.Minute))
				dead.BeginTransaction()
				if err := dead.ProduceSync(t.Context(), &kgo.Record{Topic: "offsets", Key: []byte(`["dead",{"p":0}]`), Value: []byte(`{"next":9}`)}).FirstErr(); err != nil {
					t.Fatal(err)
				}
				n.try(method, path, nil)
				n.do(201, "PUT", "/connectors/other/config", source("topic", "other"))
				n.awaitTasks("other", is(store.StateRunning))
				wait.UntilState(c.t, "the transaction to be aborted", func() (bool, any) {
					described, err := kadm.NewClient(dead).DescribeTransactions(t.Context(), "workers-dead-0")
					return err == nil && described["workers-dead-0"].State != "Ongoing", described
				})
				c.with(func() { c.limit = 2 })
				n.awaitBody("/connectors/other/offsets", `"next":2`)

				n.try("PUT", "/connectors/dead/config", source())
				n.do(202, "PUT", "/connectors/dead/resume", nil)
				c.checkOnce(1, 2)
			})
		})
	}
}

func TestTransactionIsCommittedWhenTheSourceGoesDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1))
		c.limit = 3
		c.pollErr = func() error {
			c.pollErr = func() error { return connect.Retriable(errors.New("the source is down")) }
			return nil
		}
		c.start("exactly.once.source.support", "enabled").do(201, "PUT", "/connectors/n/config",
			source("transaction.boundary", "interval", "transaction.boundary.interval.ms", "50000"))
		c.checkOnce(1, 3)
	})
}

// The client takes a new epoch by itself if its records have left the log when it is fenced.
func TestRestOfATimedOutTransactionIsNotCommitted(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1), embedded.Config("transaction.abort.timed.out.transaction.cleanup.interval.ms", "100"),
			embedded.Config("transaction.partition.verification.enable", "false"))
		admin := c.Admin
		setVersion := func(version int16, upgradeType int8) {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "transaction.version", MaxVersionLevel: version, UpgradeType: upgradeType}}
			if resp, err := req.RequestWith(t.Context(), c.NewClient()); err != nil || resp.ErrorCode != 0 {
				t.Fatal(resp, err)
			}
		}
		// With version 1 it is the partition that rejects the old epoch, and with version 2 the
		// coordinator lets a producer go on after a timeout. Without an upgrade, this takes a race.
		const upgrade, downgrade = 1, 2
		setVersion(1, downgrade)
		c.limit, c.partial = 3, true
		n := c.start("exactly.once.source.support", "enabled")
		n.do(201, "PUT", "/connectors/n/config", source("producer.override.transaction.timeout.ms", "1000"))
		n.awaitBody("/connectors/n/topics", "numbers")
		setVersion(2, upgrade)
		var ends kadm.ListedOffsets
		wait.UntilState(c.t, "the transaction to time out", func() (bool, any) {
			ends, _ = admin.ListCommittedOffsets(t.Context(), "numbers")
			return ends["numbers"][0].Offset > 3, ends
		})
		if deleted, err := admin.DeleteRecords(t.Context(), ends.Offsets()); errors.Join(err, deleted.Error()) != nil {
			t.Fatal(err, deleted)
		}
		c.with(func() { c.limit, c.partial = 5, false })
		n.awaitTasks("n", func(t rest.TaskStatus) bool { return t.Progress.Failures > 0 })
		c.with(func() {
			if c.receipts[0].Err == nil {
				t.Error("the aborted batch was reported as stored")
			}
		})
	})
}

func TestSourceStartsAfreshWhenItsOffsetsTopicIsDeleted(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1))
		c.limit = 2
		n := c.start()
		n.do(201, "PUT", "/connectors/n/config", source("offsets.storage.topic", "own-offsets"))
		n.awaitBody("/connectors/n/offsets", `"next":2`)
		n.do(202, "PUT", "/connectors/n/pause", nil)
		n.awaitTasks("n", is(store.StatePaused))
		if _, err := c.Admin.DeleteTopic(t.Context(), "own-offsets"); err != nil {
			t.Fatal(err)
		}
		n.do(202, "PUT", "/connectors/n/resume", nil)
		if got := fmt.Sprint(values(c.consume("numbers", atLeast(4)))); got != "[0:0 0:1 0:0 0:1]" {
			t.Errorf("got %s", got)
		}
	})
}

func TestPluginRegistersItsMetricsEachTimeItIsOpened(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		opens := map[string]int{}
		c.opened = func(task connect.Task) error {
			gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "opens"})
			opens[task.Name]++
			gauge.Set(float64(opens[task.Name]))
			if err := task.Metrics.Register(gauge); err != nil || opens[task.Name] > 1 {
				return err
			}
			return connect.Retriable(errors.New("not yet"))
		}
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink("errors.restart.enable", "false"))
		n.do(201, "PUT", "/connectors/n/config", source("errors.restart.enable", "false"))
		n.awaitBody("/metrics", `opens{connector="s",task="0"} 2`)
		n.awaitBody("/metrics", `opens{connector="n",task="0"} 2`)
	})
}

func TestSinkThatStartsAtTheEndSkipsNothingWhenItFails(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		c.produce("in", "old")
		c.put = func(*connect.SinkTask, []connect.Record) error { return errors.New("a passing fault") }
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink("consumer.override.auto.offset.reset", "latest"))
		n.awaitBody("/connectors/s/offsets", `"kafka_offset":1`)
		c.produce("in", "new")
		n.awaitTasks("s", func(t rest.TaskStatus) bool { return t.Progress.Failures > 0 })
		c.with(func() { c.put = nil })
		c.awaitFlushed("new")
	})
}

func TestSinkCannotUseTheGroupOfTheWorkers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := newBench(t).start("group.id", "connect-cluster")
		if got := n.do(400, "PUT", "/connectors/cluster/config", sink()); !strings.Contains(got, "is the group of the workers") {
			t.Errorf("got %s", got)
		}
	})
}
