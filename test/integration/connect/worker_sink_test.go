package connect_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

var in0 = connect.TopicPartition{Topic: "in"}

func TestSinkLifecycle(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		c.produce("in", "a", "b")
		n := c.start()
		n.do(201, "POST", "/connectors/", map[string]any{"name": "s", "config": sink()})
		c.awaitFlushed("a", "b")
		n.do(202, "PUT", "/connectors/s/pause", nil)
		n.awaitTasks("s", is(store.StatePaused))
		n.awaitBody("/connectors/s/offsets", `{"offsets":[{"partition":{"kafka_partition":0,"kafka_topic":"in"},"offset":{"kafka_offset":2}}]}`)
		c.produce("in", "c")
		n.do(202, "PUT", "/connectors/s/resume", nil)
		c.awaitFlushed("a", "b", "c")

		n.do(204, "PUT", "/connectors/s/stop", nil)
		n.awaitBody("/connectors/s/status", `"state":"STOPPED"`)
		n.do(200, "PATCH", "/connectors/s/offsets", `{"offsets":[{"partition":{"kafka_topic":"in","kafka_partition":0},"offset":{"kafka_offset":"2"}}]}`)
		n.do(202, "PUT", "/connectors/s/resume", nil)
		c.awaitFlushed("a", "b", "c", "c")
		n.do(204, "PUT", "/connectors/s/stop", nil)
		n.do(200, "DELETE", "/connectors/s/offsets", nil)
		n.do(202, "PUT", "/connectors/s/resume", nil)
		c.awaitFlushed("a", "b", "c", "c", "a", "b", "c")

		n.do(204, "DELETE", "/connectors/s", nil)
		n.do(404, "GET", "/connectors/s/status", nil)
		n.awaitBody("/connectors/s/topics", `[]`)
	})
}

func TestSinkStopsAtABadRecordUntilItIsTolerated(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		c.produce("in", `"a"`, "\x00\x00\x00\x00\x07\x02\xff", `"b"`, `"too long"`)
		c.put = func(task *connect.SinkTask, records []connect.Record) (err error) {
			if last := &records[len(records)-1]; last.Value.Value == "too long" {
				err, last.Value.Value = task.Reject(t.Context(), last, errors.New("it does not fit")), "-"
			}
			return err
		}
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink("value.converter", "JsonConverter", "value.converter.schemas.enable", "false"))
		failed := n.awaitTasks("s", func(t rest.TaskStatus) bool { return t.Progress.Failures > 1 })[0]
		if failed.State.State != store.StateFailed || !strings.Contains(failed.Trace, `offset 1 of topic "in"`) || !strings.Contains(failed.Trace, "the bytes look like") {
			t.Errorf("got %+v", failed)
		}
		n.awaitBody("/connectors/s/offsets", `"kafka_offset":1`)
		c.awaitFlushed("a")

		n.do(200, "PATCH", "/connectors/s/config", `{"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.context.headers.enable": true}`)
		c.awaitFlushed("a", "b", "-")
		letters := c.consume("dead", atLeast(2))
		if h := headers(letters[0]); h["stage"] != "VALUE_CONVERTER" || h["offset"] != "1" || letters[0].Value[4] != 7 {
			t.Errorf("the first dead letter has %v", h)
		}
		if h := headers(letters[1]); h["stage"] != "TASK_PUT" || h["offset"] != "3" || string(letters[1].Value) != `"too long"` {
			t.Errorf("the second dead letter has %v", h)
		}
	})
}

func TestSinkWhoseTargetIsDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		c.produce("in", "a")
		c.put = func(*connect.SinkTask, []connect.Record) error {
			return connect.Retriable(errors.New("the target is down"))
		}
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink("errors.stall.timeout.ms", "200", "errors.tolerance", "all"))
		n.awaitTasks("s", func(t rest.TaskStatus) bool {
			return t.State.State == store.StateRunning && t.Progress.Stalled && strings.Contains(t.Progress.Waiting, "the target is down")
		})
		n.do(202, "PUT", "/connectors/s/pause", nil)
		n.awaitTasks("s", is(store.StatePaused))
		if got := n.do(200, "GET", "/connectors/s/offsets", nil); got != `{"offsets":[]}` {
			t.Errorf("got %s", got)
		}
		n.do(202, "PUT", "/connectors/s/resume", nil)
		c.with(func() { c.put = nil })
		c.awaitFlushed("a")
		n.awaitTasks("s", func(t rest.TaskStatus) bool { return !t.Progress.Stalled && t.Progress.Records == 1 })
	})
}

func TestSinkResumesAndHolds(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in", 1))
		c.produce("in", "a", "b", "c", "d")
		c.resume, c.held = map[connect.TopicPartition]int64{in0: 1}, map[connect.TopicPartition]int64{in0: 2}
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink())
		c.awaitFlushed("b", "c", "d")
		n.do(202, "PUT", "/connectors/s/pause", nil)
		n.awaitTasks("s", is(store.StatePaused))
		if got := n.do(200, "GET", "/connectors/s/offsets", nil); !strings.Contains(got, `"kafka_offset":2`) {
			t.Errorf("got %s", got)
		}
	})
}

func TestSinkTasksSharePartitions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("in-1", 2), embedded.Topic("in-2", 2), embedded.Topic("not-in-1", 1))
		c.produce("in-1", "a")
		c.produce("not-in-1", "x")
		owners := map[string]int{}
		c.put = func(task *connect.SinkTask, records []connect.Record) error {
			for _, r := range records {
				if !slices.Contains(task.Partitions, r.Origin.TopicPartition) {
					t.Errorf("a task with %v got a record of %v", task.Partitions, r.Origin)
				}
				c.with(func() { owners[r.Value.String()] = len(task.Partitions) })
			}
			return nil
		}
		n := c.start()
		n.do(201, "PUT", "/connectors/s/config", sink("topics", "", "topics.regex", "in-.", "tasks.max", "2"))
		c.awaitFlushed("a")
		want := []string{"a"}
		wait.UntilState(c.t, "a task with half of the partitions", func() (shared bool, _ any) {
			c.produce("in-2", "b")
			want = append(want, "b")
			c.awaitFlushed(want...)
			c.with(func() { shared = owners["b"] == 2 })
			return shared, nil
		})
	})
}
