package integration

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func timedTombstone(topic, key string, ms int64) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Timestamp: time.UnixMilli(ms)}
}

// A run that crashed between its output and its first commit has left a row in the output and no
// state. The replay takes all input between two commits, and must still delete that row.
func TestReplayDeletesWhatACrashedRunEmitted(t *testing.T) {
	t.Parallel()
	rows := func(b *streams.Builder) streams.Table[string, string] { return streams.TableFrom(b, in, "rows") }
	concat := func(_, left, right string) string { return left + right }
	for name, c := range map[string]struct {
		define  func(*streams.Builder)
		input   []*kgo.Record
		emitted string // the key of the row
		want    map[string]string
	}{
		"table": {
			define:  func(b *streams.Builder) { rows(b).Stream().To(out) },
			input:   []*kgo.Record{timed("in", "k", "x", 1), timedTombstone("in", "k", 2)},
			emitted: "k",
		},
		"filter": {
			define: func(b *streams.Builder) {
				rows(b).Filter(func(_, v string) bool { return v == "x" }).Stream().To(out)
			},
			input:   []*kgo.Record{timed("in", "k", "x", 1), timed("in", "k", "y", 2)},
			emitted: "k",
		},
		"session": {
			define: func(b *streams.Builder) {
				sessions := streams.WindowBy(streams.From(b, in), streams.Sessions(time.Second)).Count("sessions").Stream()
				streams.Process(sessions, "name", nameSessions).To(out)
			},
			input:   []*kgo.Record{timed("in", "k", "x", 1), timed("in", "k", "x", 2)},
			emitted: "k until 1",
			want:    map[string]string{"k until 2": "2"},
		},
		// The crashed run saw the right row before the deletion, which is older.
		"join in another order": {
			define: func(b *streams.Builder) {
				streams.JoinTables(rows(b), streams.TableFrom(b, prices, "prices"), "join", concat).Stream().To(out)
			},
			input:   []*kgo.Record{timed("in", "k", "x", 1), timed("prices", "k", "y", 3), timedTombstone("in", "k", 2)},
			emitted: "k",
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				e := newEnv(t, 1, embedded.Topic("prices", 1))
				e.Produce(append(c.input, record("out", c.emitted, "stale"))...)
				a := e.start(c.define, streams.CommitInterval(time.Hour), streams.SessionTimeout(10*time.Minute))
				wait.NoError(e, func() error {
					return expect(a.Stats().Processed == int64(len(c.input)), "the instance has stalled at %+v", a.Stats())
				})
				a.stop()

				e.Produce(record("out", "end", ""))
				result := e.output("out")
				result.until(func() error {
					_, ended := result.latest["end"]
					return expect(ended, "the output has not been read to its end")
				})
				maps.DeleteFunc(result.latest, func(_, value string) bool { return value == "" })
				if !maps.Equal(result.latest, c.want) {
					t.Errorf("the output has the rows %v, want %v", result.latest, c.want)
				}
			})
		})
	}
}

func nameSessions(c *streams.Context[string, string]) streams.Processor[streams.Windowed[string], int64] {
	return func(r streams.Record[streams.Windowed[string], int64]) error {
		key := fmt.Sprint(r.Key.Key, " until ", r.Key.End.UnixMilli())
		c.Forward(streams.Record[string, string]{Key: key, Value: fmt.Sprint(r.Value), NullValue: r.NullValue})
		return nil
	}
}

func TestReplayEnds(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.Produce(record("in", "first", "x"))
		a := e.start(func(b *streams.Builder) { streams.TableFrom(b, in, "rows").Stream().To(out) })
		a.awaitTasks(1, 0)
		e.Produce(record("in", "second", "x"))
		result := e.output("out")
		result.awaitValues(2)
		e.Produce(timedTombstone("in", "absent", 1), record("in", "third", "x"))
		if result.awaitValues(3); string(result.records[2].Key) != "third" {
			t.Errorf("the table emitted the deletion of %q, which it never had", result.records[2].Key)
		}
	})
}
