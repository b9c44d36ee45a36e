package integration

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topics"
	"github.com/moldau/moldau/streams/internal/topology"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// topicsEnv is a cluster for the tests of package topics. It has the topics "in", of three
// partitions, and "out".
type topicsEnv struct{ *env }

func newTopicsEnv(t *testing.T, opts ...embedded.Option) *topicsEnv {
	opts = append(opts, embedded.Topic("in", 3), embedded.Topic("out", 1, "max.message.bytes=5000"))
	return &topicsEnv{&env{T: t, Cluster: testcluster.Start(t, opts...).As("", kgo.RecordPartitioner(kgo.ManualPartitioner()))}}
}

// changelogSettings are those without which a topic does not do as a changelog.
var changelogSettings = []string{
	"cleanup.policy=compact", fmt.Sprint("max.message.bytes=", topology.InternalBatchBytes), "delete.retention.ms=604800000",
	fmt.Sprint("message.timestamp.before.max.ms=", int64(math.MaxInt64)), fmt.Sprint("message.timestamp.after.max.ms=", int64(math.MaxInt64)),
}

// shape describes the topology source -> (repartition ->) count -> out.
type shape struct {
	app, source, repartition, store, layout, deadLetter string
	replicas                                            int16
}

var counter = shape{app: "app", source: "in", repartition: "words", store: "counts", layout: "v1"}

func (s shape) with(change func(*shape)) shape {
	change(&s)
	return s
}

func (s shape) config(e *topicsEnv, log *bytes.Buffer) topics.Config {
	g := new(topology.Graph)
	last := g.AddNamed("reader", "source")
	last.Source = &topology.Topic{Topic: task.Topic{Name: s.source}}
	if s.repartition != "" {
		through := &topology.Topic{Topic: task.Topic{Name: s.repartition + "-repartition", Internal: true}}
		g.Add("sink", last).Sink = through
		last = g.Add("source")
		last.Source = through
	}
	count := g.AddNamed(s.store, "count", last)
	count.Keyed, count.Stores = true, []*topology.Store{{Name: s.store, Layout: s.layout}}
	g.AddNamed("writer", "sink", count).Sink = &topology.Topic{Topic: task.Topic{Name: "out"}}
	g.SetPolicy(task.Policy{DeadLetter: s.deadLetter})
	built, err := g.Build()
	e.Must(err)
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return topics.Config{App: s.app, Topology: built, Replicas: s.replicas, Logger: logger}
}

// prepare must succeed with one warning for each of the given texts.
func (e *topicsEnv) prepare(s shape, warnings ...string) *topics.Layout {
	e.Helper()
	var log bytes.Buffer
	layout, err := topics.Prepare(e.Context(), e.Client, s.config(e, &log))
	e.Must(err)
	missing := slices.ContainsFunc(warnings, func(w string) bool { return !strings.Contains(log.String(), w) })
	if missing || strings.Count(log.String(), "\n") != len(warnings) {
		e.Fatalf("warnings:\n%swant %q", &log, warnings)
	}
	return layout
}

// refuse must fail for good, with all the given texts.
func (e *topicsEnv) refuse(s shape, texts ...string) {
	e.Helper()
	_, err := topics.Prepare(e.Context(), e.Client, s.config(e, new(bytes.Buffer)))
	if !topics.Permanent(err) || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(err.Error(), text) }) {
		e.Fatalf("got %v (permanent: %v), want a permanent error with %q", err, topics.Permanent(err), texts)
	}
}

func (e *topicsEnv) settings(topic string) map[string]string {
	e.Helper()
	described, err := e.Admin.DescribeTopicConfigs(e.Context(), topic)
	e.Must(err)
	settings := map[string]string{}
	for _, c := range described[0].Configs {
		settings[c.Key] = c.MaybeValue()
	}
	return settings
}

func (e *topicsEnv) commit(group, topic string, offset int64) {
	e.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	e.Must(e.Admin.CommitAllOffsets(e.Context(), group, offsets))
}

func (e *topicsEnv) expectTopics(want ...string) {
	e.Helper()
	listed, err := kadm.NewClient(e.NewClient()).ListTopics(e.Context())
	e.Must(err)
	if slices.Sort(want); !slices.Equal(listed.Names(), want) {
		e.Fatalf("topics %q, want %q", listed.Names(), want)
	}
}

