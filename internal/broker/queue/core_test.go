package queue

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

var (
	epoch     = time.Unix(1_700_000_000, 0)
	testTopic = ids.TopicID{1}
	unlimited = Limits{Records: math.MaxInt32, Bytes: math.MaxInt32, AtLeastOne: true}
)

func testPolicy() *Policy {
	return &Policy{LockDuration: 30 * time.Second, DeliveryLimit: 5, LocksMax: 2000, WaitingMax: 10000, Renewable: true}
}

// coordinator is a real shard whose records are replayed at once.
type coordinator struct {
	t     *testing.T
	shard *share.Shard
}

func newCoordinator(t *testing.T) *coordinator {
	d := metadata.NewDelta(nil)
	if err := errors.Join(d.Replay(&metadata.TopicRecord{Name: "t", TopicID: testTopic}), d.Replay(&metadata.PartitionRecord{TopicID: testTopic})); err != nil {
		t.Fatal(err)
	}
	img := d.Apply(1, 1)
	c := &coordinator{t, share.New(func() *metadata.Image { return img }, func() int { return 1 << 20 })}
	c.do(share.Initialize, share.State{})
	return c
}

func (c *coordinator) do(op share.Op, state share.State) share.State {
	effects := c.shard.Handle(1, &share.Request{Op: op, Key: share.Key{Group: "g", Topic: testTopic}, State: state}, epoch)
	for _, r := range effects.Records {
		if err := c.shard.Replay(r.Key, r.Value, 0); err != nil {
			c.t.Fatal(err)
		}
	}
	result := effects.Replies[0].Response.(share.Result)
	if result.Err != nil {
		c.t.Fatal(result.Err)
	}
	return result.State
}

type status int

const (
	available status = iota
	held
	toCopy
	done
)

// modelRecord is one offset of the log, and what the specification says of it.
type modelRecord struct {
	key       uint64 // 0 for none
	notBefore time.Time
	progress
	owner     string
	until     time.Time // of its lock, or of its backoff
	releases  int16     // its deliveries as of the last attempt that ended
	committed progress
	writing   progress
}

type progress struct {
	status     status
	deliveries int16
}

// world drives a core, a coordinator and a model of one record for each offset with the same events.
type world struct {
	*testing.T
	rng     *rand.Rand
	policy  *Policy
	now     time.Time
	core    *Core
	store   *coordinator
	records []modelRecord
	batches []*Batch
	write   *share.State // in flight
	tight   bool         // the bounds are low, so a fetch may get less than is available
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{T: t, rng: rand.New(rand.NewPCG(seed, 0)), policy: testPolicy(), now: epoch, store: newCoordinator(t)}
	w.policy.KeyOrder, w.policy.Delays, w.tight = w.chance(2), w.chance(2), w.chance(3)
	if w.chance(2) {
		w.policy.Backoff = []time.Duration{time.Second, 20 * time.Second}
	}
	if w.chance(2) {
		w.policy.DeadLetterTopic = "dlq"
	}
	if w.tight {
		w.policy.LocksMax, w.policy.WaitingMax = 6, 10
	}
	w.core = NewCore(w.policy, w.store.do(share.Read, share.State{}))
	return w
}

func (w *world) chance(n int) bool { return w.rng.IntN(n) == 0 }

func (w *world) produce() {
	b := &Batch{Base: ids.Offset(len(w.records)), Bytes: 100}
	for range 1 + w.rng.IntN(6) {
		var r modelRecord
		if w.policy.KeyOrder {
			r.key = w.rng.Uint64N(5)
		}
		if w.policy.Delays && w.chance(4) {
			r.notBefore = w.now.Add(time.Duration(w.rng.IntN(60)) * time.Second)
		}
		if w.chance(10) { // compacted away, or a marker
			r = modelRecord{progress: progress{status: done}, committed: progress{status: done}, writing: progress{status: done}, owner: "nobody"}
		}
		w.records = append(w.records, r)
	}
	b.Next = ids.Offset(len(w.records))
	w.batches = append(w.batches, b)
}

func (w *world) admit() {
	for _, b := range w.batches {
		var entries []Entry
		for o := b.Base; o < b.Next; o++ {
			switch r, n := &w.records[o], len(entries)-1; {
			case r.owner == "nobody":
			case !w.policy.readsRecords() && n >= 0 && entries[n].Last == o-1:
				entries[n].Last = o
			default:
				entries = append(entries, Entry{First: o, Last: o, NotBefore: r.notBefore, Keyed: r.key != 0, Key: r.key})
			}
		}
		if !w.core.Admit(b, entries, w.now) {
			return
		}
		w.core.Skip(b.Next)
	}
}

