//go:build manual && unix

package copy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// A trial is the run of one seed. The statements follow from the seed, but not the timing of processes.
type trial struct {
	*generator
	product  product
	t        *testing.T
	name     string // of the source connector, its topics and its slot
	worker   *worker
	sinks    []string
	restored bool // the copy's tables have the source's definitions
}

// A product is the part of a trial that depends on the kind of database.
type product interface {
	createSchema()
	// sourceConfig completes the settings that all sources have.
	sourceConfig(common settings) settings
	sinkOf(schema string) settings
	// advance takes the nth of the trial's steps.
	advance(n int)
	// markEnd returns the check that the source connector has stored all changes so far.
	markEnd() func() error
	copiedTables() []*table
	// rows returns a table's rows in both databases as sorted texts.
	rows(*table) (source, copied []string)
}

// steps is how many transactions a trial runs while the connectors work.
const steps = 150

func (r *trial) startWorker(port int) {
	// A worker that was killed keeps its tasks until its sessions end.
	quick := settings{"session.timeout.ms": "3000", "consumer.session.timeout.ms": "3000", "consumer.heartbeat.interval.ms": "500"}
	if !r.keyless && r.oneIn(4) { // without a key, a repeated record is a repeated row
		quick["exactly.once.source.support"] = "disabled"
	}
	r.worker = startWorker(r.t, r.name, port, quick)
	r.note("restored=%v awkward=%v worker=%v", r.restored, r.awkward, quick)
}

func newTrial(t *testing.T, seed int, types []sqlType) *trial {
	g := &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), types: types}
	g.awkward, g.oddNames, g.keyless = g.oneIn(8), g.oneIn(2), g.oneIn(3)
	return &trial{generator: g, t: t, name: fmt.Sprint("s", seed), restored: g.oneIn(2)}
}

func (r *trial) note(format string, args ...any) {
	if *statements {
		r.t.Log(strings.ReplaceAll(fmt.Sprintf(format, args...), largeText[:8000], "..."))
	}
}

func (r *trial) run() (outcome, cause string) {
	r.product.createSchema()
	if err := r.createConnectors(); err != nil {
		if !errors.As(err, new(*refusal)) {
			r.t.Fatal(err)
		}
		return refused, err.Error()
	}
	for n := range steps {
		r.disturb()
		r.product.advance(n)
		time.Sleep(time.Duration(r.IntN(20)) * time.Millisecond) // so that the connectors work during the load
	}
	return r.awaitOutcome()
}

func (r *trial) createConnectors() error {
	nulls := settings{"value.converter": "JsonConverter", "value.converter.replace.null.with.default": "false"}
	source := r.product.sourceConfig(settings{
		"topic.creation.default.partitions": pick(r.generator, list("1", "1", "3")),
		"max.batch.size":                    pick(r.generator, list("3", "2048")),
		"incremental.snapshot.chunk.size":   pick(r.generator, list("7", "1024")),
		"tombstones.on.delete":              fmt.Sprint(!r.oneIn(4)),
	})
	configs := map[string]settings{r.name: source, r.name + "-public": r.product.sinkOf("public")}
	if r.keyless {
		configs[r.name+"-logs"] = with(r.product.sinkOf("logs"), settings{"insert.mode": "insert", "pk.mode": "none", "delete.enabled": "false"})
	}
	names := slices.Sorted(maps.Keys(configs))
	r.sinks = names[1:]
	for _, name := range names {
		r.note("%s: %v", name, configs[name])
		if err := r.worker.create(name, with(configs[name], nulls)); err != nil {
			return err
		}
	}
	return nil
}

// disturb sometimes kills the worker, or asks for a snapshot. That can be refused, or come too early.
func (r *trial) disturb() {
	switch n := r.IntN(steps); {
	case n == 0:
		r.killWorker()
	case n < 4:
		copied := pick(r.generator, r.product.copiedTables())
		ctx, cancel := context.WithTimeout(r.t.Context(), 5*time.Second)
		defer cancel()
		err := r.worker.request(ctx, "POST", "/connectors/"+r.name+"/snapshots", settings{"table": copied.schema + "." + copied.name}, nil)
		r.note("-- snapshot of %s: %v", copied, err)
	}
}

func (r *trial) killWorker() {
	r.note("-- killing the worker")
	r.worker.Kill()
	r.worker.start()
}
