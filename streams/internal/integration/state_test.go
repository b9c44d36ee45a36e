package integration

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/restore"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// countOnce runs an instance in dir until the first n keys have the count want.
func (e *env) countOnce(dir string, n, want int, opts ...streams.Option) *instance {
	e.Helper()
	e.produceKeys(n)
	i := e.startIn(dir, count(), opts...)
	e.output("out").awaitCounts(n, want)
	i.stop()
	return i
}

func TestOnlyTheTailIsReplayed(t *testing.T) {
	eachGuarantee(t, func(t *testing.T, guarantee streams.Option) {
		e := newEnv(t, 2)
		dir, earlier := t.TempDir(), t.TempDir()
		e.countOnce(dir, 1000, 1, guarantee)
		// After a crash the directory has an earlier commit.
		e.Must(os.CopyFS(earlier, os.DirFS(dir)))
		e.countOnce(dir, 10, 2, guarantee).wantMetric("restored_records_total", 0)
		e.countOnce(earlier, 10, 3, guarantee).wantMetric("restored_records_total", 10)
	})
}

// editStore calls edit with partition 0 of the store "counts" in a directory that is not in use.
func (e *env) editStore(dir string, edit func(*restore.Checkpoint)) {
	db, err := disk.Open(dir, disk.Config{MemoryBytes: 4 << 20, Logger: discard})
	e.Must(err)
	topics, err := e.Admin.ListTopics(e.Context(), changelog)
	e.Must(err)
	backend := db.Backend("counts", 0)
	checkpoint, err := restore.Load(backend, topics[changelog].ID)
	e.Must(err)
	edit(&checkpoint)
	// A store that is not rebuilt keeps this key.
	stale := state.Pair{Key: []byte("\x01stale"), Value: make([]byte, 16)}
	e.Must(errors.Join(backend.Apply([]state.Pair{stale}, checkpoint.Encode()), db.Close()))
}

func TestStateIsRebuilt(t *testing.T) {
	t.Parallel()
	edit := func(fn func(*restore.Checkpoint)) func(*env, string) {
		return func(e *env, dir string) { e.editStore(dir, fn) }
	}
	for name, spoil := range map[string]func(e *env, dir string){
		"deleted directory":  func(e *env, dir string) { e.Must(os.RemoveAll(dir)) },
		"damaged tables":     damageTables,
		"another topic ID":   edit(func(c *restore.Checkpoint) { c.TopicID[0]++ }),
		"ahead of changelog": edit(func(c *restore.Checkpoint) { c.Offsets[0] += 1000 }),
		"old and behind":     edit(func(c *restore.Checkpoint) { c.Offsets[0]--; c.Time = c.Time.AddDate(0, 0, -8) }),
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				e := newEnv(t, 1)
				dir := t.TempDir()
				e.countOnce(dir, keys, 1)
				spoil(e, dir)
				a := e.startIn(dir, count())
				e.wantEachOnce(a, 1, 1)
				a.wantMetric("restored_records_total", keys)
				q, err := streams.QueryTable[string, int64](a.State(), "counts")
				e.Must(err)
				if _, found, err := q.Get("stale"); found || err != nil {
					t.Errorf("the store still has its old content: %v, %v", found, err)
				}
			})
		})
	}
}

// damageTables overwrites the first bytes of each table, which Pebble notices only in a read.
func damageTables(e *env, dir string) {
	e.Must(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".sst") {
			return err
		}
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = file.WriteString("damaged damaged ")
		return errors.Join(err, file.Close())
	}))
}

func TestOldStateThatIsNotBehindIsKept(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		dir := t.TempDir()
		e.countOnce(dir, keys, 1)
		e.editStore(dir, func(c *restore.Checkpoint) { c.Time = c.Time.AddDate(0, 0, -8) })
		e.countOnce(dir, keys, 2).wantMetric("restored_records_total", 0)
	})
}

func TestInMemoryStoreIsRestored(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.produceKeys(keys)
		a := e.start(count(streams.InMemory()))
		e.output("out").awaitCounts(keys, 1)
		a.stop()
		b := e.startIn(a.dir, count(streams.InMemory()))
		e.wantEachOnce(b, 1, 1)
		b.wantMetric("restored_records_total", keys)
	})
}

func TestDirectoryInUse(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		a := e.start(count())
		a.awaitTasks(1, 0)
		e.startIn(a.dir, count()).awaitError(a.dir)
		e.produceKeys(keys)
		e.output("out").awaitCounts(keys, 1)
	})
}

