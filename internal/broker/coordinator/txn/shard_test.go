package txn

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	testID     = "app"
	timeoutMs  = 1000
	expiration = time.Hour
	markerWait = 100 * time.Millisecond
)

var (
	a0 = ids.TopicPartition{Topic: "a"}
	a1 = ids.TopicPartition{Topic: "a", Partition: 1}
	b0 = ids.TopicPartition{Topic: "b"}
)

// harness does for a shard what a runtime does, with a log in memory and a clock moved by hand.
type harness struct {
	*testing.T
	shard    *Shard
	now      time.Time
	log      []runtime.Record
	sent     []*Markers // not written yet
	replies  map[runtime.Ticket]any
	tickets  runtime.Ticket
	lastID   ids.ProducerID
	failNext bool // the next append fails
}

func newHarness(t *testing.T) *harness {
	h := &harness{T: t, now: time.UnixMilli(1_700_000_000_000), replies: map[runtime.Ticket]any{}, lastID: 99}
	h.failOver()
	return h
}

// failOver replaces the shard by one that has loaded the log.
func (h *harness) failOver() {
	h.shard, h.sent = New(Deps{
		Config:      Config{IDExpiration: expiration, MarkerWait: markerWait},
		EpochPerTxn: func() bool { return true }, BatchBytesMax: func() int { return 4096 }, Logger: slog.New(slog.DiscardHandler),
	}), nil
	h.replay(h.log)
	h.apply(h.shard.Loaded(h.now))
}

func (h *harness) replay(records []runtime.Record) {
	for _, r := range records {
		if err := h.shard.Replay(r.Key, r.Value, 0); err != nil {
			h.Fatal(err)
		}
	}
}

func (h *harness) apply(e runtime.Effects) {
	if h.failNext && len(e.Records) > 0 {
		h.failNext = false
		for _, r := range e.Replies {
			h.replies[r.To] = Result{Err: kerr.CoordinatorNotAvailable}
		}
		return
	}
	h.log = append(h.log, e.Records...)
	h.replay(e.Records)
	for _, r := range e.Replies {
		if _, twice := h.replies[r.To]; twice {
			h.Fatalf("request %d is answered twice", r.To)
		}
		h.replies[r.To] = r.Response
	}
	for _, m := range e.Sends {
		h.sent = append(h.sent, m.(*Markers))
	}
}

func (h *harness) handle(req any) runtime.Ticket {
	h.tickets++
	h.apply(h.shard.Handle(h.tickets, req, h.now))
	return h.tickets
}

func (h *harness) send(p Producer, op Op) runtime.Ticket {
	return h.handle(&Request{TransactionalID: testID, Producer: p, NewID: ids.NoProducerID, Op: op})
}

// do returns the result of a request that does not wait, and brings a producer id if asked to.
func (h *harness) do(p Producer, op Op) Result {
	h.Helper()
	result, ok := h.replies[h.send(p, op)].(Result)
	if errors.Is(result.Err, ErrNeedsProducerID) {
		h.lastID++
		result, ok = h.replies[h.handle(&Request{TransactionalID: testID, Producer: p, NewID: h.lastID, Op: op})].(Result)
	}
	if !ok {
		h.Fatalf("%T got no response", op)
	}
	return result
}

func (h *harness) ok(p Producer, op Op) Producer {
	h.Helper()
	result := h.do(p, op)
	if result.Err != nil {
		h.Fatalf("%+v of %v: %v", op, p, result.Err)
	}
	return result.Producer
}

// rejects checks the error of a request, and that it wrote nothing.
func (h *harness) rejects(p Producer, op Op, want error) {
	h.Helper()
	before := len(h.log)
	if err := h.do(p, op).Err; !errors.Is(err, want) || len(h.log) != before {
		h.Fatalf("%+v of %v: %v and %d records, want %v and none", op, p, err, len(h.log)-before, want)
	}
}

// writeMarkers delivers the one set of markers that is on its way.
func (h *harness) writeMarkers() *Markers {
	h.Helper()
	if len(h.sent) != 1 {
		h.Fatalf("%d sets of markers are on their way, want 1", len(h.sent))
	}
	m := h.sent[0]
	h.sent = nil
	h.apply(h.shard.Handle(0, m, h.now))
	return m
}

func (h *harness) pass(d time.Duration) {
	h.now = h.now.Add(d)
	if due := h.shard.Due(); !due.IsZero() && !due.After(h.now) {
		h.apply(h.shard.Tick(h.now))
	}
}

func (h *harness) describe() kmsg.DescribeTransactionsResponseTransactionState {
	return h.replies[h.handle(&Describe{TransactionalID: testID})].(kmsg.DescribeTransactionsResponseTransactionState)
}

func (h *harness) is(want kmsg.TransactionState) {
	h.Helper()
	if got := h.describe().State; got != want.String() {
		h.Fatalf("the state is %q, want %s", got, want)
	}
}

