package integration

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestMissedInputIsNamed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		var brokerLog logBuffer
		e := newEnv(t, 1, embedded.Logger(slog.New(slog.NewTextHandler(&brokerLog, nil))))
		// Offset 0 is a position like any other.
		e.moveOffset("in", 0)
		e.produceTo(0, "0", "1", "2", "3")
		e.deleteRecords("in", 3)
		a := e.start(copyThrough)
		if got := e.output("out").awaitValues(1); got[0] != "3" {
			t.Errorf("the output is %q", got)
		}
		a.awaitLog("topic=in partition=0 first_offset=0 last_offset=2")
		a.wantMetric("missed_records_total", 3)
		if gaps := a.Status().Missed; len(gaps) != 1 || gaps[0].Topic != "in" || gaps[0].First != 0 || gaps[0].Last != 2 || a.Stats().Missed != 3 {
			t.Errorf("the gaps are %+v, and the stats %+v", gaps, a.Stats())
		}
		// The coordinator has the gap too, and with it doctor and the console.
		wait.NoError(e, func() error {
			const line = "group=app topic_partition=in-0 reason=deleted first_offset=0 last_offset=2"
			return expect(strings.Contains(brokerLog.String(), line), "the broker has not logged %q", line)
		})
	})
}

// moveOffset does what moldau group reset does.
func (e *env) moveOffset(topic string, offset int64) {
	e.Helper()
	wait.NoError(e, func() error {
		return e.Admin.CommitAllOffsets(e.Context(), "app", kadm.OffsetsList{{Topic: topic, At: offset, LeaderEpoch: -1}}.Offsets())
	})
}

func TestGapInARepartitionTopicStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const topic = "app-spread-repartition"
		e := newEnv(t, 1)
		define := func(b *streams.Builder) { streams.From(b, in).Repartition("spread", 1).To(out) }
		e.produceTo(0, "first")
		a := e.start(define)
		copies := e.output("out")
		copies.awaitValues(1)
		a.stop()
		e.Produce(record(topic, "k", "lost"), record(topic, "k", "kept"))
		e.deleteRecords(topic, 2)
		e.start(define).awaitError("offsets 1 to 1", "moldau group reset app "+topic+":0=2")

		e.moveOffset(topic, 2)
		e.start(define)
		if got := copies.awaitValues(2); got[1] != "kept" {
			t.Errorf("the output is %q", got)
		}
	})
}

func TestGapInAChangelogStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.countOnce(t.TempDir(), keys, 1)
		e.setConfig(changelog, "cleanup.policy", "compact,delete")
		e.deleteRecords(changelog, 3)
		e.setConfig(changelog, "cleanup.policy", "compact")
		e.start(count()).awaitError(`store "counts"`, "offsets 0 to 2", "moldau streams reset")
	})
}

func (e *env) setConfig(topic, name, value string) {
	e.Helper()
	altered, err := e.Admin.AlterTopicConfigs(e.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	e.Must(err)
	e.Must(altered[0].Err)
}

func TestPositionBeyondTheEndStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		e.produceTo(0, "0", "1")
		e.moveOffset("in", 7)
		a := e.start(copyThrough)
		a.awaitError("the position is 7", "moldau group reset app in:0=2")
		if n := a.Stats().Processed; n != 0 {
			t.Errorf("%d records were processed", n)
		}
	})
}

// damage changes the word "poison" in that many fetched partitions.
func damage(times int64) streams.Option {
	var done atomic.Int64
	return rewriteFetches(func(_ string, _ *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
		eachPartition(resp, func(_ [16]byte, p *kmsg.FetchResponseTopicPartition) {
			if at := bytes.Index(p.RecordBatches, []byte("poison")); at >= 0 && done.Add(1) <= times {
				p.RecordBatches[at]++
			}
		})
	})
}

func TestBatchThatDoesNotDecode(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const always = 1 << 60
		e := newEnv(t, 1, embedded.Topic("dead", 1))
		producer := e.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
		produce := func(values ...string) {
			for _, value := range values {
				e.Must(producer.ProduceSync(t.Context(), record("in", value, value)).FirstErr())
			}
		}
		copies := e.output("out")
		produce("poison")
		once := e.start(copyThrough, damage(1))
		copies.awaitValues(1)
		once.stop()

		produce("poison", "after")
		err := e.start(copyThrough, damage(always)).wait()
		if failed, ok := errors.AsType[*streams.RecordError](err); !ok || failed.Offset != 1 || !strings.Contains(err.Error(), "checksum") {
			t.Fatalf("Run returned %v, want a RecordError for offset 1", err)
		}

		a := e.start(rejectBad(streams.DeadLetter("dead")), damage(always))
		if got := copies.awaitValues(2); !slices.Equal(got, []string{"poison", "after"}) {
			t.Errorf("the output is %q", got)
		}
		dead := e.output("dead")
		dead.awaitValues(1)
		headers := map[string]string{}
		for _, h := range dead.records[0].Headers {
			headers[h.Key] = string(h.Value)
		}
		if headers["streams.error.offset"] != "1" || headers["streams.error.last_offset"] != "1" || a.Stats().DeadLettered != 1 {
			t.Errorf("the dead letter has the headers %v, and the stats are %+v", headers, a.Stats())
		}
	})
}

