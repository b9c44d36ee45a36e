package contract

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/schema"
)

// fakeRegistry has the ids below 100 under every subject, except those that were deleted.
type fakeRegistry struct {
	mu            sync.Mutex
	asked         int
	down, hanging bool
	deleted       []int32
}

func (r *fakeRegistry) ask(ctx context.Context, q question) (*answer, error) {
	r.mu.Lock()
	r.asked++
	down, hanging, deleted := r.down, r.hanging, slices.Contains(r.deleted, q.tag.ID)
	r.mu.Unlock()
	switch {
	case hanging:
		<-ctx.Done()
		return nil, ctx.Err()
	case down:
		return nil, errors.New("connection refused by registry.internal")
	case q.tag.ID >= 100 || deleted:
		return &answer{reason: "has an unknown id"}, nil
	}
	return &answer{}, nil
}

func (r *fakeRegistry) change(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

type waiter struct{}

func (waiter) Context() context.Context { return context.Background() }

func tagged(id int) []byte { return append(schema.AppendID(nil, id), "payload"...) }

func check(t *testing.T, c *Checker, demands schema.Contract, codec record.Codec, b *record.Builder) *record.Error {
	t.Helper()
	built, err := b.Build(codec)
	if err != nil {
		t.Fatal(err)
	}
	_, invalid := c.Validate(waiter{}, sent(built, demands))
	return invalid
}

func sent(records []byte, demands schema.Contract) Batch {
	limits := &record.Limits{MaxMessageBytes: 1 << 20, SegmentBytes: math.MaxInt32, LogAppendTime: true, ProduceVersion: 9}
	return Batch{Records: records, Topic: "orders", Contract: demands, Limits: limits, Arrived: time.Now()}
}

// checkEach visits every record of a batch whose ids are known.
func checkEach(c *Checker, demands schema.Contract, batch record.Batch) *record.Error {
	var p pass
	p.begin(c, sent(batch, demands))
	for r := range batch.Records() {
		p.Visit(&r)
	}
	if len(p.violations) > 0 {
		return p.rejection()
	}
	return nil
}

// checkIDs returns the error code for a batch whose values have the ids.
func checkIDs(t *testing.T, c *Checker, ids ...int) *kerr.Error {
	t.Helper()
	b := record.NewBuilder()
	for _, id := range ids {
		b.Append(0, nil, tagged(id))
	}
	if err := check(t, c, schema.Contract{Value: schema.RegisteredID}, record.None, b); err != nil {
		if strings.Contains(err.Message, "registry.internal") {
			t.Errorf("the message describes the registry: %s", err.Message)
		}
		return err.Code
	}
	return nil
}

func withChecker(t *testing.T, test func(*testing.T, *Checker, *fakeRegistry)) {
	synctest.Test(t, func(t *testing.T) {
		r := &fakeRegistry{}
		c := newChecker(r, slog.New(slog.DiscardHandler))
		defer c.Stop()
		test(t, c, r)
	})
}

func TestRejectionNamesEachBadRecord(t *testing.T) {
	withChecker(t, func(t *testing.T, c *Checker, _ *fakeRegistry) {
		b := record.NewBuilder()
		b.Append(0, tagged(1), tagged(2))
		b.Append(0, nil, nil)
		b.Append(0, []byte("text"), tagged(2))
		b.Append(0, tagged(1), tagged(200))
		b.Append(0, tagged(1), []byte{})
		b.Append(0, tagged(1), []byte("bare"), record.RecordHeader{Key: schema.ValueHeader, Value: schema.AppendID(nil, 2)})
		b.Append(0, tagged(1), tagged(2), record.RecordHeader{Key: schema.ValueHeader, Value: schema.AppendID(nil, 200)})
		want := []record.RecordError{
			{Index: 2, Message: "the key does not start with a schema id; write it with a schema registry serializer"},
			{Index: 3, Message: "the value has an unknown id"},
			{Index: 4, Message: "the value does not start with a schema id; write it with a schema registry serializer"},
			{Index: 6, Message: "the value has an unknown id"},
		}
		err := check(t, c, schema.Contract{Key: schema.RegisteredID, Value: schema.RegisteredID}, record.Snappy, b)
		if err == nil || err.Code != kerr.InvalidRecord || !slices.Equal(err.Records, want) {
			t.Errorf("got %+v, want INVALID_RECORD with %v", err, want)
		}
	})
}

func TestKnownIDsPassWhileTheRegistryIsUnreachable(t *testing.T) {
	for _, hanging := range []bool{false, true} {
		withChecker(t, func(t *testing.T, c *Checker, r *fakeRegistry) {
			if err := checkIDs(t, c, 1); err != nil {
				t.Fatal(err)
			}
			r.change(func() { r.down, r.hanging = true, hanging })
			for range 3 {
				time.Sleep(time.Hour)
				began := time.Now()
				if err := checkIDs(t, c, 1); err != nil || time.Since(began) != 0 {
					t.Errorf("a known id got %v after %v", err, time.Since(began))
				}
				if err := checkIDs(t, c, 1, 2); err == nil || !err.Retriable || time.Since(began) > waitMax {
					t.Errorf("an unknown id got %v after %v, want a retriable error", err, time.Since(began))
				}
			}
			r.change(func() { r.down, r.hanging = false, false })
			time.Sleep(requestTimeout + retryAfter)
			if err := checkIDs(t, c, 1, 2); err != nil {
				t.Errorf("after the outage: %v", err)
			}
		})
	}
}

func TestAnswersFollowTheRegistry(t *testing.T) {
	withChecker(t, func(t *testing.T, c *Checker, r *fakeRegistry) {
		r.deleted = []int32{1}
		if err := checkIDs(t, c, 1); err != kerr.InvalidRecord {
			t.Fatalf("before it is registered: %v", err)
		}
		r.change(func() { r.deleted = nil })
		time.Sleep(2 * rejectionTTL)
		if err := checkIDs(t, c, 1); err != nil {
			t.Fatalf("after it is registered: %v", err)
		}
		r.change(func() { r.deleted = []int32{1} })
		time.Sleep(2 * refreshAfter)
		checkIDs(t, c, 1) // starts the refresh
		synctest.Wait()
		if err := checkIDs(t, c, 1); err != kerr.InvalidRecord {
			t.Fatalf("after it is deleted: %v", err)
		}
	})
}

func TestRequestsAreBounded(t *testing.T) {
	withChecker(t, func(t *testing.T, c *Checker, r *fakeRegistry) {
		var real, madeUp []int
		for id := range 5000 {
			real, madeUp = append(real, id%50), append(madeUp, 100+id)
		}
		for range 2 {
			if err := checkIDs(t, c, real...); err != nil || r.asked != 50 {
				t.Errorf("50 registered ids got %v with %d requests", err, r.asked)
			}
		}
		if err := checkIDs(t, c, madeUp...); err != kerr.InvalidRecord || r.asked != 50+unknownMax {
			t.Errorf("5,000 made-up ids got %v with %d requests", err, r.asked-50)
		}
	})
}

func TestExemptionsDoNotChangeTheVerdict(t *testing.T) {
	withChecker(t, func(t *testing.T, c *Checker, _ *fakeRegistry) {
		random := rand.New(rand.NewPCG(1, 2))
		odd := [][]byte{nil, {}, {0, 0, 0, 0}, schema.AppendID(nil, 1), tagged(2), tagged(200), []byte("plain text")}
		pick := func() []byte {
			if random.IntN(8) == 0 {
				return odd[random.IntN(len(odd))]
			}
			return append(tagged(1), make([]byte, random.IntN(300))...)
		}
		rejected := 0
		const batches = 2000
		for range batches {
			plain, compressed := record.NewBuilder(), record.NewBuilder()
			for range 1 + random.IntN(4) {
				headers := []record.RecordHeader{{Key: []string{"trace", schema.KeyHeader, schema.ValueHeader}[random.IntN(3)], Value: pick()}}
				at, key, value := random.Int64N(1<<20), pick(), pick()
				headers = headers[:random.IntN(4)/3]
				plain.Append(at, key, value, headers...)
				compressed.Append(at, key, value, headers...)
			}
			demands := schema.Contract{Key: schema.Demand(random.IntN(2)), Value: schema.Demand(random.IntN(2))}
			got := check(t, c, demands, []record.Codec{record.None, record.Snappy}[random.IntN(2)], compressed)
			want := checkEach(c, demands, plain.MustBuild())
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			} else if got != nil {
				rejected++
			}
		}
		if rejected < batches/10 || rejected > batches/2 {
			t.Errorf("%d of %d batches were rejected", rejected, batches)
		}
	})
}