func (h *harness) begin(partitions ...ids.TopicPartition) Producer {
	return h.ok(h.ok(NoProducer, Init{timeoutMs}), Add{Partitions: partitions})
}

func (h *harness) atLastEpoch() Producer {
	s := absent
	s.producer, s.timeoutMs, s.updateMs = Producer{7, lastUsableEpoch}, timeoutMs, h.now.UnixMilli()
	h.apply(runtime.Effects{Records: []runtime.Record{encodeRecord(testID, &s)}})
	return s.producer
}

func TestEndSurvivesFailoverAtEveryStep(t *testing.T) {
	for _, end := range []End{{true, true}, {false, true}, {true, false}, {false, false}} {
		t.Run(fmt.Sprintf("%+v", end), func(t *testing.T) {
			h := newHarness(t)
			p := h.begin(b0, a1)
			h.failOver()
			h.ok(p, Add{Partitions: []ids.TopicPartition{a0, b0}})
			h.failOver()
			next := h.ok(p, end)
			if want := (Producer{p.ID, p.Epoch + 1}); end.EpochPerTxn && next != want || !end.EpochPerTxn && next != p {
				t.Fatalf("%v became %v", p, next)
			}
			h.failOver()
			want := &Markers{testID, next, end.Commit, end.EpochPerTxn, []ids.TopicPartition{a0, a1, b0}, h.now.UnixMilli()}
			if got := h.writeMarkers(); !reflect.DeepEqual(got, want) {
				t.Fatalf("markers %+v, want %+v", got, want)
			}
			h.failOver()
			if again := h.ok(p, end); again != next || len(h.sent) > 0 {
				t.Fatalf("the retry gave %v and %d sets of markers, want %v and none", again, len(h.sent), next)
			}
			h.rejects(p, End{!end.Commit, end.EpochPerTxn}, kerr.InvalidTxnState)
		})
	}
}

func TestDelayedRequestsDoNotTouchTheNextTransaction(t *testing.T) {
	h := newHarness(t)
	first := h.begin(a0)
	second := h.ok(first, End{Commit: true, EpochPerTxn: true})
	h.writeMarkers()
	h.rejects(second, End{Commit: true, EpochPerTxn: true}, kerr.InvalidTxnState)
	h.ok(second, Add{Partitions: []ids.TopicPartition{a1}, EpochPerTxn: true})
	for _, op := range []Op{End{true, true}, End{false, true}, Add{Partitions: []ids.TopicPartition{b0}}, Verify{}, Init{timeoutMs}} {
		h.rejects(first, op, kerr.ProducerFenced)
	}
	h.rejects(Producer{second.ID + 1, second.Epoch}, End{}, kerr.InvalidProducerIDMapping)
	if got := h.do(second, Verify{[]ids.TopicPartition{a0, a1}}).Missing; !slices.Equal(got, []ids.TopicPartition{a0}) {
		t.Fatalf("missing %v, want a-0", got)
	}
}

func TestNewProducerFencesTheOld(t *testing.T) {
	h := newHarness(t)
	old := h.begin(a0)
	if err := h.do(NoProducer, Init{timeoutMs}).Err; !errors.Is(err, kerr.ConcurrentTransactions) {
		t.Fatal(err)
	}
	if m := h.writeMarkers(); m.Commit || m.Producer.Epoch <= old.Epoch {
		t.Fatalf("markers %+v do not fence %v", m, old)
	}
	for _, op := range []Op{Init{timeoutMs}, End{false, true}, End{true, false}} {
		h.rejects(old, op, kerr.ProducerFenced)
	}
	if p := h.ok(NoProducer, Init{timeoutMs}); p != (Producer{old.ID, old.Epoch + 2}) {
		t.Fatalf("%v follows %v", p, old)
	}
}

func TestInitIsRetriedAfterFailover(t *testing.T) {
	h := newHarness(t)
	p := h.ok(NoProducer, Init{timeoutMs})
	next := h.ok(p, Init{timeoutMs})
	h.failOver()
	if again := h.ok(p, Init{timeoutMs}); again != next || next.Epoch != p.Epoch+1 {
		t.Fatalf("%v became %v, and %v on retry", p, next, again)
	}
}

func TestTimeout(t *testing.T) {
	h := newHarness(t)
	p := h.begin(a0)
	h.pass((timeoutMs - 1) * time.Millisecond)
	h.ok(p, Add{Partitions: []ids.TopicPartition{a1}}) // does not extend it
	h.failNext = true
	h.pass(time.Millisecond)
	h.is(ongoing)
	h.pass(0)
	h.writeMarkers()
	h.is(completeAbort)
	h.rejects(p, End{Commit: true, EpochPerTxn: true}, kerr.InvalidTxnState)
	h.rejects(p, End{Commit: true}, kerr.ProducerFenced)
	h.ok(h.ok(p, End{EpochPerTxn: true}), Add{Partitions: []ids.TopicPartition{a0}})
}

