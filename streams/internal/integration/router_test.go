package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// routeByKey writes each record to the topic that its key names.
func routeByKey(b *streams.Builder) {
	b.OnError(streams.Decide(func(streams.Failure) streams.ErrorPolicy { return streams.DeadLetter("dead") }))
	streams.From(b, in).ToEach(func(r streams.Record[string, string]) (streams.Topic[string, string], error) {
		return streams.NewTopic(r.Key, streams.String, streams.String), nil
	})
}

func wantDeadLetters(dead *output, causes ...string) {
	dead.Helper()
	dead.awaitValues(len(causes))
	for i, want := range causes {
		if got := string(dead.records[i].Headers[0].Value); !strings.Contains(got, want) {
			dead.Errorf("dead letter %d has the cause %q, want %q", i, got, want)
		}
	}
}

func TestChosenTopicsAreLookedUpAndNeverCreated(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("dead", 1), embedded.Topic("small", 1, "max.message.bytes=2000"))
		large := strings.Repeat("x", 100_000)
		e.Produce(record("in", "later", "1"), record("in", "__consumer_offsets", "2"), record("in", "small", large), record("in", "out", large))
		e.start(routeByKey, streams.ExactlyOnce())
		wantDeadLetters(e.output("dead"), `topic "later" does not exist`, "take no records", "takes at most")
		if got := e.output("out").awaitValues(1); got[0] != large {
			t.Errorf("the output has %d bytes", len(got[0]))
		}
		e.CreateTopic("later", 2)
		e.Produce(record("in", "later", "3"))
		if got := e.output("later").awaitValues(1); got[0] != "3" {
			t.Errorf("the new topic has %q", got)
		}
	})
}

func TestChosenInputIsWrittenWithAWarning(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("back", 1))
		e.Produce(record("in", "back", "1"))
		a := e.start(func(b *streams.Builder) {
			back := streams.NewTopic("back", streams.String, streams.String)
			streams.From(b, in).ToEach(func(streams.Record[string, string]) (streams.Topic[string, string], error) { return back, nil })
			streams.From(b, back).To(out)
		})
		a.awaitLog("ToEach writes to an input of the application")
		e.output("out").awaitValues(1)
	})
}

func TestChosenTopicsAreWrittenExactlyOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("dead", 1))
		e.Produce(record("in", "out", "1"))
		// The first instance is cut off with the record in its transaction.
		a := e.start(routeByKey, streams.ExactlyOnce(), streams.SessionTimeout(time.Second), streams.CommitInterval(time.Hour),
			streams.ClientOptions(kgo.TransactionTimeout(15*time.Minute)))
		wait.NoError(e, func() error {
			ends, err := e.Admin.ListEndOffsets(t.Context(), "out")
			return errors.Join(err, expect(ends["out"][0].Offset > 0, "nothing is written"))
		})
		a.freezeAt(kmsg.Heartbeat)
		e.start(routeByKey, streams.ExactlyOnce())
		e.Produce(record("in", "out", "2"))
		if got := e.output("out").awaitValues(2); !slices.Equal(got, []string{"1", "2"}) {
			t.Errorf("the output is %q", got)
		}
	})
}

func TestChosenTopicWithoutTheRightFailsItsRecord(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.User("app", "secret"),
			embedded.Topic("in", 1), embedded.Topic("dead", 1), embedded.Topic("readable", 1), embedded.Topic("hidden", 1),
			embedded.Allow("app", "topic:in", "Read", "Write"), embedded.Allow("app", "topic:dead", "Read", "Write"),
			embedded.Allow("app", "topic:readable", "Read"), embedded.Allow("app", "topic:missing", "Write"),
			embedded.Allow("app", "topic:app-*", "All"), embedded.Allow("app", "group:app", "Read"))
		e := &env{T: t, Cluster: cluster.As("app")}
		e.Produce(record("in", "readable", "1"), record("in", "hidden", "2"), record("in", "missing", "3"))
		e.start(routeByKey, streams.ClientOptions(e.ClientOptions("app")...))
		wantDeadLetters(e.output("dead"), `needs Write on topic "readable"`, `needs Write on topic "hidden"`, `topic "missing" does not exist`)
	})
}

func TestBackoffHoldsUpOnlyItsTask(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 2)
		var calls atomic.Int32
		define := func(b *streams.Builder) {
			s := streams.From(b, in)
			s.To(out)
			b.OnErrorIn(streams.RetryAfter(time.Hour), func() {
				s.ForEach(func(_ context.Context, r streams.Record[string, string]) error {
					if r.Value != "bad" {
						return nil
					}
					return fmt.Errorf("failure %d", calls.Add(1))
				})
			})
		}
		a := e.start(define, guarantee, stuckSoon, streams.ClientOptions(kgo.TransactionTimeout(3*time.Second)))
		e.produceTo(0, "bad")
		a.awaitLog("a step failed; retrying")
		e.produceTo(1, "good")
		e.awaitCommitted(1, 1)
		a.stop()
		if got := e.committed(0); got != 0 || calls.Load() == 0 {
			t.Errorf("after %d calls, the failing record's partition is committed at %d", calls.Load(), got)
		}
	})
}
