package connect_test

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/mirror"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestMirrorCopiesTopics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		a := newMirrorSite(t, embedded.Topic("orders", 2, "retention.ms=-1", "segment.ms=7200000", "unclean.leader.election.enable=true", "message.timestamp.after.max.ms="+strconv.FormatInt(math.MaxInt64, 10)),
			embedded.Topic("stamped", 1, "message.timestamp.type=LogAppendTime"),
			embedded.Topic("secret", 1), embedded.Topic("connect-offsets", 1), embedded.Topic("mm2-offset-syncs.b.internal", 1))
		b := newMirrorSite(t, embedded.Config("log.message.timestamp.type", "LogAppendTime"), embedded.Config("log.message.timestamp.before.max.ms", "1000"))
		a.Produce(
			&kgo.Record{Topic: "orders", Key: []byte("tombstone"), Timestamp: time.UnixMilli(1234)},
			&kgo.Record{Topic: "orders", Key: []byte{}, Value: []byte{}, Timestamp: time.Now().Add(48 * time.Hour)},
			&kgo.Record{Topic: "orders", Partition: 1, Value: []byte{0xff}, Headers: []kgo.RecordHeader{{Key: "h"}, {Key: "h", Value: []byte{}}, {Key: "i", Value: []byte{0xfe}}}},
			&kgo.Record{Topic: "stamped", Value: []byte("x")})
		producer := a.NewClient(kgo.TransactionalID("p"))
		a.transact(producer, kgo.TryAbort, recordsOf("orders", "aborted")...)
		a.transact(producer, kgo.TryCommit, recordsOf("orders", "committed")...)

		b.mirror(a, "source.cluster.alias=a", "tasks.max=2", "topics.exclude=sec.*,connect-.*")
		b.awaitCopy(a, "orders", "a.orders", 0)
		b.awaitCopy(a, "orders", "a.orders", 1)
		b.awaitCopy(a, "stamped", "a.stamped", 0)
		b.awaitConfig("a.orders", "retention.ms", "-1")
		b.awaitConfig("a.orders", "unclean.leader.election.enable", "false")

		a.CreateTopic("later", 1)
		_, err := a.Admin.UpdatePartitions(t.Context(), 4, "orders")
		a.Must(err)
		a.Client = a.NewClient()
		a.Produce(&kgo.Record{Topic: "orders", Partition: 3, Value: []byte("added")}, &kgo.Record{Topic: "later", Value: []byte("new")})
		a.alterConfig("orders", kadm.SetConfig, "max.message.bytes", "2000000")
		a.alterConfig("orders", kadm.DeleteConfig, "segment.ms", "")
		b.awaitCopy(a, "orders", "a.orders", 3)
		b.awaitValues("a.later", "new")
		b.awaitConfig("a.orders", "max.message.bytes", "2000000")
		b.awaitConfig("a.orders", "segment.ms", "604800000")

		// Other tasks resume the partitions.
		b.mirror(a, "source.cluster.alias=a", "tasks.max=3", "topics.exclude=sec.*,connect-.*")
		b.awaitText("/status", `"id":2`)
		for partition := range int32(4) {
			a.Produce(&kgo.Record{Topic: "orders", Partition: partition, Value: []byte("last")})
			b.awaitCopy(a, "orders", "a.orders", partition)
		}
		b.await("the topics", "[a.later a.orders a.stamped w1 w2 w3]", b.topics)
	})
}

func TestMirrorBothWaysUnderPrefixes(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		a, b := newMirrorSite(t, embedded.Topic("t", 1)), newMirrorSite(t, embedded.Topic("t", 1))
		a.Produce(recordsOf("t", "from a")...)
		b.Produce(recordsOf("t", "from b")...)
		b.mirror(a, "source.cluster.alias=a", "target.cluster.alias=b")
		a.mirror(b, "source.cluster.alias=b", "target.cluster.alias=a")
		b.awaitValues("a.t", "from a")
		a.awaitValues("b.t", "from b")
		// Once these are mirrored, both mirrors have seen the copies above.
		a.CreateTopic("u", 1)
		b.CreateTopic("u", 1)
		b.await("the topics of b", "[a.t a.u t u w1 w2 w3]", b.topics)
		a.await("the topics of a", "[b.t b.u t u w1 w2 w3]", a.topics)
	})
}

