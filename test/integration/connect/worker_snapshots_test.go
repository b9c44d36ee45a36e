package connect_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/test/harness/virtual"
)

// tableSource is a source whose snapshots of the table "t" run until they are cancelled.
type tableSource struct {
	c       *bench
	state   string
	unsaved bool
	rows    int64 // that have been written, of the cluster's limit
}

func (c *bench) tablesPlugin() connect.Plugin {
	return connect.Plugin{
		Class:    "test.TablesSourceConnector",
		Settings: connect.Settings{{Name: "password", Type: connect.SettingPassword}},
		Ignored:  []string{"max.queue.size", "driver.*"},
		Validate: func(_ context.Context, c *connect.Connector) error {
			c.Logger.Info("checking")
			c.Logger.With("table", "t").Warn("a table has no key", "login", c.Config["password"])
			return nil
		},
		NewSource: func(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
			state, _ := task.Offset(map[string]any{"table": "t"})["state"].(string)
			if task.WasReset {
				task.Logger.Error("the offsets were reset")
			}
			return &tableSource{c: c, state: state}, c.open(task.Task)
		},
	}
}

func (s *tableSource) Snapshot(_ context.Context, r connect.SnapshotRequest) error {
	if r.Table != "t" {
		return fmt.Errorf("table %q with keys %v is not captured", r.Table, r.Keys)
	}
	s.state, s.unsaved = "running", true
	if r.Cancel {
		s.state = "cancelled"
	}
	return nil
}

func (s *tableSource) Snapshots() []connect.SnapshotProgress {
	if s.state == "" {
		return nil
	}
	return []connect.SnapshotProgress{{Table: "t", State: connect.SnapshotState(s.state), Reason: "requested", Rows: 3, EstimatedRows: 9}}
}

func (s *tableSource) Poll(context.Context) (batch connect.Batch, _ error) {
	if s.unsaved {
		batch.Offsets = []connect.SourceOffset{{Partition: map[string]any{"table": "t"}, Offset: map[string]any{"state": s.state}}}
	}
	s.unsaved = false
	s.c.with(func() {
		for ; s.rows < s.c.limit; s.rows++ {
			batch.Records = append(batch.Records, connect.Record{Topic: "rows", Key: connect.Data{Value: fmt.Sprint(s.rows)}})
		}
	})
	return batch, nil
}

func (*tableSource) Close() error { return nil }

func TestASnapshotRequestIsAnsweredOnceItIsStored(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		const path = "/connectors/db/snapshots"
		a, b := c.start(), c.start()
		a.do(201, "PUT", "/connectors/db/config", map[string]string{"connector.class": "TablesSource"})
		// One of the two does not run the task.
		for n, state := range map[*benchNode]string{a: "running", b: "cancelled"} {
			n.do(202, "POST", path, map[string]any{"table": "t", "cancel": state == "cancelled"})
			n.says(200, "GET", "/connectors/db/offsets", nil, state)
			n.says(200, "GET", path, nil, `[{"table":"t","state":"`+state+`","reason":"requested","rows":3,"estimated_rows":9}]`)
			n.says(400, "POST", path, `{"table": "u", "keys": [["1"]]}`, "with keys [[1]] is not captured")
		}
		a.says(200, "GET", "/connectors/db/status", nil, `"snapshots":[{"table":"t"`)
		if metrics := a.do(200, "GET", "/metrics", nil) + b.do(200, "GET", "/metrics", nil); !strings.Contains(metrics, `moldau_connect_snapshot_rows{connector="db",table="t",task="0"} 3`) {
			t.Errorf("the metrics lack the snapshot:\n%s", metrics)
		}
		a.says(400, "POST", path, `{"table": "t", "key": [["1"]]}`, "unknown field")

		a.do(202, "PUT", "/connectors/db/pause", nil)
		b.says(400, "POST", path, `{"table": "t"}`, "is paused")
		a.do(204, "PUT", "/connectors/db/stop", nil)
		b.says(400, "GET", path, nil, "is stopped")
		c.with(func() { c.opened = func(connect.Task) error { return errors.New("the slot is lost") } })
		a.do(202, "PUT", "/connectors/db/resume", nil)
		a.awaitTasks("db", is(store.StateFailed))
		b.says(400, "POST", path, `{"table": "t"}`, "has failed", "the slot is lost")

		c.with(func() { c.opened = nil })
		a.do(201, "PUT", "/connectors/numbers/config", source())
		b.says(400, "POST", "/connectors/numbers/snapshots", `{"table": "t"}`, "takes no snapshots")
	})
}

