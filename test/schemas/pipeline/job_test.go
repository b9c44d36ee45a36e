//go:build manual && linux

package pipeline

import (
	"context"

	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/streams"
)

type key struct {
	ID int32 `avro:"id"`
}

// startFirstJob starts the job that was written for the table's first columns.
func (r *rig) startFirstJob() (stop func()) {
	type row struct {
		ID    int32 `avro:"id"`
		Cents int64 `avro:"cents"`
	}
	type change struct {
		After *row `avro:"after"`
	}
	type entry struct {
		Order int32 `avro:"order_id"`
		Gross int64 `avro:"gross"`
	}
	return startJob(r, func(c change) entry { return entry{c.After.ID, 2 * c.After.Cents} })
}

// startSecondJob starts the next release of the job, which passes on the added columns.
func (r *rig) startSecondJob() (stop func()) {
	type row struct {
		ID    int32   `avro:"id"`
		Cents int64   `avro:"cents"`
		Note  *string `avro:"note"`
		Tier  string  `avro:"tier"`
	}
	type change struct {
		After *row `avro:"after"`
	}
	type entry struct {
		Order int32   `avro:"order_id"`
		Gross int64   `avro:"gross"`
		Note  *string `avro:"note"`
		Tier  string  `avro:"tier,default=basic"`
	}
	return startJob(r, func(c change) entry { return entry{c.After.ID, 2 * c.After.Cents, c.After.Note, c.After.Tier} })
}

func startJob[Change, Entry any](r *rig, book func(Change) Entry) (stop func()) {
	registry := serde.NewRegistry(r.registry)
	in := streams.NewTopic(changes, serde.Avro[key](registry, changes+"-key"), serde.Avro[Change](registry, changes+"-value"))
	out := streams.NewTopic(ledger, serde.Avro[key](registry, ledger+"-key"), serde.Avro[Entry](registry, ledger+"-value"))
	app := must(streams.New("pipeline", func(b *streams.Builder) {
		streams.MapValues(streams.From(b, in), book).To(out)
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
