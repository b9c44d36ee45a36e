package integration

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

var (
	discard = slog.New(slog.DiscardHandler)
	errBad  = errors.New("bad value")
)

func rejectBad(policy streams.ErrorPolicy) func(*streams.Builder) {
	return func(b *streams.Builder) {
		b.OnError(policy)
		streams.TryMapValues(streams.From(b, in), func(_, value string) (string, error) {
			return value, expect(value != "bad", "%w", errBad)
		}).To(out)
	}
}

func TestErrorPolicies(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("dead", 1))
		good := e.output("out")
		produce := func() { e.Produce(record("in", "k", "a"), record("in", "k", "bad"), record("in", "k", "b")) }

		produce()
		err := e.start(rejectBad(streams.Stop()), streams.ExactlyOnce()).wait()
		if failed, ok := errors.AsType[*streams.RecordError](err); !ok || failed.Topic != "in" || failed.Offset != 1 || !errors.Is(err, errBad) {
			t.Fatalf("Run returned %v, want a RecordError for offset 1", err)
		}

		skipping := e.start(rejectBad(streams.Skip()), streams.ExactlyOnce())
		good.awaitValues(2)
		skipping.stop()
		skipping.wantMetric("skipped_records_total", 1)

		produce()
		sending := e.start(rejectBad(streams.DeadLetter("dead")), streams.ExactlyOnce())
		got, dead := good.awaitValues(4), e.output("dead").awaitValues(1)
		if !slices.Equal(got, []string{"a", "b", "a", "b"}) || !slices.Equal(dead, []string{"bad"}) {
			t.Errorf("the output is %q, and the dead letters are %q", got, dead)
		}
		sending.awaitTasks(1, 0)
		sending.wantMetric("dead_lettered_records_total", 1)
		sending.wantMetric("processed_records_total", 3)
		sending.wantMetric("tasks", 1)
		sending.wantMetric("phase", 1)
	})
}

func TestRejectedWriteStopsTheApplication(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 1, embedded.Topic("prices", 1))
		a := e.start(func(b *streams.Builder) { streams.From(b, in).To(prices) }, guarantee)
		a.awaitTasks(1, 0)
		// The application has read the settings, so it is the broker that rejects the record.
		_, err := e.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "prices")
		e.Must(err)
		e.Produce(&kgo.Record{Topic: "in", Value: []byte("no key")})
		a.awaitError(`writing to topic "prices"`, "needs a key")
		if offsets, err := e.Admin.FetchOffsets(t.Context(), "app"); len(offsets) > 0 {
			t.Errorf("the group has committed %v (%v), so the record is lost", offsets, err)
		}
	})
}

func TestPolicyAppliesToOutputThatTheTopicWouldReject(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 1, "cleanup.policy=compact", "message.timestamp.before.max.ms=3600000"))
		timed := in.WithTime(func(offset string) time.Time {
			d, _ := time.ParseDuration(offset)
			return time.Now().Add(d)
		})
		e.Produce(&kgo.Record{Topic: "in", Value: []byte("0s")})
		for _, offset := range []string{"2h", "-2h", "1m"} {
			e.Produce(record("in", "k", offset))
		}
		a := e.start(func(b *streams.Builder) {
			b.OnError(streams.Skip())
			streams.From(b, timed).To(prices)
		})
		e.output("prices").awaitValues(1)
		a.wantMetric("skipped_records_total", 3)
	})
}

func TestStopFinishesConcurrentCalls(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		called, release := make(chan struct{}), make(chan struct{})
		a := e.start(func(b *streams.Builder) {
			streams.MapConcurrent(streams.From(b, in), "slow", 1, func(ctx context.Context, _, value string) (string, error) {
				close(called)
				<-release
				return value, ctx.Err()
			}).To(out)
		}, streams.ExactlyOnce(), streams.CommitInterval(time.Minute))
		e.Produce(record("in", "k", "x"))
		e.await(called, "the call")
		a.cancel()
		close(release)
		e.Must(a.wait())
		e.output("out").awaitValues(1)
	})
}

func TestStopWhileBrokersAreDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		a := e.start(count(), streams.CommitInterval(time.Hour))
		e.produceKeys(keys)
		wait.NoError(e, func() error { return expect(a.Stats().Processed == keys, "the records are not processed") })
		a.network.cut()
		a.stop()
		a.awaitLog("stopping without a last commit")
		e.wantEachOnce(e.startIn(a.dir, count()), 1, 1)
	})
}

func TestCoordinatorHangs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2, embedded.Nodes(3))
		a := e.start(count(), streams.ExactlyOnce(), streams.ClientOptions(kgo.RequestTimeoutOverhead(time.Second)))
		a.awaitTasks(2, 0)
		coordinator := e.Admin.FindGroupCoordinators(t.Context(), "app")["app"]
		e.Must(coordinator.Err)
		a.network.hang(e.Addrs()[coordinator.NodeID-1])
		e.Must(e.Stop(int(coordinator.NodeID)))
		// The instance shares its tasks only if it finds the new coordinator.
		e.start(count(), streams.ExactlyOnce())
		a.awaitTasks(1, 0)
		e.produceKeys(keys)
		e.output("out").awaitCounts(keys, 1)
	})
}

func TestStartWaitsForBrokers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.Must(e.Stop())
		a, b := e.start(copyThrough), e.start(copyThrough)
		a.awaitLog("cannot reach a broker")
		b.stop()
		e.Must(e.Restart(t.Context()))
		a.awaitTasks(1, 0)
		if err := a.Run(t.Context()); err == nil {
			t.Error("a second Run returned no error")
		}
	})
}

func TestGroupOfOtherConsumers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.produceKeys(1)
		e.NewClient(kgo.ConsumerGroup("app"), kgo.ConsumeTopics("in")).PollFetches(t.Context())
		e.start(copyThrough).awaitError("give the application another name")
	})
}

func TestOptionErrors(t *testing.T) {
	for want, opt := range map[string]streams.Option{
		"at least one host:port":     streams.Brokers(),
		"addresses in Brokers":       streams.Brokers("host:port"),
		"name a directory":           streams.StateDir(""),
		"CommitInterval is 0s":       streams.CommitInterval(0),
		"at least 16 MiB":            streams.MemoryBudget(256),
		"Standbys is -1":             streams.Standbys(-1),
		"Replicas is 0":              streams.Replicas(0),
		"SessionTimeout is 6ns":      streams.SessionTimeout(6),
		"Logger is nil":              streams.Logger(nil),
		"kgo.ConsumerGroup":          streams.ClientOptions(kgo.ConsumerGroup("g")),
		"kgo.ConsumeTopics":          streams.ClientOptions(kgo.ConsumeTopics("t")),
		"kgo.TransactionalID":        streams.ClientOptions(kgo.TransactionalID("t")),
		"kgo.DisableIdempotentWrite": streams.ClientOptions(kgo.DisableIdempotentWrite()),
		"kgo.ManualFlushing":         streams.ClientOptions(kgo.ManualFlushing()),
	} {
		// The dialer keeps a client that an option sets to work off the network.
		offline := streams.ClientOptions(kgo.Dialer(refuse))
		if _, err := streams.New("app", copyThrough, streams.StateDir(t.TempDir()), offline, opt); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New returned %v, want an error with %q", err, want)
		}
	}
}

func refuse(context.Context, string, string) (net.Conn, error) { return nil, errCutOff }