func TestWarningsReachWhoeverSendsTheConfig(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := newBench(t).start()
		config := map[string]string{
			"name": "db", "connector.class": "TablesSource", "password": "hunter22", "pasword": "x", "max.queue.size": "1", "driver.a": "b",
			"config.action.reload": "restart", "producer.override.batch.size": "1", "key.converter.schemas.enable": "false",
		}
		const want = `"warnings":["these settings have no effect; check their spelling: pasword","a table has no key (table=t, login=********)"]`
		n.says(200, "PUT", "/connector-plugins/TablesSource/config/validate", config, want)
		created := n.says(201, "POST", "/connectors", map[string]any{"name": "db", "config": config}, want)
		n.says(200, "PUT", "/connectors/db/config", config, want)
		n.says(200, "PATCH", "/connectors/db/config", `{"tasks.max": 1}`, want)
		n.says(409, "POST", "/connectors", created, "already exists") // a response can be sent back
	})
}

func TestASinkKnowsItsTopicsAndFollowsChangesOfOffsets(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		created, err := c.Admin.CreateTopic(t.Context(), 1, 1, nil, "in")
		if err != nil {
			t.Fatal(err)
		}
		var altered []string
		refusal := errors.New("the table is locked")
		c.put = func(task *connect.SinkTask, _ []connect.Record) error {
			if want := (map[string]connect.TopicInfo{"in": {ID: ids.UUID(created.ID).String(), Partitions: 1}}); !maps.Equal(task.Topics, want) {
				t.Errorf("the task has the topics %v, want %v", task.Topics, want)
			}
			return nil
		}
		c.alter = func(offsets map[connect.TopicPartition]int64) error {
			altered = append(altered, fmt.Sprint(offsets == nil, offsets[connect.TopicPartition{Topic: "in"}]))
			return refusal
		}
		n := c.start()
		n.do(201, "PUT", "/connectors/out/config", sink())
		c.produce("in", "a", "b")
		n.awaitBody("/connectors/out/offsets", `"kafka_offset":2`)
		n.do(204, "PUT", "/connectors/out/stop", nil)

		const path = "/connectors/out/offsets"
		set := func(partition int, offset string) string {
			return fmt.Sprintf(`{"offsets": [{"partition": {"kafka_topic": "in", "kafka_partition": %d}, "offset": %s}]}`, partition, offset)
		}
		n.says(400, "PATCH", path, set(0, `{"kafka_offset": 1}`), "the table is locked")
		n.says(200, "GET", path, nil, `"kafka_offset":2`)
		c.with(func() { refusal = nil })
		n.says(400, "PATCH", path, set(7, `{"kafka_offset": 1}`), "does not exist")
		n.do(200, "PATCH", path, set(0, "null"))
		n.do(200, "DELETE", path, nil)
		c.with(func() {
			if got := strings.Join(altered, ","); got != "false 1,false -1,true 0" {
				t.Errorf("AlterOffsets was called with %s", got)
			}
		})
	})
}

func TestACaptureThatStartsOverIsNotSilent(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("rows", 1))
		c.limit = 1
		n := c.start()
		n.produce("rows", "of another connector")
		n.do(201, "PUT", "/connectors/db/config", map[string]string{"connector.class": "TablesSource"})
		n.awaitNotice("db", "already has records")
		n.do(202, "POST", "/connectors/db/snapshots", `{"table": "t"}`)
		n.do(204, "PUT", "/connectors/db/stop", nil)
		n.do(200, "DELETE", "/connectors/db/offsets", nil)
		n.do(202, "PUT", "/connectors/db/resume", nil)
		n.awaitNotice("db", "the offsets were reset")

		c.consume("rows", atLeast(3))
		n.do(202, "POST", "/connectors/db/snapshots", `{"table": "t"}`)
		c.recreate("rows")
		n.awaitFailure("db", "moldau connect snapshot db")
	})
}