func TestMirrorBothWaysUnderTheSameNames(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		a, b := newMirrorSite(t, embedded.Topic("t", 1, "retention.ms=-1")), newMirrorSite(t)
		b.mirror(a, "replication.policy.class=identity")
		a.mirror(b, "replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy")
		// Each record follows a copy, so when it arrives, that copy has had its chance to return.
		var want []string
		for i, from := range []*mirrorSite{a, b, a, b} {
			want = append(want, fmt.Sprint(i))
			from.Produce(recordsOf("t", want[i])...)
			a.awaitValues("t", want...)
			b.awaitValues("t", want...)
		}
		b.alterConfig("t", kadm.SetConfig, "segment.ms", "7200000")
		a.awaitConfig("t", "segment.ms", "7200000")
		a.awaitConfig("t", "retention.ms", "-1")
		b.awaitConfig("t", "retention.ms", "-1")
	})
}

func TestMirrorReportsWhatTheSourceHasLost(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		a, b := newMirrorSite(t, embedded.Topic("t", 1)), newMirrorSite(t)
		restartAt := func(offset int64) {
			b.stopMirror()
			b.call("PATCH", "/offsets", map[string]any{"offsets": []any{map[string]any{
				"partition": map[string]any{"cluster": "source", "topic": "t", "partition": 0}, "offset": map[string]any{"offset": offset},
			}}})
			b.call("PUT", "/resume", nil)
		}
		a.Produce(recordsOf("t", "0", "1")...)
		b.mirror(a)
		b.awaitValues("source.t", "0", "1")

		b.stopMirror()
		a.Produce(recordsOf("t", "2", "3", "4")...)
		a.trim("t", 3)
		b.call("PUT", "/resume", nil)
		b.awaitText("/status", "deleted before they were mirrored")
		b.awaitValues("source.t", "0", "1")
		restartAt(3) // as MirrorMaker 2 would have stored it
		b.awaitValues("source.t", "0", "1", "4")

		a.recreate("t")
		a.Client = a.NewClient()
		again := strings.Fields("a b c d e f g") // more than before, so that the stored offset is in range
		a.Produce(recordsOf("t", again...)...)
		b.awaitText("/status", "deleted and created again")
		b.stopMirror()
		b.call("PUT", "/resume", nil)
		b.awaitText("/status", "deleted and created again")
		b.awaitValues("source.t", "0", "1", "4")
		restartAt(-1)
		b.awaitValues("source.t", append([]string{"0", "1", "4"}, again...)...)
	})
}

func TestMirrorTranslatesGroupOffsets(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		a, b := newMirrorSite(t, embedded.Topic("t", 1)), newMirrorSite(t)
		settings := []string{"replication.policy.class=identity", "provenance.header.enabled=false", "sync.group.offsets.enabled=true", "source.cluster.max.poll.records=50"}
		producer := a.NewClient(kgo.TransactionalID("p"))
		const spansMax = 256          // of the mirror's index
		for i := range 2 * spansMax { // so many that the old spans are merged
			a.transact(producer, kgo.TransactionEndTry(i%7 != 0), recordsOf("t", fmt.Sprint(i, "a"), fmt.Sprint(i, "b"))...)
		}
		b.mirror(a, settings...)
		b.awaitCopy(a, "t", "t", 0)
		sources, targets := a.read("t", 0), b.read("t", 0)
		// awaitGroup waits until a group is to read record i next, and fails if it is ever beyond.
		awaitGroup := func(group string, i int) {
			t.Helper()
			b.await("the next record of "+group, i, func() any {
				offset := b.committed(group, "t")
				next, _ := slices.BinarySearchFunc(targets, offset, func(r *kgo.Record, offset int64) int { return int(r.Offset - offset) })
				if offset < 0 {
					return "none"
				} else if next > i && group != "rewound" {
					t.Fatalf("group %s skips from record %d to %d", group, i, next)
				}
				return next
			})
		}
		end := sources[len(sources)-1].Offset + 2
		a.commit("rewound", "t", end)
		a.commit("console-consumer-1", "t", end)
		awaitGroup("rewound", len(sources))

		member := b.NewClient(kgo.ConsumerGroup("active"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		b.Must(member.PollRecords(t.Context(), 1).Err())
		a.commit("active", "t", end)
		b.commit("moved", "t", targets[9].Offset)
		a.commit("moved", "t", sources[5].Offset)

		// A task that restarts before it has saved its index translates the latest offsets too early.
		b.awaitText("/offsets", fmt.Sprintf(`"records":%d,"spans"`, len(sources)))
		b.mirror(a, append(settings, "tasks.max=2")...)
		b.awaitText("/status", `"id":1`)
		a.commit("rewound", "t", sources[7].Offset)
		places := []int{0, 1, 2, 3, 4, 5, 6, 101, 202, 303, 404}
		for _, i := range places {
			a.commit(fmt.Sprint("g", i), "t", sources[i].Offset)
		}
		for _, i := range places {
			awaitGroup(fmt.Sprint("g", i), i)
		}
		awaitGroup("rewound", 7)
		awaitGroup("moved", 9)
		for _, group := range []string{"active", "console-consumer-1"} {
			if offset := b.committed(group, "t"); offset != -1 {
				t.Errorf("group %s has offset %d on the target", group, offset)
			}
		}
	})
}

