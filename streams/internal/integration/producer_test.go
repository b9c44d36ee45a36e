package integration

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func (e *env) producer(topic streams.Topic[string, string], opts ...streams.Option) *streams.Producer[string, string] {
	e.Helper()
	p, err := streams.NewProducer(topic, e.connection(opts...)...)
	e.Must(err)
	e.Cleanup(p.Close)
	return p
}

func (b *logBuffer) option() streams.Option {
	return streams.Logger(slog.New(slog.NewTextHandler(b, nil)))
}

// recreateCompacted deletes a topic and creates it again, compacted.
func (e *env) recreateCompacted(topic string, partitions int32) {
	e.Helper()
	_, err := e.Admin.DeleteTopic(e.Context(), topic)
	e.Must(err)
	wait.NoError(e, func() error {
		_, err := e.Admin.CreateTopic(e.Context(), partitions, 1, map[string]*string{"cleanup.policy": new("compact")}, topic)
		return err
	})
}

func TestProducerFollowsItsTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 13)
		p := e.producer(in.WithPartitioner(streams.CRC32()).WithTime(func(v string) time.Time { return time.UnixMilli(int64(len(v))) }))
		e.Must(p.Send(t.Context(), "a", "four"))
		e.Must(p.SendRecords(t.Context(), streams.Record[string, string]{Key: "a", Time: time.UnixMilli(7)}))
		e.Must(p.Delete(t.Context(), "a"))
		err := p.SendRecords(t.Context(), streams.Record[string, string]{Key: "a"}, streams.Record[string, string]{Time: time.UnixMilli(-5)})
		if err == nil || !strings.Contains(err.Error(), "record 1") {
			t.Errorf("got %v, want an error for the time of record 1", err)
		}
		e.Must(p.Send(t.Context(), "a", "last"))

		written := e.output("in")
		written.awaitValues(4)
		r := written.records
		if r[0].Partition != 10 || r[0].Timestamp.UnixMilli() != 4 || r[1].Timestamp.UnixMilli() != 7 {
			t.Errorf("got partition %d and the times %v and %v, want 10, 4 ms and 7 ms", r[0].Partition, r[0].Timestamp, r[1].Timestamp)
		}
		if r[1].Value == nil || r[2].Value != nil || string(r[3].Value) != "last" {
			t.Errorf("the values are %#v, %#v and %q, want an empty one, a null and the last", r[1].Value, r[2].Value, r[3].Value)
		}
	})
}

func TestProducerReportsFailures(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		err := e.producer(streams.NewTopic("missing", streams.String, streams.String)).Send(t.Context(), "k", "v")
		if err == nil || !strings.Contains(err.Error(), "moldau topic create missing") {
			t.Errorf("got %v, want the advice to create the topic", err)
		}
		var log logBuffer
		broken := in.WithPartitioner(streams.NewPartitioner("broken", func([]byte, int32) int32 { panic("boom") }))
		if err := e.producer(broken, log.option()).Send(t.Context(), "k", "v"); err == nil || !strings.Contains(log.String(), "boom") {
			t.Errorf("got %v and the log %q, want an error and the panic", err, log.String())
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := e.producer(in, streams.ClientOptions(kgo.Dialer(refuse))).Send(ctx, "k", "v"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a broker, got %v", err)
		}
		if _, err := streams.NewProducer(in, streams.ExactlyOnce()); err == nil {
			t.Error("ExactlyOnce is accepted, and has no effect")
		}
	})
}

func TestProducerGoesOnInARecreatedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		p := e.producer(in)
		e.Must(p.Send(t.Context(), "k", "old"))
		e.recreateCompacted("in", 1)
		wait.NoError(e, func() error { return p.Send(t.Context(), "k", "new") })
		if got := e.output("in").awaitValues(1); got[0] != "new" {
			t.Errorf("the topic has %q", got)
		}
	})
}
