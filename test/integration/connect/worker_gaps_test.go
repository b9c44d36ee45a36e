package connect_test

import (
	"errors"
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

// setOffset follows the advice of a sink that has stopped at a gap.
func (n *benchNode) setOffset(name, offset string) {
	n.t.Helper()
	n.do(204, "PUT", "/connectors/"+name+"/stop", nil)
	n.do(200, "PATCH", "/connectors/"+name+"/offsets", `{"offsets":[{"partition":{"kafka_topic":"in","kafka_partition":0},"offset":{"kafka_offset":`+offset+`}}]}`)
	n.do(202, "PUT", "/connectors/"+name+"/resume", nil)
}

// startedSink returns a worker whose sink "s" has written the record "a" of topic "in".
func startedSink(t *testing.T, config ...string) *benchNode {
	c := newBench(t, embedded.Topic("in", 1))
	n := c.start()
	n.do(201, "PUT", "/connectors/s/config", sink(config...))
	n.awaitTasks("s", func(t rest.TaskStatus) bool { return t.State.State == store.StateRunning && t.Progress.Waiting == "" })
	c.produce("in", "a")
	n.awaitBody("/connectors/s/offsets", `"kafka_offset":1`)
	return n
}

func TestASinkStopsAtDeletedRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t)
		n.pause("s")
		n.produce("in", "b", "c", "d")
		n.trim("in", 3)
		n.do(202, "PUT", "/connectors/s/resume", nil)
		n.awaitFailure("s", `topic "in", partition 0: offsets 1 to 2 were deleted`, "moldau connect offsets s --set in:0=3")
		n.awaitFlushed("a")
		n.setOffset("s", "3")
		n.awaitFlushed("a", "d")

		// The group's offset is gone too, as after a long pause.
		n.pause("s")
		n.ok(n.Admin.DeleteGroup(t.Context(), "connect-s"))
		n.produce("in", "e", "f")
		n.trim("in", 5)
		n.do(202, "PUT", "/connectors/s/resume", nil)
		n.awaitFailure("s", "offsets 4 to 4 were deleted")
		n.do(200, "PATCH", "/connectors/s/config", `{"errors.missed.records": "warn"}`)
		n.awaitFlushed("a", "d", "f")
		n.awaitNotice("s", "offsets 4 to 4 were deleted")
		n.awaitBody("/metrics", `moldau_connect_records_missed_total{connector="s",task="0"} 1`)
		if !strings.Contains(n.log.String(), `the task goes on`) {
			t.Error("the log does not name the gap")
		}
	})
}

func TestARunningSinkStopsAtDeletedRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t, "consumer.override.max.partition.fetch.bytes", "1")
		n.with(func() {
			n.put = func(*connect.SinkTask, []connect.Record) error { return connect.Retriable(errors.New("down")) }
		})
		for range 6 { // more batches than the client fetches ahead
			n.produce("in", "b")
		}
		n.trim("in", 7)
		n.with(func() { n.put = nil })
		n.awaitFailure("s", "to 6 were deleted")
	})
}

func TestASinkStopsBeyondTheEnd(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t)
		n.setOffset("s", "5")
		n.awaitFailure("s", "the sink is at offset 5, but the log was cut back to 1", "--set in:0=1")
	})
}

func TestASinkStopsInALogThatWasCutBackAndHasGrownAgain(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t)
		n.Must(n.Stop())
		offsets, err := n.Admin.FetchOffsets(t.Context(), "connect-s")
		n.Must(err)
		read := offsets["in"][0].Offset
		n.Must(n.Crash())
		n.Must(n.Restart(t.Context()))
		n.produce("in", "b", "c", "d") // in a later leader epoch

		// The sink has read two more records of the first epoch, which the new leader lacks.
		read.At = 3
		n.Must(n.Admin.CommitAllOffsets(t.Context(), "connect-s", kadm.Offsets{"in": {0: read}}))
		n = n.start()
		n.awaitFailure("s", "the sink is at offset 3, but the log was cut back to 1")
		n.setOffset("s", "1")
		n.awaitFlushed("a", "b", "c", "d")
	})
}

// 0.2.0 stored no marks, and committed no leader epochs.
func TestASinkOfAnEarlierReleaseGoesOn(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		c.produce("in", "a", "b", "c")
		c.trim("in", 2)
		c.commit("connect-s", "in", 2)
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink())
		c.awaitFlushed("c")
		if p := n.awaitTasks("s", func(t rest.TaskStatus) bool { return t.Progress.Records == 1 })[0].Progress; p.Failures > 0 || p.Notice != "" {
			t.Errorf("got %+v", p)
		}
	})
}

