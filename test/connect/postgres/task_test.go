//go:build manual

package postgres

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/test/harness/wait"
)

// A task runs the source as a worker with exactly-once does, one poll at a time.
type task struct {
	*database
	wasReset bool
	cfg      map[string]string
	dryRun   bool
	source   connect.Source
	metrics  *prometheus.Registry

	atLeastOnce bool

	offsets []connect.SourceOffset
	stored  []connect.Record
	pending []connect.Record // of partial batches
	log     lockedText
}

func (d *database) connector(cfg map[string]string) *connect.Connector {
	parsed, err := postgres.Source.Settings.Parse(cfg)
	if err != nil {
		d.t.Fatal(err)
	}
	return &connect.Connector{Name: "c", Config: parsed, Logger: slog.New(slog.NewTextHandler(d.t.Output(), nil)), OpenFile: os.OpenFile}
}

func newTask(t *testing.T, setup string, settings ...string) *task {
	t.Parallel()
	return newDatabase(t, shared, setup).task(settings...)
}

func (d *database) task(settings ...string) *task {
	k := &task{database: d, cfg: d.config(append([]string{"status.update.interval.ms", "50"}, settings...)...)}
	d.t.Cleanup(k.crash)
	return k
}

// crash ends the task. The next poll opens another at the stored offsets.
func (k *task) crash() {
	if k.source != nil {
		k.source.Close()
	}
	k.source, k.pending = nil, nil
}

// read polls without storing. It repeats a poll after an error that is retriable.
func (k *task) read() (batch connect.Batch, err error) {
	if k.source == nil {
		k.metrics = prometheus.NewRegistry()
		view := &connect.SourceTask{Task: connect.Task{Connector: *k.connector(k.cfg), Count: 1, Metrics: k.metrics}, Offsets: k.offsets, WasReset: k.wasReset, DryRun: k.dryRun, Transactional: !k.atLeastOnce}
		view.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(k.t.Output(), &k.log), nil))
		if k.source, err = postgres.Source.NewSource(k.t.Context(), view); err != nil {
			return batch, err
		}
	}
	wait.Until(k.t, "a poll", func() bool {
		batch, err = k.source.Poll(k.t.Context())
		return !connect.IsRetriable(err)
	})
	return batch, err
}

func (k *task) poll() connect.Batch {
	k.t.Helper()
	batch, err := k.read()
	if err != nil {
		k.t.Fatal(err)
	}
	for _, r := range batch.Records {
		if err := r.Value.Validate(); err != nil {
			k.t.Fatal(err)
		}
	}
	if k.pending = append(k.pending, batch.Records...); !batch.Partial && batch.Offsets != nil {
		k.stored, k.pending = append(k.stored, k.pending...), nil
		k.store(batch.Offsets)
		if batch.Done != nil {
			batch.Done(connect.Receipt{})
		}
	}
	return batch
}

// store keeps the last offset of each partition. That of the stream is the first.
func (k *task) store(offsets []connect.SourceOffset) {
	for _, o := range offsets {
		k.offsets = slices.DeleteFunc(k.offsets, func(old connect.SourceOffset) bool { return maps.Equal(old.Partition, o.Partition) })
		if len(o.Partition) == 1 {
			k.offsets = slices.Insert(k.offsets, 0, o)
		} else {
			k.offsets = append(k.offsets, o)
		}
	}
}

func (k *task) pollUntil(what string, holds func() bool) {
	k.t.Helper()
	wait.Until(k.t, what, func() bool { k.poll(); return holds() })
}

// catchUp polls until the stored offset is beyond all that has been committed.
func (k *task) catchUp() {
	k.t.Helper()
	end := k.text("pg_current_wal_lsn()")
	k.pollUntil("the end of the log", func() bool {
		return k.offsets != nil && k.offsets[0].Offset["lsn"] != nil && k.offsets[0].Offset["snapshot"] == nil && k.text(fmt.Sprintf("'%s'::pg_lsn >= '%s'", k.offsets[0].Offset["lsn"], end)) == "true"
	})
}

// failure polls until there is an error.
func (k *task) failure() (err error) {
	wait.Until(k.t, "an error", func() bool { _, err = k.read(); return err != nil })
	k.crash()
	return err
}

// expectStoredFailure stores the batches that precede an error, which must have a text.
func (k *task) expectStoredFailure(part string) {
	k.t.Helper()
	var err error
	wait.Until(k.t, "an error", func() bool {
		var batch connect.Batch
		if batch, err = k.read(); err == nil {
			k.stored = append(k.stored, batch.Records...)
			k.store(batch.Offsets)
		}
		return err != nil
	})
	k.crash()
	if !strings.Contains(err.Error(), part) {
		k.t.Fatalf("got %v, want %s", err, part)
	}
}

// events describes records by their operation and row, without tombstones.
func events(records []connect.Record) (texts []string) {
	for _, r := range records {
		if e, ok := r.Value.Value.(*connect.Struct); ok {
			text := e.Get("op").(string)
			if row, ok := e.Get("after").(*connect.Struct); ok {
				text += fmt.Sprint(row.Values)
			} else if key, ok := r.Key.Value.(*connect.Struct); ok {
				text += fmt.Sprint(key.Values)
			}
			texts = append(texts, text)
		}
	}
	return texts
}

func (k *task) expect(want ...string) {
	k.t.Helper()
	k.catchUp()
	if got := events(k.stored); !slices.Equal(got, want) {
		k.t.Fatalf("got the events\n%q, want\n%q", got, want)
	}
	k.stored = nil
}

func (k *task) gauge(name string) float64 {
	families, _ := k.metrics.Gather()
	for _, f := range families {
		if f.GetName() == name {
			return f.Metric[0].GetGauge().GetValue()
		}
	}
	k.t.Fatalf("there is no metric %s", name)
	return 0
}
