package integration

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	journal  = "app-streams-journal-changelog"
	manifest = "app-streams-manifest"
)

// fresh replaces the client by one that knows nothing of topics that have changed.
func (e *env) fresh() {
	e.Client.Close()
	e.Cluster = e.As("")
}

func (e *env) deleteTopic(topic string) {
	e.Helper()
	_, err := e.Admin.DeleteTopic(e.Context(), topic)
	e.Must(err)
	e.awaitPartitions(topic, 0)
}

func (e *env) replaceTopic(topic string, partitions int) {
	e.Helper()
	e.deleteTopic(topic)
	_, err := e.Admin.CreateTopic(e.Context(), int32(partitions), 1, nil, topic)
	e.Must(err)
	e.awaitPartitions(topic, partitions)
}

func (e *env) growTopic(topic string, partitions int) {
	e.Helper()
	grown, err := e.Admin.UpdatePartitions(e.Context(), partitions, topic)
	e.Must(errors.Join(err, grown.Error()))
	e.awaitPartitions(topic, partitions)
}

func (e *env) awaitPartitions(topic string, want int) {
	e.Helper()
	wait.NoError(e, func() error {
		e.fresh()
		topics, err := e.Admin.ListTopics(e.Context(), topic)
		got := len(topics[topic].Partitions)
		return errors.Join(err, expect(got == want, "topic %s has %d partitions, want %d", topic, got, want))
	})
}

// expireOffsets does what a week without an instance does.
func (e *env) expireOffsets() {
	e.Helper()
	if _, err := e.Admin.DeleteGroup(e.Context(), "app"); !errors.Is(err, kerr.GroupIDNotFound) {
		e.Must(err)
	}
}

// moldau runs a command against the cluster.
func (e *env) moldau(args ...string) string {
	e.Helper()
	return e.moldauWithStatus(0, args...)
}

func (e *env) moldauWithStatus(want int, args ...string) string {
	e.Helper()
	var output strings.Builder
	program := cli.Program{Stdout: &output, Stderr: &output}
	if status := program.Main(e.Context(), append(args, "-b", e.Addrs()[0])); status != want {
		e.Fatalf("moldau %q has status %d: %s", args, status, &output)
	}
	return output.String()
}

// settle waits until the instance has committed all input, or has ended, and returns its error.
func (i *instance) settle() error {
	i.env.Helper()
	ended := false
	wait.NoError(i.env, func() error {
		select {
		case <-i.done:
			ended = true
			return nil
		default:
			return i.caughtUp()
		}
	})
	if ended {
		return errors.Join(i.err, expect(i.err != nil, "Run has returned nil"))
	}
	return nil
}

func (i *instance) caughtUp() error {
	e := i.env
	status := i.Status()
	if status.Phase != streams.Running {
		return fmt.Errorf("the status is %+v", status)
	}
	groups, err := e.Admin.DescribeGroups(e.Context(), "app")
	if err != nil {
		return err
	}
	// The ends are listed after the offsets, so they include the output of those commits.
	offsets, fetchErr := e.Admin.FetchOffsets(kadm.RequireStable(e.Context()), "app")
	ends, err := e.Admin.ListEndOffsets(e.Context(), groups.AssignedPartitions().Topics()...)
	err = errors.Join(err, fetchErr, ends.Error())
	ends.Each(func(end kadm.ListedOffset) {
		at, _ := offsets.Lookup(end.Topic, end.Partition)
		err = errors.Join(err, expect(at.At == end.Offset, "%s:%d is at %d of %d", end.Topic, end.Partition, at.At, end.Offset))
	})
	status = i.Status()
	lags := slices.ContainsFunc(status.Tasks, func(t streams.TaskStatus) bool { return t.Lag != 0 })
	return errors.Join(err, expect(status.Phase == streams.Running && !lags, "the status is %+v", status))
}

// finish is settle for an instance that must run, and then stops it.
func (i *instance) finish() *instance {
	i.env.Helper()
	i.env.Must(i.settle())
	i.stop()
	return i
}

var acceptOption = regexp.MustCompile(`streams\.Accept\("([^"]+)"\)`)