// eligible returns why a record must not be delivered now, or "".
func (w *world) eligible(offset int) string {
	r := &w.records[offset]
	switch {
	case r.status != available:
		return "it is not available"
	case w.now.Before(r.notBefore) || w.now.Before(r.until):
		return "it is too early"
	case r.key != 0 && slices.ContainsFunc(w.records[:offset], func(e modelRecord) bool { return e.key == r.key && e.committed.status != done }):
		return "an earlier record of its key is not finished"
	}
	return ""
}

func (w *world) fetch(member string, limits Limits) (n int) {
	w.admit()
	plan := w.core.Plan(limits, math.MaxInt64)
	for _, got := range w.core.Acquire(&plan, member, w.now) {
		for o := got.First; o <= got.Last; o++ {
			r := &w.records[o]
			if why := w.eligible(int(o)); why != "" || got.Deliveries != r.deliveries+1 {
				w.Fatalf("offset %d was delivered as attempt %d after %d: %s", o, got.Deliveries, r.deliveries, why)
			}
			if !slices.ContainsFunc(plan.Extents, func(e Extent) bool { return e.From <= o && o < e.Next }) {
				w.Fatalf("offset %d is in none of %v", o, plan.Extents)
			}
			r.progress, r.owner, r.until, n = progress{held, got.Deliveries}, member, w.now.Add(w.policy.LockDuration), n+1
		}
	}
	if limits.Exact && n > limits.Records {
		w.Fatalf("got %d records, asked for %d", n, limits.Records)
	}
	return n
}

// fetchAll checks that nothing is held back without a reason.
func (w *world) fetchAll() {
	for w.fetch("a", unlimited) > 0 {
	}
	for o := range w.records {
		if !w.tight && w.eligible(o) == "" {
			w.Fatalf("offset %d was not delivered", o)
		}
	}
}

func (w *world) settle(r *modelRecord, typ AckType) {
	switch {
	case typ == Renew:
		r.until = w.now.Add(w.policy.LockDuration)
	case typ == Release && r.deliveries < w.policy.DeliveryLimit:
		r.status, r.releases, r.until = available, r.deliveries, w.now.Add(w.policy.backoff(r.deliveries))
	case typ != Accept && w.policy.DeadLetterTopic != "":
		r.status = toCopy
	default:
		r.status = done
	}
}

func (w *world) acknowledge(member string, first, last int, typ AckType) {
	start, valid := int(w.core.Start()), true
	for o := max(first, start); o <= last; o++ {
		valid = valid && w.records[o].status == held && w.records[o].owner == member
	}
	if err := w.core.Acknowledge(member, []Ack{{ids.Offset(first), ids.Offset(last), typ}}, w.now); (err == nil) != valid {
		w.Fatalf("acknowledging %d to %d: %v; want it accepted: %v", first, last, err, valid)
	}
	for o := max(first, start); valid && o <= last; o++ {
		w.settle(&w.records[o], typ)
	}
}

func (w *world) releaseIf(gone func(*modelRecord) bool) {
	for o := range w.records {
		if r := &w.records[o]; r.status == held && gone(r) {
			w.settle(r, Release)
		}
	}
}

func (w *world) wait(d time.Duration) {
	w.now = w.now.Add(d)
	w.core.Tick(w.now)
	w.releaseIf(func(r *modelRecord) bool { return !r.until.After(w.now) })
}

// sync takes a write, or commits the one in flight.
func (w *world) sync() {
	if w.write != nil {
		w.land()
		w.core.Written(w.now)
		return
	}
	w.write = new(w.core.TakeWrite(w.now))
	for o := range w.records {
		r := &w.records[o]
		if r.writing = r.progress; r.status == held || r.status == available {
			r.writing = progress{available, r.releases}
		}
	}
}

func (w *world) land() {
	w.store.do(share.Write, *w.write)
	w.write = nil
	for o := range w.records {
		w.records[o].committed = w.records[o].writing
	}
}

func (w *world) failOver() {
	if w.write != nil && w.chance(2) {
		w.land()
	}
	w.write, w.core = nil, NewCore(w.policy, w.store.do(share.Read, share.State{}))
	for o := range w.records {
		r := &w.records[o]
		r.progress, r.writing, r.releases, r.until = r.committed, r.committed, r.committed.deliveries, w.now.Add(w.policy.backoff(r.committed.deliveries))
	}
	w.admit()
}

func (w *world) copyLetters() {
	letters, _ := w.core.DeadLetters(3)
	for _, l := range letters {
		for o := l.First; o <= l.Last; o++ {
			if w.records[o].committed.status != toCopy {
				w.Fatalf("offset %d is dead-lettered before that was decided and stored", o)
			}
			w.records[o].status = done
		}
	}
	w.core.DeadLettered(letters, nil)
}