func TestCreatesInternalTopics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t, embedded.Config("log.message.timestamp.type", "LogAppendTime"), embedded.Config("log.message.timestamp.before.max.ms", "1000"))
		const defaultMaxMessageBytes = 1048588
		layout := e.prepare(counter)
		internal := task.TopicInfo{Partitions: 3, MaxBatchBytes: topology.InternalBatchBytes}
		want := map[string]task.TopicInfo{
			"in": {Partitions: 3, MaxBatchBytes: defaultMaxMessageBytes}, "out": {Partitions: 1, MaxBatchBytes: 5000},
			"app-words-repartition": internal, "app-counts-changelog": internal,
			"app-streams-journal-changelog": {Partitions: 1, MaxBatchBytes: defaultMaxMessageBytes},
		}
		if !maps.EqualFunc(layout.Topics, want, func(got topics.Topic, want task.TopicInfo) bool { return got.TopicInfo == want && got.ID != [16]byte{} }) {
			t.Errorf("got %v, want %v with IDs", layout.Topics, want)
		}
		changelog, repartition := e.settings("app-counts-changelog"), e.settings("app-words-repartition")
		got := []string{changelog["cleanup.policy"], changelog["delete.retention.ms"], repartition["cleanup.policy"], repartition["retention.ms"]}
		if want := []string{"compact", "604800000", "delete", "-1"}; !slices.Equal(got, want) {
			t.Errorf("settings %q, want %q", got, want)
		}
		for _, topic := range []string{"app-words-repartition", "app-counts-changelog"} {
			for _, at := range []time.Time{time.UnixMilli(1), time.Now().AddDate(100, 0, 0).Truncate(time.Second)} {
				r := &kgo.Record{Topic: topic, Key: []byte("k"), Timestamp: at}
				if e.Must(e.Client.ProduceSync(t.Context(), r).FirstErr()); !r.Timestamp.Equal(at) || e.settings(topic)["message.timestamp.type"] != "CreateTime" {
					t.Errorf("%s does not keep the time %v", topic, at)
				}
			}
		}
	})
}

func TestManifestFormat(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t)
		journal := e.prepare(counter).Topics["app-streams-journal-changelog"].ID
		e.prepare(counter) // adds nothing
		ends, err := e.Admin.ListEndOffsets(t.Context(), manifest)
		e.Must(errors.Join(err, ends.Error()))
		records := e.Consume(manifest, int(ends[manifest][0].Offset))
		var got strings.Builder
		for _, r := range records {
			fmt.Fprintf(&got, "%s %s\n", r.Key, r.Value)
		}
		want, err := os.ReadFile("testdata/manifest-1.txt")
		if e.Must(err); got.String() != strings.Replace(string(want), "JOURNAL", fmt.Sprintf("%x", journal), 1) {
			t.Errorf("got\n%swant\n%s", &got, want)
		}
	})
}

func TestInstancesStartAtOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t, embedded.Nodes(3))
		layouts := make([]map[string]topics.Topic, 5)
		var instances sync.WaitGroup
		for i := range layouts {
			var log bytes.Buffer
			client, cfg := e.NewClient(kgo.TransactionalID(fmt.Sprint("app-", i))), counter.config(e, &log)
			instances.Go(func() {
				if layout, err := topics.Prepare(t.Context(), client, cfg); err != nil || log.Len() > 0 {
					t.Errorf("instance %d: %v, warnings: %s", i, err, &log)
				} else {
					layouts[i] = layout.Topics
				}
			})
		}
		instances.Wait()
		for _, layout := range layouts {
			if !reflect.DeepEqual(layout, layouts[0]) {
				t.Errorf("one instance got %v, another %v", layouts[0], layout)
			}
		}
	})
}

func TestNothingIsCreatedIfASourceIsMissing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t, embedded.Config("auto.create.topics.enable", "true"))
		_, err := e.Admin.DeleteTopic(t.Context(), "out")
		e.Must(err)
		e.Client = e.NewClient(kgo.AllowAutoTopicCreation())
		e.refuse(counter.with(func(s *shape) { s.source, s.deadLetter = "typo", "dead" }),
			`topic "typo" of node "reader"`, `topic "out" of node "writer"`, `topic "dead" of the dead-letter policy`, "moldau topic create typo")
		e.expectTopics("in")
	})
}

// laggingConn leads to a broker that has not heard of the topic "recent".
type laggingConn struct{ net.Conn }

// Write relies on the client writing each request with one call.
func (c laggingConn) Write(request []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.Metadata {
		request = bytes.ReplaceAll(request, []byte("recent"), []byte("absent"))
	}
	return c.Conn.Write(request)
}

func TestTopicThatOnlyTheControllerKnowsIsNotMissing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t)
		e.CreateTopic("recent", 1)
		client := e.NewClient(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := sockets.Dial(ctx, network, address)
			return laggingConn{conn}, err
		}))
		cfg := counter.with(func(s *shape) { s.source = "recent" }).config(e, new(bytes.Buffer))
		_, err := topics.Prepare(t.Context(), client, cfg)
		if err == nil || topics.Permanent(err) || !strings.Contains(err.Error(), `"recent" is not yet known`) {
			t.Errorf("got %v, want an error that is retried", err)
		}
	})
}