// refusal waits for an error with the given parts, and returns the option that accepts it.
func (i *instance) refusal(parts ...string) streams.Option {
	i.env.Helper()
	i.awaitError(parts...)
	var ids []string
	for _, match := range acceptOption.FindAllStringSubmatch(i.err.Error(), -1) {
		ids = append(ids, match[1])
	}
	return streams.Accept(ids...)
}

func rowsOf[V any](i *instance, store string) map[string]V {
	i.env.Helper()
	q, err := streams.QueryTable[string, V](i.State(), store)
	i.env.Must(err)
	rows := map[string]V{}
	for pair, err := range q.All() {
		i.env.Must(err)
		rows[pair.Key] = pair.Value
	}
	return rows
}

// wantCounts checks that each key has the count want once the instance has settled, and stops it.
func (i *instance) wantCounts(want int64) *instance {
	i.env.Helper()
	i.env.Must(i.settle())
	got := rowsOf[int64](i, "counts")
	if len(got) != keys || slices.ContainsFunc(slices.Collect(maps.Values(got)), func(n int64) bool { return n != want }) {
		i.env.Fatalf("the counts are %v, want %d for each of %d keys", got, want, keys)
	}
	i.stop()
	return i
}

func (i *instance) wantRows(store string, want map[string]string) {
	i.env.Helper()
	i.env.Must(i.settle())
	if got := rowsOf[string](i, store); !maps.Equal(got, want) {
		i.env.Fatalf("table %s has %v, want %v", store, got, want)
	}
	i.stop()
}

func (e *env) wantOutput(want ...string) {
	e.Helper()
	got := e.output("out").awaitValues(len(want))
	if slices.Sort(got); !slices.Equal(got, want) {
		e.Fatalf("the output is %q, want %q", got, want)
	}
}

func countAfter(prepare func(streams.Stream[string, string]) streams.Stream[string, string]) func(*streams.Builder) {
	return func(b *streams.Builder) { prepare(streams.From(b, in)).Count("counts") }
}

func repartitioned(partitions int) func(*streams.Builder) {
	return countAfter(func(s streams.Stream[string, string]) streams.Stream[string, string] {
		return s.Repartition("spread", partitions)
	})
}

func table(name string) func(*streams.Builder) {
	return func(b *streams.Builder) { streams.TableFrom(b, in, name).Stream().To(out) }
}

func TestPositionsSurviveTheGroupsOffsets(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		e.start(count(), guarantee).finish()
		before, err := e.Admin.FetchOffsets(t.Context(), "app")
		e.Must(err)

		e.expireOffsets()
		e.start(count(), guarantee).finish().awaitLog("the group has lost its offsets")
		if after, err := e.Admin.FetchOffsets(t.Context(), "app"); !maps.Equal(after["in"], before["in"]) {
			t.Errorf("the group has the offsets %v (%v), want %v again", after, err, before)
		}
		e.expireOffsets()
		e.produceKeys(keys)
		e.start(count(), guarantee).wantCounts(2)
	})
}

func TestStatelessApplicationTellsLostOffsetsFromMovedOnes(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.Produce(record("in", "k", "a"), record("in", "k", "b"))
		e.start(copyThrough).finish()
		e.expireOffsets()
		e.Produce(record("in", "k", "c"))
		e.start(copyThrough).finish()
		e.wantOutput("a", "b", "c")

		e.moldau("group", "reset", "app", "--to", "1", "--yes")
		e.start(copyThrough).finish().awaitLog("from 3 to 1")
		e.wantOutput("a", "b", "b", "c", "c")
	})
}

func TestLostOffsetsWithoutAJournalAreRefused(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		e.start(count()).finish()
		e.expireOffsets()
		e.deleteTopic(journal)
		e.start(count()).awaitError("would be processed a second time", "moldau group reset app TOPIC... --to TIME --create --yes")
		e.moldau("group", "reset", "app", "in", "--to", "end", "--create", "--yes")
		e.produceKeys(keys)
		e.start(count()).wantCounts(2)
	})
}

// An instance of release 0.2.0 writes the changelog, and not the journal.
func TestPositionsOlderThanTheStateAreRefused(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.produceKeys(keys)
		e.start(count(), streams.ExactlyOnce()).finish()
		e.Produce(timed(changelog, "\x01other", strings.Repeat("1", 16), 1))
		e.expireOffsets()
		e.start(count(), streams.ExactlyOnce()).awaitError(`store "counts" has changed since`)
	})
}