func TestFullCacheCommitsEarly(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		// The cache has 5.6 MiB, and these keys need about 10. They are few, because the work is by record.
		const many, keyBytes = 1000, 10 << 10
		var records []*kgo.Record
		for i := range many {
			records = append(records, record("in", fmt.Sprint(i, strings.Repeat("k", keyBytes)), "x"))
		}
		e.Produce(records...)
		// A session that expired would make the instance process records again.
		a := e.start(count(), streams.CommitInterval(time.Hour), streams.SessionTimeout(10*time.Minute))
		wait.NoError(e, func() error { return expect(a.Stats().Processed == many, "the instance has stalled at %+v", a.Stats()) })
		if commits, used := a.metric("commit_duration_seconds"), a.metric("cache_bytes"); commits == 0 || used > 6<<20 {
			t.Errorf("the caches have %v bytes after %v commits", used, commits)
		}
		a.stop()
		e.output("out").awaitValues(many)
	})
}

func TestStreamTimeSurvivesARestart(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		clock := func(b *streams.Builder) {
			streams.ProcessValues(streams.From(b, in), "clock", func(c *streams.Context[string, string]) streams.Processor[string, string] {
				return func(streams.Record[string, string]) error {
					c.Emit("time", fmt.Sprint(c.StreamTime().UnixMilli()))
					return nil
				}
			}).To(out)
		}
		times := e.output("out")
		for i, ms := range []int64{5000, 1000} {
			e.Produce(timed("in", "k", "x", ms))
			a := e.start(clock)
			times.awaitValues(i + 1)
			a.stop()
		}
		if got := times.awaitValues(2); !slices.Equal(got, []string{"5000", "5000"}) {
			t.Errorf("the stream times are %q, want 5000 twice", got)
		}
	})
}

func timed(topic, key, value string, ms int64) *kgo.Record {
	r := record(topic, key, value)
	r.Timestamp = time.UnixMilli(ms)
	return r
}

var prices = streams.NewTopic("prices", streams.String, streams.String)

func TestGlobalTable(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 3))
		lookUp := func(b *streams.Builder) {
			table := streams.GlobalTableFrom(b, prices, "prices")
			streams.JoinGlobal(streams.From(b, in), table, func(key, _ string) string { return key }, func(_, _, price string) string { return price }).To(out)
		}
		setPrices := func(price string) {
			var records []*kgo.Record
			for i := range keys {
				records = append(records, record("prices", fmt.Sprint("key", i), price))
			}
			e.Produce(records...)
		}
		joined := e.output("out")
		e.produceKeys(keys)
		setPrices("1")
		a := e.start(lookUp)
		joined.awaitCounts(keys, 1)

		setPrices("2")
		wait.NoError(e, func() error {
			return expect(a.Stats().Processed == 3*keys, "the table is not followed: %+v", a.Stats())
		})
		a.stop()

		// After a restart the table reads only what is new, before any task starts.
		e.produceKeys(keys)
		e.Produce(record("prices", "key0", "3"))
		b := e.startIn(a.dir, lookUp)
		joined.awaitValues(2 * keys)
		b.awaitTasks(1, 0)
		if got, read := joined.latest, b.Stats().Processed-keys; got["key0"] != "3" || got["key1"] != "2" || read != 1 {
			t.Errorf("the table has read %d records, want 1, and the prices are %v", read, got)
		}
		q, err := streams.QueryTable[string, string](b.State(), "prices")
		e.Must(err)
		if price, _, err := q.Get("key0"); price != "3" {
			t.Errorf("the query returned %q, %v, want 3", price, err)
		}
	})
}

func (e *env) deleteRecords(topic string, before int64) {
	deleted, err := e.Admin.DeleteRecords(e.Context(), kadm.OffsetsList{{Topic: topic, At: before}}.Offsets())
	e.Must(errors.Join(err, deleted.Error()))
}

func TestGlobalTableOutOfRangeIsRebuilt(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1, embedded.Topic("prices", 1))
		define := func(b *streams.Builder) {
			streams.GlobalTableFrom(b, prices, "prices")
			copyThrough(b)
		}
		e.Produce(record("prices", "old", "1"))
		a := e.start(define)
		a.awaitTasks(1, 0)
		a.stop()
		e.Produce(&kgo.Record{Topic: "prices", Key: []byte("old")}, record("prices", "new", "2"))
		e.deleteRecords("prices", 2)

		b := e.startIn(a.dir, define)
		b.awaitTasks(1, 0)
		q, err := streams.QueryTable[string, string](b.State(), "prices")
		e.Must(err)
		var got []string
		for pair, err := range q.All() {
			e.Must(err)
			got = append(got, pair.Key)
		}
		if !slices.Equal(got, []string{"new"}) {
			t.Errorf("the table has the keys %q, want only new", got)
		}
	})
}