func TestMirrorValidate(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		a, b := newMirrorSite(t), newMirrorSite(t)
		b.start()
		for want, cfg := range map[string]map[string]string{
			"mirrored into itself":              mirrorConfig(b, "replication.policy.class=identity"),
			"is not one of PLAINTEXT":           mirrorConfig(a, "source.cluster.security.protocol=SASL_PLAINTEXT2"),
			"would not use SSL":                 mirrorConfig(a, "source.consumer.security.protocol=SSL"),
			"Java classes cannot be loaded":     mirrorConfig(a, "topic.filter.class=com.example.Filter"),
			"no lookaround":                     mirrorConfig(a, "topics=(?!x).*"),
			"give each cluster its own":         mirrorConfig(a, "target.cluster.alias=source"),
			"provenance.header.enabled=false":   mirrorConfig(a, "replication.policy.class=identity", "sync.group.offsets.enabled=true"),
			"transforms can move records":       mirrorConfig(a, "sync.group.offsets.enabled=true", "transforms=f", "transforms.f.type=Filter"),
			"cannot be part of a topic name":    mirrorConfig(a, "source.cluster.alias=a b c"),
			"must be between 1 and 32767, or -": mirrorConfig(a, "replication.factor=0"),
		} {
			if status, text := b.worker.try("PUT", "/connectors/m/config", cfg); status != 400 || !strings.Contains(text, want) {
				t.Errorf("got %d %s, want 400 with %q", status, text, want)
			}
		}
	})
}

func directConnector(t *testing.T, from, to *mirrorSite) connect.Connector {
	cfg, err := mirror.Source.Settings.Parse(mirrorConfig(from, "sync.group.offsets.enabled=true"))
	to.Must(err)
	return connect.Connector{Name: "m", Config: cfg, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), ClientOptions: to.Options()}
}

func TestMirrorValidateFindsASourceThatIsDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		down := newMirrorSite(t)
		down.Must(down.Stop())
		c := directConnector(t, down, down)
		if err := mirror.Source.Validate(t.Context(), &c); err == nil || !strings.HasPrefix(err.Error(), "source.cluster.bootstrap.servers: cannot reach") {
			t.Errorf("got %v", err)
		}
	})
}

func TestMirrorDryRunChangesNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		a, b := newMirrorSite(t, embedded.Topic("t", 1)), newMirrorSite(t)
		a.Produce(recordsOf("t", "x")...)
		a.commit("g", "t", 1)
		source, err := mirror.Source.NewSource(t.Context(), &connect.SourceTask{Task: connect.Task{Connector: directConnector(t, a, b), Count: 1}, DryRun: true})
		a.Must(err)
		b.await("the first record", "source.t x", func() any {
			batch, err := source.Poll(t.Context())
			if a.Must(err); len(batch.Records) == 0 {
				return nil
			}
			return fmt.Sprintf("%s %s", batch.Records[0].Topic, batch.Records[0].Value.Value)
		})
		a.Must(source.Close())
		if got := fmt.Sprint(b.topics(), b.committed("g", "source.t")); got != "[] -1" {
			t.Errorf("the target's topics and offset are %s", got)
		}
	})
}