func TestDeletedChangelogIsWrittenBackByEachInstance(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 2)
		a, b := e.start(count(), guarantee), e.start(count(), guarantee)
		a.awaitTasks(1, 0)
		b.awaitTasks(1, 0)
		e.produceKeys(keys)
		e.Must(errors.Join(a.settle(), b.settle()))
		// Both stop at once, so that neither takes over the other's task.
		a.cancel()
		b.stop()
		a.stop()

		e.deleteTopic(changelog)
		e.produceKeys(keys)
		e.start(count(), guarantee).awaitError(`changelog "app-counts-changelog" was deleted`, "start each instance once")
		for _, dir := range []string{b.dir, a.dir} {
			i := e.startIn(dir, count(), guarantee)
			if i.settle() == nil {
				i.stop()
			}
		}
		e.start(count(), guarantee).wantCounts(2)
	})
}

func TestChangelogIsDeletedUnderARunningInstance(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		a := e.start(count(), streams.ExactlyOnce())
		e.Must(a.settle())
		e.produceKeys(keys) // Only a store's first commit reaches the disk at once.
		e.Must(a.settle())
		_, err := e.Admin.DeleteTopic(t.Context(), changelog)
		e.Must(err)
		e.produceKeys(keys)
		a.awaitLog("wrote a store to its new changelog")
		a.wantCounts(3)
		e.start(count(), streams.ExactlyOnce()).wantCounts(3)
	})
}

func TestDeletedChangelogWithoutACopy(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		define := func(b *streams.Builder) {
			s := streams.From(b, in)
			s.Count("counts")
			s.ToTable("rows")
		}
		e.Produce(record("in", "key0", "old"), record("in", "other", "kept"), &kgo.Record{Topic: "in", Key: []byte("other")})
		e.start(define).finish()
		e.deleteTopic(changelog)
		e.deleteTopic("app-rows-changelog")
		accept := e.start(define).refusal(`store "counts"`, `store "rows"`)

		i := e.start(define, accept)
		e.Must(i.settle())
		if got := rowsOf[string](i, "rows"); !maps.Equal(got, map[string]string{"key0": "old"}) {
			t.Errorf("the table has %v, want the rows of its topic", got)
		}
		e.produceKeys(keys)
		i.wantCounts(1)
		e.start(define, accept).wantCounts(1).awaitLog("names no problem")
	})
}

func TestRepartitionOfInputThatIsPlacedOtherwise(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 4)
		producer := e.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		produce := func() {
			var records []*kgo.Record
			for i := range keys {
				r := record("in", fmt.Sprint("key", i), "x")
				r.Partition = int32(crc32.ChecksumIEEE(r.Key) % 4)
				records = append(records, r)
			}
			e.Must(producer.ProduceSync(t.Context(), records...).FirstErr())
		}
		produce()
		e.start(count()).finish().awaitLog("WithPartitioner")
		produce()
		e.start(repartitioned(0)).awaitError(`store "counts"`, "placed the keys otherwise", "WithPartitioner")
		e.start(func(b *streams.Builder) { streams.From(b, in.WithPartitioner(streams.CRC32())).Count("counts") }).wantCounts(2)
		e.start(count()).awaitError(`the partitioner of store "counts" has changed`)
	})
}

func TestInputGrowsUnderARunningApplication(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 3)
		e.produceKeys(keys)
		a := e.start(count(), streams.ExactlyOnce())
		e.Must(a.settle())
		e.growTopic("in", 5)
		e.produceKeys(keys)
		a.awaitError("Repartition(name, 3)")
		e.start(repartitioned(3), streams.ExactlyOnce()).wantCounts(2)
	})
}

func TestStateBehindARepartitionTopicOutlivesGrowth(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		e.start(repartitioned(0)).finish()
		e.growTopic("in", 3)
		e.produceKeys(keys)
		e.start(repartitioned(0)).wantCounts(2)
	})
}

