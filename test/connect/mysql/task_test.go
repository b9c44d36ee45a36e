//go:build manual

package mysql

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/harness/wait"
)

// A task runs the source as a worker with exactly-once does, one poll at a time.
type task struct {
	*database
	wasReset    bool
	cfg         map[string]string
	atLeastOnce bool
	source      connect.Source
	metrics     *prometheus.Registry
	log         strings.Builder

	offsets []connect.SourceOffset
	stored  []connect.Record
	pending []connect.Record // of partial batches
}

// task takes names and values of settings in turn.
func (d *database) task(settings ...string) *task {
	k := &task{database: d, cfg: map[string]string{
		"database.hostname": "127.0.0.1", "database.port": fmt.Sprint(d.Port), "database.user": d.name, "database.password": "secret",
		"topic.prefix": "p", "database.include.list": d.name, "skipped.operations": "none", "status.update.interval.ms": "50",
	}}
	k.set(settings...)
	d.t.Cleanup(k.crash)
	return k
}

// set changes settings, which restarts the task.
func (k *task) set(settings ...string) {
	k.crash()
	for pair := range slices.Chunk(settings, 2) {
		k.cfg[pair[0]] = k.expand(pair[1])
	}
}

func (k *task) connector() *connect.Connector {
	parsed, err := k.product.plugin.Settings.Parse(k.cfg)
	check(k.t, err)
	return &connect.Connector{Name: "c", Config: parsed, Logger: slog.New(slog.NewTextHandler(io.MultiWriter(k.t.Output(), &k.log), nil)), OpenFile: os.OpenFile}
}

func (k *task) validate() error { return k.product.plugin.Validate(k.t.Context(), k.connector()) }

// crash ends the task. The next poll opens another at the stored offsets.
func (k *task) crash() {
	if k.source != nil {
		k.source.Close()
	}
	k.source, k.pending = nil, nil
}

// try polls once, and stores the batch.
func (k *task) try() (batch connect.Batch, err error) {
	if k.source == nil {
		k.metrics = prometheus.NewRegistry()
		view := &connect.SourceTask{Task: connect.Task{Connector: *k.connector(), Count: 1, Metrics: k.metrics}, Offsets: k.offsets, WasReset: k.wasReset, Transactional: !k.atLeastOnce}
		if k.source, err = k.product.plugin.NewSource(k.t.Context(), view); err != nil {
			return batch, err
		}
	}
	if batch, err = k.source.Poll(k.t.Context()); err != nil {
		return batch, err
	}
	for _, r := range batch.Records {
		if r.Value.Schema != nil { // a dead letter has none
			check(k.t, r.Value.Validate())
		}
	}
	if k.pending = append(k.pending, batch.Records...); !batch.Partial {
		k.stored, k.pending = append(k.stored, k.pending...), nil
		for _, o := range batch.Offsets {
			k.offsets = append(slices.DeleteFunc(slices.Clone(k.offsets), func(old connect.SourceOffset) bool { return maps.Equal(old.Partition, o.Partition) }), o)
		}
	}
	if batch.Done != nil {
		batch.Done(connect.Receipt{})
	}
	return batch, nil
}

// pollUntil polls at least once, and goes on after errors that may pass.
func (k *task) pollUntil(what string, holds func() bool) {
	k.t.Helper()
	wait.UntilState(k.t, what, func() (bool, any) {
		for {
			batch, err := k.try()
			if !connect.IsRetriable(err) {
				check(k.t, err)
			}
			if done := err == nil && holds(); done || len(batch.Records) == 0 {
				return done, []any{err, k.offset()}
			}
		}
	})
}

func (k *task) poll() {
	k.t.Helper()
	k.pollUntil("a poll", func() bool { return true })
}

// pollSome polls until records are stored.
func (k *task) pollSome() {
	k.t.Helper()
	had := len(k.stored)
	k.pollUntil("records", func() bool { return len(k.stored) > had })
}

// offset returns that of the stream.
func (k *task) offset() map[string]any {
	return (&connect.SourceTask{Offsets: k.offsets}).Offset(map[string]any{"server": k.cfg["topic.prefix"]})
}

// catchUp polls until the stored offset has all that is committed, and no snapshot is left.
func (k *task) catchUp() {
	k.t.Helper()
	k.pollUntil("the end of the log", func() bool {
		gtids, begun := k.offset()["gtids"].(string)
		same := k.Pick("GTID_SUBSET(@@global.gtid_executed, '%[1]s') AND GTID_SUBSET('%[1]s', @@global.gtid_executed)", "@@global.gtid_binlog_pos = '%s'")
		return begun && k.offset()["snapshot"] == nil && k.text(fmt.Sprintf(same, gtids)) == "1" && !k.rereading()
	})
}

