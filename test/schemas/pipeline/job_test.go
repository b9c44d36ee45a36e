//go:build manual && unix

package pipeline

import (
	"context"

	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/streams"
)

type key struct {
	ID int32 `avro:"id"`
}

// change is what a job needs of Debezium's envelope.
type change[Row any] struct {
	After *Row `avro:"after"`
}

// startFirstJob starts the job that was written for the table's first columns.
func (r *rig) startFirstJob() (stop func()) {
	type row struct {
		ID    int32 `avro:"id"`
		Cents int64 `avro:"cents"`
	}
	type entry struct {
		Order int32 `avro:"order_id"`
		Gross int64 `avro:"gross"`
	}
	return startJob(r, func(o row) entry { return entry{o.ID, 2 * o.Cents} })
}

// startSecondJob starts the next release of the job, which passes on the added columns.
func (r *rig) startSecondJob() (stop func()) {
	type row struct {
		ID    int32   `avro:"id"`
		Cents int64   `avro:"cents"`
		Note  *string `avro:"note"`
		Tier  string  `avro:"tier"`
	}
	type entry struct {
		Order int32   `avro:"order_id"`
		Gross int64   `avro:"gross"`
		Note  *string `avro:"note"`
		Tier  string  `avro:"tier,default=basic"`
	}
	return startJob(r, func(o row) entry { return entry{o.ID, 2 * o.Cents, o.Note, o.Tier} })
}

func startJob[Row, Entry any](r *rig, book func(Row) Entry) (stop func()) {
	registry := serde.NewRegistry(r.registry)
	in := streams.NewTopic(changes, serde.Avro[key](registry, changes+"-key"), serde.Avro[change[Row]](registry, changes+"-value"))
	out := streams.NewTopic(ledger, serde.Avro[key](registry, ledger+"-key"), serde.Avro[Entry](registry, ledger+"-value"))
	app := must(streams.New("pipeline", func(b *streams.Builder) {
		streams.FlatMapValues(streams.From(b, in), func(c change[Row]) []Entry { return []Entry{book(*c.After)} }).To(out)
	}, streams.Brokers(r.broker.Addrs()...), streams.StateDir(r.TempDir()), streams.ExactlyOnce()))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := app.Run(ctx); err != nil {
			r.Errorf("the job: %v", err)
		}
	}()
	stop = func() { cancel(); <-done }
	r.Cleanup(stop)
	return stop
}