func TestAddedTableIsFilledQuietly(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.Produce(record("in", "a", "1"), record("in", "b", "2"), record("in", "a", "3"))
		e.start(copyThrough).finish()
		e.Produce(record("in", "c", "4"))
		want := map[string]string{"a": "3", "b": "2", "c": "4"}
		e.start(table("rows")).wantRows("rows", want)
		e.start(table("rows")).wantRows("rows", want)
		e.wantOutput("1", "2", "3", "4")

		e.start(func(b *streams.Builder) {
			streams.GroupBy(streams.TableFrom(b, in, "rows"), func(key, value string) (string, string) { return value, key }).Count("by-value")
		}).awaitError(`store "by-value" is new`, "would lack the rows")
	})
}

// compactAway deletes the key "gone" from in, and waits until a topic has no trace of it.
func (e *env) compactAway(topic string) {
	e.Helper()
	e.Produce(&kgo.Record{Topic: "in", Key: []byte("gone")})
	wait.NoError(e, func() error {
		e.Produce(record("in", "filler", "x"))
		consumer := e.NewClient(kgo.ConsumeTopics(topic))
		defer consumer.Close()
		first := consumer.PollRecords(e.Context(), 100).Records()
		return expect(!slices.ContainsFunc(first, func(r *kgo.Record) bool { return strings.HasSuffix(string(r.Key), "gone") }),
			"topic %s is not compacted", topic)
	})
}

var (
	quickCleaner    = embedded.Config("log.cleaner.backoff.ms", "20")
	quickCompaction = []string{"cleanup.policy=compact", "delete.retention.ms=50", "segment.ms=50", "min.cleanable.dirty.ratio=0.01"}
)

func TestChangelogsOwnTombstoneRetentionCounts(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, quickCleaner, embedded.Topic("app-rows-changelog", 1, quickCompaction...))
		e.Produce(record("in", "gone", "x"))
		away := e.start(table("rows")).finish()
		other := e.start(table("rows"))
		e.Must(other.settle())
		e.compactAway("app-rows-changelog")
		other.finish()
		e.startIn(away.dir, table("rows")).wantRows("rows", map[string]string{"filler": "x"})
	})
}

func TestSourcesOwnTombstoneRetentionCounts(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, quickCleaner)
		var settings []kadm.AlterConfig
		for _, setting := range quickCompaction {
			name, value, _ := strings.Cut(setting, "=")
			settings = append(settings, kadm.AlterConfig{Name: name, Value: &value})
		}
		_, err := e.Admin.AlterTopicConfigs(t.Context(), settings, "in")
		e.Must(err)
		both := func(name string) func(*streams.Builder) {
			return func(b *streams.Builder) {
				streams.TableFrom(b, in, name)
				streams.GlobalTableFrom(b, in, "global")
			}
		}
		e.Produce(record("in", "gone", "x"))
		dir := e.start(both("rows")).finish().dir
		e.compactAway("in")
		e.startIn(dir, both("rows")).awaitError(`table "rows"`, "delete.retention.ms (50ms)", "rename the table")

		want := map[string]string{"filler": "x"}
		i := e.startIn(dir, both("rows-2"))
		e.Must(i.settle())
		if got := rowsOf[string](i, "global"); !maps.Equal(got, want) {
			t.Errorf("the global table has %v, want %v", got, want)
		}
		i.wantRows("rows-2", want)
	})
}

func TestGlobalTableWithAnotherLayoutIsRebuilt(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 1))
		e.Produce(record("prices", "k", " 7"))
		dir := e.start(func(b *streams.Builder) {
			streams.GlobalTableFrom(b, streams.NewTopic("prices", streams.String, streams.Decimal), "prices")
			copyThrough(b)
		}).finish().dir
		e.startIn(dir, func(b *streams.Builder) {
			streams.GlobalTableFrom(b, prices, "prices")
			copyThrough(b)
		}).wantRows("prices", map[string]string{"k": " 7"})
	})
}

func TestDeletedManifest(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		e.start(repartitioned(0)).finish()
		e.deleteTopic(manifest)
		e.produceKeys(keys)
		e.start(repartitioned(0)).wantCounts(2)

		e.deleteTopic(manifest)
		e.deleteTopic(journal)
		accept := e.start(repartitioned(0)).refusal("is not in the manifest")
		e.produceKeys(keys)
		e.start(repartitioned(0), accept).wantCounts(3)
		e.moldau("streams", "reset", "app")
		e.awaitPartitions(changelog, 0)
		e.awaitPartitions(journal, 0)
	})
}