func (k *task) rereading() bool {
	s, ok := k.source.(connect.Snapshotter)
	return ok && slices.ContainsFunc(s.Snapshots(), func(p connect.SnapshotProgress) bool {
		return p.State == connect.SnapshotWaiting || p.State == connect.SnapshotRunning
	})
}

// mentions fails unless the text of a value has each of some parts.
func (d *database) mentions(value any, parts ...string) {
	d.t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(value), d.expand(part)) {
			d.t.Fatalf("got %v\nwant %q in it", value, d.expand(part))
		}
	}
}

// stops polls until the task fails, with an error that has each of some parts.
func (k *task) stops(parts ...string) (err error) {
	k.t.Helper()
	wait.UntilState(k.t, "the task to fail", func() (bool, any) {
		_, err = k.try()
		return err != nil && !connect.IsRetriable(err), err
	})
	k.crash()
	k.mentions(err, parts...)
	return err
}

// retries polls until there is an error that may pass, and has a text.
func (k *task) retries(text string) {
	k.t.Helper()
	wait.UntilState(k.t, text, func() (bool, any) {
		_, err := k.try()
		if !connect.IsRetriable(err) {
			check(k.t, err)
		}
		return strings.Contains(fmt.Sprint(err), text), err
	})
}

// envelopes returns the change events among records.
func envelopes(records []connect.Record) (all []*connect.Struct) {
	for _, r := range records {
		if e, ok := r.Value.Value.(*connect.Struct); ok && e.Get("op") != nil {
			all = append(all, e)
		}
	}
	return all
}

// image describes the row "before" or "after" an event, or is empty.
func image(e *connect.Struct, name string) string {
	if row, ok := e.Get(name).(*connect.Struct); ok {
		return fmt.Sprint(row.Values)
	}
	return ""
}

func sourceOf(e *connect.Struct, field string) any {
	return e.Get("source").(*connect.Struct).Get(field)
}

// expect catches up, and compares the events since the last call, each as its operation and row.
func (k *task) expect(want ...string) {
	k.t.Helper()
	k.catchUp()
	var got []string
	for _, e := range envelopes(k.stored) {
		got = append(got, e.Get("op").(string)+cmp.Or(image(e, "after"), image(e, "before")))
	}
	if !slices.Equal(got, want) {
		k.t.Fatalf("got the events\n%.200q, want\n%.200q", got, want)
	}
	k.stored = nil
}

// expectOnce catches up, and checks that each event changes a row that is there, and that all add up to the tables.
func (k *task) expectOnce(tables ...string) {
	k.t.Helper()
	k.catchUp()
	for _, table := range tables {
		counts := map[string]int{}
		for _, e := range envelopes(k.stored) {
			if sourceOf(e, "table") != table {
				continue
			}
			if e.Get("op") == "t" {
				clear(counts)
			}
			before := image(e, "before")
			if counts[before]--; before != "" && counts[before] < 0 {
				k.t.Fatalf("%s: the row %s is changed, and is not there", table, before)
			}
			counts[image(e, "after")]++
		}
		delete(counts, "")
		var rows []string
		for row, n := range counts {
			rows = append(rows, slices.Repeat([]string{row}, n)...)
		}
		k.compare(table, rows)
	}
}

// expectCopy catches up, and checks that the last events of the keys give the tables.
func (k *task) expectCopy(tables ...string) {
	k.t.Helper()
	k.catchUp()
	for _, table := range tables {
		rows := map[string]string{}
		for _, r := range k.stored {
			e, _ := r.Value.Value.(*connect.Struct)
			key, _ := r.Key.Value.(*connect.Struct)
			switch {
			case e == nil || e.Get("op") == nil || sourceOf(e, "table") != table:
			case e.Get("op") == "t":
				clear(rows)
			case e.Get("op") == "d":
				delete(rows, fmt.Sprint(key.Values))
			default:
				rows[fmt.Sprint(key.Values)] = image(e, "after")
			}
		}
		k.compare(table, slices.Collect(maps.Values(rows)))
	}
}

func (k *task) compare(table string, got []string) {
	k.t.Helper()
	var want []string
	for _, row := range k.rows("SELECT * FROM `" + table + "`") {
		want = append(want, fmt.Sprint(row))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		k.t.Fatalf("the events of %s give %d rows\n%.1000s, want %d\n%.1000s", table, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func (k *task) metric(name string) float64 {
	families, err := k.metrics.Gather()
	check(k.t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.Metric[0].GetGauge().GetValue() + f.Metric[0].GetCounter().GetValue()
		}
	}
	k.t.Fatalf("there is no metric %s", name)
	return 0
}