// windows counts the decompressions of zstd batches.
type windows int

func (w *windows) Charge(int)    { *w++ }
func (w *windows) Discharge(int) {}

func TestKnownIDsTakeOneDecompression(t *testing.T) {
	withChecker(t, func(t *testing.T, c *Checker, _ *fakeRegistry) {
		for _, want := range []windows{2, 1} {
			built, err := record.NewBuilder().Append(0, nil, tagged(1)).Append(0, nil, tagged(2)).Build(record.Zstd)
			if err != nil {
				t.Fatal(err)
			}
			var got windows
			b := sent(built, schema.Contract{Value: schema.RegisteredID})
			b.Limits.Budget = &got
			if _, err := c.Validate(waiter{}, b); err != nil || got != want {
				t.Errorf("%d decompressions, want %d; error %v", got, want, err)
			}
		}
	})
}

func TestBatchTooLargeToInspectIsRefused(t *testing.T) {
	withChecker(t, func(t *testing.T, c *Checker, _ *fakeRegistry) {
		b := record.NewBuilder()
		for range 200 {
			b.Append(0, nil, append(tagged(1), make([]byte, 100<<10)...))
		}
		if err := check(t, c, schema.Contract{Value: schema.RegisteredID}, record.Zstd, b); err == nil || err.Code != kerr.MessageTooLarge {
			t.Errorf("got %v", err)
		}
	})
}

func TestWithoutARegistry(t *testing.T) {
	err := check(t, nil, schema.Contract{Value: schema.RegisteredID}, record.None, record.NewBuilder().Append(0, nil, tagged(1)))
	if err == nil || !strings.Contains(err.Message, "schema.registry.url") {
		t.Errorf("got %v, want an error that names the setting", err)
	}
}

func TestValidationOfABatchIsBounded(t *testing.T) {
	p := pass{started: time.Now().Add(-2 * validationMax)}
	known := recent{set: true, tag: schema.Tag{ID: 1}, answer: &answer{}}
	if reason := p.judge(&known, schema.ValidPayload, valuePart, nil, tagged(1)); !strings.Contains(reason, "took too long") {
		t.Errorf("the reason is %q", reason)
	}
}