func (w *world) step() {
	member := []string{"a", "b"}[w.rng.IntN(2)]
	switch n := w.rng.IntN(40); {
	case n < 4 || len(w.records) == 0:
		w.produce()
	case n < 10:
		w.fetch(member, Limits{Records: 1 + w.rng.IntN(8), Bytes: w.rng.IntN(400), Exact: w.chance(2), AtLeastOne: true})
	case n < 11:
		w.fetchAll()
	case n < 26:
		first := min(len(w.records)-1, max(0, int(w.core.Start())-1+w.rng.IntN(12)))
		if w.records[first].status == held && !w.chance(8) {
			member = w.records[first].owner
		}
		w.acknowledge(member, first, min(len(w.records)-1, first+w.rng.IntN(2)), Accept+AckType(w.rng.IntN(4)))
	case n < 33:
		w.sync()
	case n < 36:
		w.wait(time.Duration(w.rng.IntN(20_000)) * time.Millisecond)
	case n < 38:
		w.copyLetters()
	case n < 39:
		w.core.ReleaseAll(member, w.now)
		w.releaseIf(func(r *modelRecord) bool { return r.owner == member })
	default:
		w.failOver()
	}
	if start := int(w.core.Start()); slices.ContainsFunc(w.records[:start], func(r modelRecord) bool { return r.status != done }) {
		w.Fatalf("the start offset %d has passed a record that is not finished", start)
	}
}

// drain accepts everything. Every record must end finished, and the stored state must say so.
func (w *world) drain() {
	for range 4*len(w.records) + 10 {
		w.fetchAll()
		for o := range w.records {
			if w.records[o].status == held {
				w.acknowledge(w.records[o].owner, o, o, Accept)
			}
		}
		w.copyLetters()
		w.sync()
		w.wait(10 * time.Second)
		if state := w.store.do(share.Read, share.State{}); int(state.Start) == len(w.records) && w.write == nil {
			if len(state.Batches)+w.core.runs.Len()+len(w.core.order.tails)+len(w.core.timers) > 0 {
				w.Fatalf("something is left behind: %+v", state)
			}
			return
		}
	}
	w.Fatalf("stuck at offset %d of %d", w.core.Start(), len(w.records))
}

func TestCoreEqualsModel(t *testing.T) {
	seeds := 2000
	if testing.Short() {
		seeds = 150
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed)
			for range 300 {
				w.step()
			}
			w.drain()
		})
	}
}

func plainCore(policy *Policy, batches, size int) *Core {
	c := NewCore(policy, share.State{})
	for i := range ids.Offset(batches) {
		b := &Batch{Base: i * ids.Offset(size), Next: (i + 1) * ids.Offset(size), Bytes: 1000}
		c.Admit(b, []Entry{{First: b.Base, Last: b.Next - 1}}, epoch)
	}
	return c
}

func take(c *Core, limits Limits) []Range {
	plan := c.Plan(limits, math.MaxInt64)
	return c.Acquire(&plan, "a", epoch)
}