func TestChangelogThatDoesNotDecodeStopsWhateverThePolicy(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		define := func(b *streams.Builder) {
			b.OnError(streams.Skip())
			streams.From(b, in).Count("counts")
		}
		e.produceTo(0, "poison")
		a := e.start(define)
		e.awaitCommitted(0, 1)
		a.stop()
		e.start(define, damage(1<<60)).awaitError(`the changelog of store "counts"`, "cannot be decoded")
	})
}

// uncleanEnv is a cluster in which one topic can lose the end of its log.
type uncleanEnv struct {
	*env
	topic string
}

// newUncleanEnv has five nodes, so that the others go on without two.
func newUncleanEnv(t *testing.T, topic string) *uncleanEnv {
	return &uncleanEnv{env: newEnv(t, 1, embedded.Nodes(5), embedded.Topic("prices", 1)), topic: topic}
}

// isolate leaves the topic's next records on its leader alone. lose then replaces that leader by a
// replica that lacks them.
func (e *uncleanEnv) isolate() (lose func()) {
	e.setConfig(e.topic, "unclean.leader.election.enable", "true")
	e.setConfig(e.topic, "min.insync.replicas", "1")
	replicas := e.describe().Replicas
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(e.topic, 0, replicas[:2])
	_, err := e.Admin.AlterPartitionAssignments(e.Context(), move)
	e.Must(err)
	e.awaitPartition(func(p kadm.PartitionDetail) bool {
		return len(p.Replicas) == 2 && len(p.ISR) == 2 && p.Leader == replicas[0]
	})
	e.Must(e.Stop(int(replicas[1])))
	e.awaitPartition(func(p kadm.PartitionDetail) bool { return len(p.ISR) == 1 })
	return func() {
		e.Must(e.Stop(int(replicas[0])))
		e.Must(e.Restart(e.Context(), int(replicas[1])))
		e.awaitPartition(func(p kadm.PartitionDetail) bool { return p.Leader == replicas[1] })
		e.Must(e.Restart(e.Context(), int(replicas[0])))
		e.fresh()
	}
}

func (e *uncleanEnv) describe() kadm.PartitionDetail {
	topics, _ := e.Admin.ListTopics(e.Context(), e.topic)
	return topics[e.topic].Partitions[0]
}

func (e *uncleanEnv) awaitPartition(ok func(kadm.PartitionDetail) bool) {
	e.Helper()
	wait.NoError(e, func() error {
		p := e.describe()
		return expect(ok(p), "the partition is %+v", p)
	})
}

func TestTruncatedInputStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newUncleanEnv(t, "in")
		a := e.start(count(), streams.ExactlyOnce(), streams.SessionTimeout(time.Minute))
		e.produceKeys(1)
		lose := e.isolate()
		e.produceKeys(2)
		e.awaitCommitted(0, 3)
		lose()
		a.awaitError(`topic "in", partition 0 has lost records`, "moldau group reset app in:0=1")

		// Once the log is longer than before, only the committed epoch shows it.
		e.produceKeys(3)
		e.start(count()).awaitError("moldau group reset app in:0=1")
		e.moveOffset("in", 1)
		b := e.start(count())
		e.awaitCommitted(0, 4)
		if n := b.Stats().Processed; n != 3 {
			t.Errorf("%d records were processed, want the 3 new ones", n)
		}
	})
}

func TestTruncatedChangelogStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newUncleanEnv(t, changelog)
		dir := t.TempDir()
		e.countOnce(dir, 1, 1)
		lose := e.isolate()
		e.countOnce(dir, 1, 2)
		lose()
		e.Produce(record(changelog, "\x01other", ""), record(changelog, "\x01another", ""))
		e.startIn(dir, count()).awaitError(`the changelog of store "counts"`, "has lost records")
	})
}

func TestChangelogThatIsTruncatedUnderATaskStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newUncleanEnv(t, changelog)
		e.countOnce(t.TempDir(), 1, 1)
		lose := e.isolate()
		a := e.start(count(), streams.SessionTimeout(time.Minute))
		e.produceKeys(1)
		e.awaitCommitted(0, 2)
		lose()
		e.produceKeys(1)
		a.awaitError("changelog", "has lost")
	})
}

func TestTruncatedGlobalTableIsRebuilt(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newUncleanEnv(t, "prices")
		define := func(b *streams.Builder) {
			streams.GlobalTableFrom(b, prices, "prices")
			copyThrough(b)
		}
		e.Produce(record("prices", "a", "1"))
		lose := e.isolate()
		e.Produce(record("prices", "lost", "1"))
		a := e.start(define)
		a.awaitTasks(1, 0)
		a.stop()
		lose()
		e.Produce(record("prices", "b", "1"), record("prices", "c", "1"))

		b := e.startIn(a.dir, define)
		b.awaitTasks(1, 0)
		q, err := streams.QueryTable[string, string](b.State(), "prices")
		e.Must(err)
		var got []string
		for pair, err := range q.All() {
			e.Must(err)
			got = append(got, pair.Key)
		}
		if fmt.Sprint(got) != "[a b c]" {
			t.Errorf("the table has the keys %q", got)
		}
	})
}
