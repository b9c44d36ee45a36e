package schemas

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/wait"
)

type order struct {
	ID   int64  `avro:"id"`
	Item string `avro:"item"`
}

// orderSchema is the schema of a table's rows as change capture writes it.
const orderSchema = `{"type":"record","name":"Value","namespace":"db.orders","fields":[{"name":"id","type":"int"},
	{"name":"item","type":["null","string"],"default":null}]}`

type fields = map[string]any

// A job copies a table of orders, and skips the records that fail.
type job struct {
	app  *streams.App
	done chan struct{}
	err  error // of Run, once done is closed
}

func startJob(t *testing.T, f *fixture) *job {
	r := f.registry()
	app := must(streams.New("copy", func(b *streams.Builder) {
		b.OnError(streams.Skip())
		in := streams.NewTopic("in", streams.String, serde.Avro[order](r, "in-value"))
		streams.TableFrom(b, in, "orders", streams.EveryUpdate()).Stream().To(streams.NewTopic("out", streams.String, serde.Avro[order](r, "out-value")))
	}, streams.Brokers(f.cluster.Addrs()...), streams.StateDir(t.TempDir()), streams.Logger(slog.New(slog.DiscardHandler))))

	j := &job{app: app, done: make(chan struct{})}
	go func() {
		defer close(j.done)
		j.err = app.Run(t.Context())
	}()
	t.Cleanup(func() { <-j.done })
	return j
}

func TestStreamsNeverSkipsForTheRegistry(t *testing.T) {
	f := start(t, embedded.Topic("in", 1), embedded.Topic("out", 1))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	kafka := must(kgo.NewClient(kgo.SeedBrokers(f.cluster.Addrs()...), kgo.DefaultProduceTopic("in"), kgo.ConsumeTopics("out")))
	defer kafka.Close()
	value := must(serde.Avro[fields](f.registry(), "in-value", serde.WithSchema(orderSchema)).Encode(nil, fields{"id": 1, "item": "tea"}))
	headers := []kgo.RecordHeader{{Key: schema.ValueHeader, Value: value[:5]}, {Key: "trace"}}
	must(kafka.ProduceSync(ctx,
		&kgo.Record{Key: []byte("prefix"), Value: value},
		&kgo.Record{Key: []byte("garbage"), Value: []byte{0, 0, 255, 255, 255}},
		&kgo.Record{Key: []byte("header"), Value: value[5:], Headers: headers},
		&kgo.Record{Key: []byte("prefix")},
	).First())

	f.status.Store(http.StatusUnauthorized)
	j := startJob(t, f)
	wait.Until(t, "the job to stop", func() bool { return isClosed(j.done) })
	if failed, ok := errors.AsType[*streams.RecordError](j.err); !ok || failed.Offset != 0 {
		t.Fatalf("with a rejected login, Run returned %v", j.err)
	}

	f.status.Store(http.StatusServiceUnavailable)
	before := f.requests.Load()
	j = startJob(t, f)
	wait.Until(t, "a retry", func() bool { return f.requests.Load() >= before+2 })
	f.status.Store(0)
	var out []*kgo.Record
	for len(out) < 3 && ctx.Err() == nil {
		out = append(out, kafka.PollFetches(ctx).Records()...)
	}
	if len(out) != 3 || j.app.Stats().Skipped != 1 {
		t.Fatalf("%d records written, %d skipped; want 3 and 1", len(out), j.app.Stats().Skipped)
	}
	for _, r := range out[:2] {
		if got, err := serde.Avro[order](f.registry(), "out-value").DecodeValue(r); err != nil || got != (order{1, "tea"}) {
			t.Errorf("%s: decoded %v, %v", r.Key, got, err)
		}
	}
	if len(out[1].Headers) != 1 || out[2].Value != nil {
		t.Errorf("headers are %v, and the tombstone is %q", out[1].Headers, out[2].Value)
	}
	subjects, versions := must(f.direct.Subjects(ctx)), must(f.direct.SubjectVersions(ctx, "in-value"))
	if !slices.Equal(subjects, []string{"copy-in-value", "in-value", "out-value"}) || len(versions) != 1 {
		t.Errorf("subjects are %v, and the input's versions %v", subjects, versions)
	}
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