func TestLimitsOfAFetch(t *testing.T) {
	for name, c := range map[string]struct {
		limits Limits
		want   []Range
	}{
		"whole batches":      {Limits{Records: 15, Bytes: 1 << 20}, []Range{{0, 19, 1}}},
		"exact":              {Limits{Records: 15, Bytes: 1 << 20, Exact: true}, []Range{{0, 14, 1}}},
		"bytes":              {Limits{Records: 100, Bytes: 3500}, []Range{{0, 29, 1}}},
		"large first batch":  {Limits{Records: 100, Bytes: 1, AtLeastOne: true}, []Range{{0, 9, 1}}},
		"no room for it":     {Limits{Records: 100, Bytes: 1}, nil},
		"the group's limits": {unlimited, []Range{{0, 1999, 1}}},
	} {
		if got := take(plainCore(testPolicy(), 300, 10), c.limits); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestLocksAreFreedByTheCommit(t *testing.T) {
	c := plainCore(testPolicy(), 300, 10)
	take(c, unlimited)
	if err := c.Acknowledge("a", []Ack{{10, 1999, Accept}}, epoch); err != nil {
		t.Fatal(err)
	}
	if c.TakeWrite(epoch); take(c, unlimited) != nil {
		t.Error("records were delivered while all locks await a commit")
	}
	// Offset 0 holds the start offset back, but not the queue.
	if c.Written(epoch); !slices.Equal(take(c, unlimited), []Range{{2000, 2999, 1}}) || c.Start() != 0 {
		t.Errorf("the rest was not delivered; start offset %d", c.Start())
	}
}

func TestSuspectRecordsComeInSmallerPortions(t *testing.T) {
	c := plainCore(testPolicy(), 1, 16)
	var sizes []int
	for got := take(c, unlimited); got != nil && got[0].First == 0; got = take(c, unlimited) {
		sizes = append(sizes, int(got[0].Last)+1)
		c.ReleaseAll("a", epoch)
	}
	if want := []int{16, 16, 16, 8, 1}; !slices.Equal(sizes, want) {
		t.Errorf("offset 0 came with %v records, want %v", sizes, want)
	}
}

func TestBadAcknowledgementChangesNothing(t *testing.T) {
	policy := testPolicy()
	policy.Renewable = false
	for name, c := range map[string]struct {
		member string
		second Ack
		want   error
	}{
		"foreign":       {"b", Ack{1, 1, Accept}, kerr.InvalidRecordState},
		"repeated":      {"a", Ack{0, 1, Accept}, kerr.InvalidRecordState},
		"not delivered": {"a", Ack{9, 10, Accept}, kerr.InvalidRequest},
		"huge":          {"a", Ack{1, math.MaxInt64, Gap}, kerr.InvalidRequest},
		"no renewals":   {"a", Ack{1, 1, Renew}, kerr.InvalidRecordState},
	} {
		core := plainCore(policy, 2, 10)
		take(core, Limits{Records: 10, Bytes: 1 << 20})
		if err := core.Acknowledge(c.member, []Ack{{0, 0, Accept}, c.second}, epoch); !errors.Is(err, c.want) || core.Dirty() {
			t.Errorf("%s: got %v, want %v; changed: %v", name, err, c.want, core.Dirty())
		}
	}
}

func TestTrimKeepsAcquiredRecords(t *testing.T) {
	c := plainCore(testPolicy(), 3, 10)
	take(c, Limits{Records: 10, Bytes: 1 << 20})
	c.Trim(25)
	if err := c.Acknowledge("a", []Ack{{0, 9, Accept}}, epoch); err != nil || c.Start() != 25 {
		t.Errorf("start offset %d: %v", c.Start(), err)
	}
	if c.Trim(100); c.Start() != 100 {
		t.Errorf("start offset %d, want the log's", c.Start())
	}
}

func TestTrimLosesNoDeadLetter(t *testing.T) {
	policy := testPolicy()
	policy.DeadLetterTopic = "dlq"
	c := plainCore(policy, 1, 10)
	take(c, unlimited)
	if err := c.Acknowledge("a", []Ack{{0, 9, Reject}}, epoch); err != nil {
		t.Fatal(err)
	}
	c.TakeWrite(epoch)
	c.Trim(5)
	c.Written(epoch)
	letters, _ := c.DeadLetters(10)
	if c.DeadLettered(letters, nil); c.Start() != 10 {
		t.Errorf("the letters are %v, and the group is stuck at offset %d", letters, c.Start())
	}
}

func TestNotBefore(t *testing.T) {
	for _, c := range []struct {
		name, value string
		wait        time.Duration
		valid       bool
	}{
		{DeliverAtHeader, fmt.Sprint(epoch.UnixMilli() + 1500), 1500 * time.Millisecond, true},
		{DeliverAtHeader, fmt.Sprint(epoch.Unix() + 60), time.Minute, true},
		{DeliverAtHeader, epoch.Add(time.Hour).Format(time.RFC3339), time.Hour, true},
		{DeliverAtHeader, "5", 0, true},
		{DeliverAtHeader, fmt.Sprint(epoch.UnixMicro()), 0, false},
		{DeliverAtHeader, "tomorrow", 0, false},
		{DeliverAfterHeader, "90s", 80 * time.Second, true},
		{DeliverAfterHeader, "1d", 24*time.Hour - 10*time.Second, true},
		{DeliverAfterHeader, "90", 0, false},
		{"other", "90s", 0, true},
	} {
		batch := record.NewBuilder().Append(epoch.UnixMilli()-10_000, nil, nil, record.RecordHeader{Key: c.name, Value: []byte(c.value)}).MustBuild()
		for r := range batch.Records() {
			if at, valid := notBefore(&r, epoch); valid != c.valid || at.IsZero() != (c.wait == 0) || c.wait != 0 && at.Sub(epoch) != c.wait {
				t.Errorf("%s=%s: got %v, %v", c.name, c.value, at, valid)
			}
		}
	}
}

func TestCutPlanAcquiresOnlyWhatWasRead(t *testing.T) {
	c := plainCore(testPolicy(), 3, 2)
	plan := c.Plan(Limits{Records: 6, Bytes: 1 << 20}, c.End())
	plan.cut(2)
	if got := c.Acquire(&plan, "m", time.Now()); len(got) != 1 || got[0].First != 0 || got[0].Last != 1 {
		t.Errorf("acquired %v, want offsets 0 and 1", got)
	}
}