func TestTopicsThatCannotWork(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t)
		named := func(app string) shape { return counter.with(func(s *shape) { s.app = app }) }
		direct := named("grown").with(func(s *shape) { s.repartition = "" })
		e.prepare(direct)
		e.CreateTopic("wider", 5)
		e.refuse(direct.with(func(s *shape) { s.source = "wider" }), "has 3 partitions", "needs 5", "Repartition(name, 3)", "moldau streams reset grown")

		e.CreateTopic("deleting-counts-changelog", 3, "cleanup.policy=compact,delete")
		e.refuse(named("deleting"), "cleanup.policy=compact,delete", "moldau streams reset deleting")

		e.CreateTopic("taken-counts-changelog", 3, changelogSettings...)
		e.Produce(record("taken-counts-changelog", "k", "of somebody else"))
		e.refuse(named("taken"), "is not in the manifest")

		e.CreateTopic("own-counts-changelog", 3)
		e.refuse(named("own").with(func(s *shape) { s.source = "own-counts-changelog" }), "also uses as an ordinary topic")

		e.CreateTopic("plain-streams-manifest", 1)
		e.refuse(named("plain"), "cannot be the application's manifest")

		e.CreateTopic("foreign-streams-manifest", 1, "cleanup.policy=compact")
		e.Produce(record("foreign-streams-manifest", "k", `{"version":1}`))
		e.refuse(named("foreign"), "the record at offset 0")

		e.Produce(record("grown-streams-manifest", "sources", `{"topics":7,"version":2}`))
		e.refuse(named("grown"), "has format 2")

		e.refuse(named("replicated").with(func(s *shape) { s.replicas = 3 }), "lower Replicas")
	})
}

func TestEmptyTopicIsTakenOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t)
		e.CreateTopic("app-counts-changelog", 3, slices.Concat(changelogSettings, []string{"max.message.bytes=2000"})...)
		if got := e.prepare(counter, "max.message.bytes=2000").Topics["app-counts-changelog"]; got.MaxBatchBytes != 2000 {
			t.Errorf("got %v", got)
		}
	})
}

func TestApplicationsDoNotShareATopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t)
		short, long := shape{app: "a", source: "in", store: "b-c"}, shape{app: "a-b", source: "in", store: "c"}
		e.prepare(short)
		e.refuse(long, `"a-b-c-changelog", which belongs to application "a"`)
		e.prepare(short)

		short.store, long.store = "b-d", "d"
		e.prepare(long)
		e.refuse(short, `"a-b-d-changelog", which belongs to application "a-b"`)
		e.prepare(long)
	})
}

// No task runs here, so the manifest is all there is to compare with, as after release 0.2.0.
func TestTopologyIsComparedWithTheManifest(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t)
		s := counter
		e.prepare(s)
		s.layout = "v2"
		e.prepare(s) // There is no state yet.
		e.Produce(record("app-counts-changelog", "k", "v"))
		e.refuse(s.with(func(s *shape) { s.layout = "v3" }), `store "counts" has changed from "v2" to "v3"`, "rename the store")

		for range 3 {
			e.Produce(record("app-words-repartition", "k", "v"))
		}
		s.store, s.repartition = "totals", ""
		e.commit("app", "app-words-repartition", 2)
		e.refuse(s, `no longer reads repartition topic "app-words-repartition"`, "run the earlier topology")
		e.commit("app", "app-words-repartition", 3)
		e.prepare(s, "app-counts-changelog")
		_, err := e.Admin.DeleteTopic(t.Context(), "app-counts-changelog")
		e.Must(err)
		e.prepare(s)
	})
}

func TestOutputsAreCreatedIfTheBrokersAllowIt(t *testing.T) {
	t.Parallel()
	withDeadLetters := counter.with(func(s *shape) { s.deadLetter = "dead" })
	t.Run("allowed", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			if layout := newTopicsEnv(t).prepare(withDeadLetters); layout.Topics["dead"].Partitions != 1 {
				t.Errorf("the dead-letter topic is %+v", layout.Topics["dead"])
			}
		})
	})
	t.Run("not allowed", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) {
			newTopicsEnv(t, embedded.Config("auto.create.topics.enable", "false")).refuse(withDeadLetters, "moldau topic create dead")
		})
	})
}

func TestStateHasAsManyReplicasAsTheInput(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newTopicsEnv(t, embedded.Nodes(3), embedded.Config("default.replication.factor", "1"))
		_, err := e.Admin.CreateTopic(t.Context(), 2, 3, nil, "replicated")
		e.Must(err)
		e.prepare(counter.with(func(s *shape) { s.source = "replicated" }))
		listed, err := kadm.NewClient(e.NewClient()).ListTopics(t.Context(), "app-counts-changelog", "app-words-repartition", "app-streams-manifest")
		e.Must(err)
		for name, topic := range listed {
			if n := topic.Partitions.NumReplicas(); n != 3 {
				t.Errorf("topic %s has %d replicas, want 3", name, n)
			}
		}
	})
}