func TestStartAtLatest(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		define := func(b *streams.Builder) { streams.From(b, in.StartAtLatest()).To(out) }
		e.Produce(record("in", "k", "before"))
		e.start(define).finish()
		e.expireOffsets()
		e.growTopic("in", 2)
		producer := e.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		added := &kgo.Record{Topic: "in", Partition: 1, Value: []byte("added")}
		e.Must(producer.ProduceSync(t.Context(), record("in", "k", "while stopped"), added).FirstErr())
		e.start(define).finish()
		e.wantOutput("added", "while stopped")
	})
}

func TestStartAtATime(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		now := time.Now().UnixMilli()
		from := func(ms int64) func(*streams.Builder) {
			return func(b *streams.Builder) { streams.From(b, in.StartAt(time.UnixMilli(ms))).To(out) }
		}
		e.Produce(timed("in", "k", "a", now-30), timed("in", "k", "b", now-20), timed("in", "k", "c", now-10))
		e.start(from(now - 20)).finish()
		e.Produce(timed("in", "k", "d", now-5))
		e.start(from(now - 30)).finish()
		e.wantOutput("b", "c", "d")
	})
}

func TestResetToATime(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 1))
		define := func(b *streams.Builder) {
			s := streams.From(b, in)
			s.Count("counts")
			s.ToTable("rows")
			streams.GroupBy(streams.TableFrom(b, prices, "prices"), func(key, price string) (string, string) { return price, key }).Count("by-price")
		}
		now := time.Now().UnixMilli()
		e.Produce(timed("in", "a", "1", now-20), timed("in", "b", "2", now-10), timed("prices", "a", "9", now-20))
		e.start(define).finish()
		for to, want := range map[string]map[string]int64{fmt.Sprint("@", now-15): {"b": 1}, "latest": {}} {
			if got := e.moldau("streams", "reset", "app", "--to", to); !strings.Contains(got, fmt.Sprint("read from offset ", 2-len(want))) {
				t.Errorf("the reset to %s printed\n%s", to, got)
			}
			i := e.start(define)
			e.Must(i.settle())
			if counts, byPrice := rowsOf[int64](i, "counts"), rowsOf[int64](i, "by-price"); !maps.Equal(counts, want) || byPrice["9"] != 1 {
				t.Errorf("after a reset to %s the counts are %v, want %v, and those of prices %v", to, counts, want, byPrice)
			}
			i.wantRows("rows", map[string]string{"a": "1", "b": "2"})
		}
	})
}

func (e *env) compare(define func(*streams.Builder), opts ...streams.Option) streams.Comparison {
	e.Helper()
	app, err := streams.New("app", define, append(e.connection(opts...), streams.StateDir(e.TempDir()))...)
	e.Must(err)
	comparison, err := app.Compare(e.Context())
	e.Must(err)
	return comparison
}

func TestCompareChangesNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2, embedded.Config("auto.create.topics.enable", "true"))
		snapshot := func() string {
			ends, err := kadm.NewClient(e.NewClient()).ListEndOffsets(t.Context())
			e.Must(err)
			return fmt.Sprint(ends)
		}
		check := func(define func(*streams.Builder), ok bool, want string) {
			t.Helper()
			before := snapshot()
			if got := e.compare(define); got.OK() != ok || !strings.Contains(got.String(), want) {
				t.Errorf("the comparison is\n%v\nwant OK=%v and %q", got, ok, want)
			}
			if after := snapshot(); after != before {
				t.Errorf("the topics were\n%s\nand are\n%s", before, after)
			}
		}
		check(count(), true, `change: store "counts" is new`)
		e.produceKeys(keys)
		e.start(count()).finish()
		check(count(), true, "as deployed")
		check(copyThrough, true, `warning: store "counts" is gone`)
		check(count(streams.TTL(time.Hour)), false, `refused: the layout of store "counts" has changed`)
		check(repartitioned(3), false, "has 2 partitions")
		check(joinPrices, false, `topic "prices" of node`)
		check(func(b *streams.Builder) { streams.From(b, in).Count("counts"); streams.From(b, out).To(prices) }, true, `outputs ["prices"] do not exist`)
	})
}