func TestAPutIsBoundedByBytesAfterDecompression(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		const records = 24
		c.produce("in", slices.Repeat([]string{strings.Repeat("x", 900_000)}, records)...)
		c.put = func(_ *connect.SinkTask, put []connect.Record) error {
			if len(put) > 9 {
				t.Errorf("a Put has %d records of 900 kB", len(put))
			}
			return nil
		}
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink("consumer.override.max.partition.fetch.bytes", "4000000"))
		n.awaitBody("/connectors/s/offsets", `"kafka_offset":24`)
		n.awaitTasks("s", func(t rest.TaskStatus) bool { return t.Progress.Records == records })
	})
}

func TestASinkAtTheEndMissesNoAddedPartitionAndNoExpiredOffset(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t, "consumer.override.auto.offset.reset", "latest")
		n.pause("s")
		n.ok(n.Admin.DeleteGroup(t.Context(), "connect-s"))
		n.produce("in", "b")
		n.do(202, "PUT", "/connectors/s/resume", nil)
		n.awaitFlushed("a", "b")
		n.awaitNotice("s", "has expired or was deleted")

		n.pause("s")
		n.ok(n.Admin.CreatePartitions(t.Context(), 1, "in"))
		wait.UntilState(n.t, "a record in the new partition", func() (bool, any) {
			record := &kgo.Record{Topic: "in", Partition: 1, Value: []byte("c")}
			err := n.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), record).FirstErr()
			return err == nil, err
		})
		n.do(202, "PUT", "/connectors/s/resume", nil)
		n.awaitFlushed("a", "b", "c")
	})
}

func TestASinkStartsOverInATopicThatIsCreatedAgain(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t, "consumer.override.auto.offset.reset", "latest")
		n.recreate("in")
		n.produce("in", "b", "c")
		n.awaitFlushed("a", "b", "c")
		n.awaitNotice("s", "deleted and created again")

		// A plugin that does not keep the topic's id would skip records.
		n.pause("s")
		n.with(func() { n.resume = map[connect.TopicPartition]int64{in0: 2} })
		n.recreate("in")
		n.produce("in", "d", "e", "f")
		n.do(202, "PUT", "/connectors/s/resume", nil)
		n.awaitFailure("s", "still has offset 2 of the earlier one")
		n.with(func() {
			n.alter = func(offsets map[connect.TopicPartition]int64) error { n.resume = offsets; return nil }
		})
		n.setOffset("s", "0")
		n.awaitFlushed("a", "b", "c", "d", "e", "f")
	})
}

func TestASinkWaitsForItsTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink("consumer.override.auto.offset.reset", "latest"))
		waits := func(t rest.TaskStatus) bool {
			return t.Progress.Waiting == "there is no topic in" && !t.Progress.Stalled && slices.Equal(t.Progress.MissingTopics, []string{"in"})
		}
		n.awaitTasks("s", waits)
		n.pause("s")
		c.CreateTopic("in", 1)
		c.produce("in", "a")
		n.do(202, "PUT", "/connectors/s/resume", nil)
		c.awaitFlushed("a")
		n.awaitTasks("s", func(t rest.TaskStatus) bool { return t.Progress.MissingTopics == nil })
		c.ok(c.Admin.DeleteTopic(t.Context(), "in"))
		n.awaitTasks("s", waits)
	})
}

func TestAHungCallIsNamed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t, "errors.stall.timeout.ms", "200")
		release := make(chan struct{})
		defer close(release)
		n.with(func() { n.put = func(*connect.SinkTask, []connect.Record) error { <-release; return nil } })
		n.produce("in", "b")
		n.awaitTasks("s", func(t rest.TaskStatus) bool {
			return t.Progress.Stalled && strings.HasPrefix(t.Progress.Waiting, "writing to the sink, which has not finished since")
		})
	})
}

func TestASourceStopsIfItsTopicIsCreatedAgain(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1))
		c.limit = 3
		n := c.start()
		n.do(201, "PUT", "/connectors/n/config", source())
		n.awaitBody("/connectors/n/offsets", `"next":3`)
		c.recreate("numbers")
		n.awaitFailure("n", `topic "numbers" was deleted and created again`, "moldau connect offsets n --reset")
		n.do(204, "PUT", "/connectors/n/stop", nil)
		n.do(200, "DELETE", "/connectors/n/offsets", nil)
		n.do(202, "PUT", "/connectors/n/resume", nil)
		c.checkOnce(1, 3)

		n.pause("n")
		c.recreate("numbers")
		c.with(func() { c.limit = 4 })
		n.do(200, "PATCH", "/connectors/n/config", `{"errors.missed.records": "warn"}`)
		n.do(202, "PUT", "/connectors/n/resume", nil)
		n.awaitNotice("n", "lacks the records")
		if got := values(c.consume("numbers", atLeast(1))); !slices.Equal(got, []string{"0:3"}) {
			t.Errorf("got %q", got)
		}
	})
}