func TestRequestsWaitForMarkers(t *testing.T) {
	h := newHarness(t)
	p := h.ok(h.begin(a0), End{Commit: true, EpochPerTxn: true})
	impatient := h.send(p, Add{Partitions: []ids.TopicPartition{a0}})
	h.pass(markerWait)
	if got, _ := h.replies[impatient].(Result); !errors.Is(got.Err, kerr.ConcurrentTransactions) {
		t.Fatalf("after the wait: %+v", got)
	}
	waiting := []runtime.Ticket{h.send(p, Add{Partitions: []ids.TopicPartition{b0}}), h.send(p, Add{Partitions: []ids.TopicPartition{a1}})}
	if _, early := h.replies[waiting[0]]; early {
		t.Fatal("a partition was added before the markers were written")
	}
	h.writeMarkers()
	for _, ticket := range waiting {
		if got, ok := h.replies[ticket].(Result); !ok || got.Err != nil {
			t.Fatalf("after the markers: %+v", h.replies[ticket])
		}
	}
	if got := h.do(p, Verify{[]ids.TopicPartition{a0, a1, b0}}).Missing; !slices.Equal(got, []ids.TopicPartition{a0}) {
		t.Fatalf("missing %v, want a-0", got)
	}
}

func TestCompletionIsRetried(t *testing.T) {
	h := newHarness(t)
	h.ok(h.begin(a0), End{Commit: true})
	h.failNext = true
	h.writeMarkers()
	h.is(prepareCommit)
	h.pass(0)
	h.is(completeCommit)
}

func TestProducerIDRotates(t *testing.T) {
	add, commit := Add{Partitions: []ids.TopicPartition{a0}}, End{Commit: true, EpochPerTxn: true}
	for name, c := range map[string]struct {
		before func(*harness, Producer)
		op     Op
	}{
		"init":          {func(*harness, Producer) {}, Init{timeoutMs}},
		"commit":        {func(h *harness, p Producer) { h.ok(p, add) }, commit},
		"empty abort":   {func(*harness, Producer) {}, End{EpochPerTxn: true}},
		"after timeout": {func(h *harness, p Producer) { h.ok(p, add); h.pass(time.Minute); h.writeMarkers() }, End{EpochPerTxn: true}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			old := h.atLastEpoch()
			c.before(h, old)
			next := h.ok(old, c.op)
			h.failOver()
			if len(h.sent) > 0 {
				if m := h.writeMarkers(); m.Producer != (Producer{old.ID, lastUsableEpoch + 1}) {
					t.Fatalf("markers of %v", m.Producer)
				}
			}
			if again := h.ok(old, c.op); next != (Producer{100, 0}) || again != next {
				t.Fatalf("%v became %v, and %v on retry", old, next, again)
			}
			h.ok(next, add)
			h.rejects(old, add, kerr.InvalidProducerIDMapping)
		})
	}
}

func TestIdleIDExpires(t *testing.T) {
	h := newHarness(t)
	p := h.ok(NoProducer, Init{timeoutMs})
	h.pass(expiration - time.Millisecond)
	h.is(empty)
	h.pass(time.Millisecond)
	h.failOver()
	if got := h.describe().ErrorCode; got != kerr.TransactionalIDNotFound.Code || !h.shard.Due().IsZero() {
		t.Fatalf("error %d, due at %v", got, h.shard.Due())
	}
	h.rejects(p, Add{Partitions: []ids.TopicPartition{a0}}, kerr.InvalidProducerIDMapping)
}

func TestTransactionAlwaysFitsABatch(t *testing.T) {
	h := newHarness(t)
	var many []ids.TopicPartition
	for n := range int32(1000) {
		many = append(many, ids.TopicPartition{Topic: "a", Partition: n})
	}
	h.rejects(h.begin(a0), Add{Partitions: many}, kerr.InvalidRequest)
}

// FuzzDecodeValue: whatever is accepted is written back as the same state.
func FuzzDecodeValue(f *testing.F) {
	s := absent
	s.status, s.producer, s.lastEpoch, s.partitions = prepareCommit, Producer{7, 3}, 2, []ids.TopicPartition{a0, a1, b0}
	value := encodeRecord(testID, &s).Value
	for cut := range len(value) + 1 {
		f.Add(value[:cut])
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		s, err := decodeValue(value)
		if err != nil || !s.exists() || valueBytesMax(s.partitions) > 30_000 {
			return
		}
		if again, err := decodeValue(encodeRecord(testID, &s).Value); err != nil || !reflect.DeepEqual(again, s) {
			t.Fatalf("%+v came back as %+v, %v", s, again, err)
		}
	})
}