func TestAWorkerStopsWithoutItsTopicAndItsSourcesDoNotStartOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("numbers", 1))
		c.limit = 3
		n := c.start()
		n.do(201, "PUT", "/connectors/n/config", source())
		n.awaitBody("/connectors/n/offsets", `"next":3`)
		c.ok(c.Admin.DeleteTopic(t.Context(), "offsets"))
		if err := n.awaitCrash(); !strings.Contains(err.Error(), `offset topic "offsets" was deleted`) {
			t.Errorf("got %v", err)
		}

		n = c.start()
		n.awaitBody("/connectors/n/status", "is not the one that had its offsets")
		n.do(200, "PATCH", "/connectors/n/offsets", `{"offsets":[{"partition":{"p":0},"offset":{"next":3}}]}`)
		c.with(func() { c.limit = 5 })
		n.do(202, "PUT", "/connectors/n/resume", nil)
		c.checkOnce(1, 5)
		if got := n.do(200, "GET", "/connectors/n/status", nil); strings.Contains(got, "warnings") {
			t.Errorf("got %s", got)
		}
	})
}

func TestAWorkerReportsWhatHappensToItsConfigTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := startedSink(t)
		n.alterConfig("configs", kadm.SetConfig, "cleanup.policy", "delete")
		n.awaitBody("/connectors/s/status", "has cleanup.policy=delete")
		n.says(500, "GET", "/health", nil, "set cleanup.policy=compact")
		n.Must(n.Stop())
		n.ok(n.Admin.DeleteTopic(t.Context(), "configs"))
		n.start().do(200, "GET", "/connectors", nil)
		if log := n.log.String(); !strings.Contains(log, "the config topic is empty") || !strings.Contains(log, "connectors=s") {
			t.Error("the log does not name the lost connector")
		}
	})
}

func TestAnErrorThatAPluginLogsStaysInItsStatus(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		c.opened = func(task connect.Task) error {
			task.Logger.Warn("only for the log")
			task.Logger.Error("rows are missing", "table", "t", "url", "db://u:"+task.Config["password"])
			c.opened = nil
			return nil
		}
		n := c.start()
		n.do(201, "PUT", "/connectors/n/config", source("password", "sesame-open"))
		n.awaitNotice("n", "rows are missing (table=t, url=db://u:")
		n.awaitBody("/metrics", `moldau_connect_task_notices_total{connector="n",task="0"} 1`)
		if status := n.do(200, "GET", "/connectors/n/status", nil); strings.Contains(status+c.log.String(), "sesame-open") {
			t.Errorf("the password is in the log or in %s", status)
		}
		if !strings.Contains(c.log.String(), `level=ERROR msg="rows are missing"`) {
			t.Error("the log lacks the error")
		}

		n.Stop()
		c.with(func() { c.limit = 1 })
		n = c.start()
		written := func(t rest.TaskStatus) bool { return t.Progress.Records == 1 }
		if notice := n.awaitTasks("n", written)[0].Progress.Notice; !strings.Contains(notice, "rows are missing") {
			t.Errorf("on the next worker, the notice is %q", notice)
		}
		n.do(200, "PUT", "/connectors/n/config", source())
		n.awaitTasks("n", func(t rest.TaskStatus) bool { return t.Progress.Notice == "" })
	})
}

func TestRowsKeepTheirPartitionsWhenSomeAreAdded(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const rows = 20
		c := newBench(t, embedded.Topic("rows", 2))
		c.limit = rows
		n := c.start()
		n.do(201, "PUT", "/connectors/t/config", map[string]string{"connector.class": "test.TablesSourceConnector"})
		moved := func(times int) (moved bool) {
			partitions := map[string]int32{}
			for _, r := range c.consume("rows", atLeast(times*rows)) {
				first, seen := partitions[string(r.Key)]
				moved = moved || seen && first != r.Partition
				partitions[string(r.Key)] = r.Partition
			}
			return moved
		}
		moved(1)
		c.ok(c.Admin.UpdatePartitions(t.Context(), 5, "rows"))
		n.do(204, "POST", "/connectors/t/tasks/0/restart", nil)
		n.awaitNotice("t", `partitions were added to topic "rows", and the source keeps to its first 2`)
		if moved(2) {
			t.Error("a key has moved")
		}
		n.do(200, "PATCH", "/connectors/t/config", `{"topic.added.partitions.enable": "true"}`)
		if !moved(3) {
			t.Error("the added partitions are not used")
		}
	})
}
