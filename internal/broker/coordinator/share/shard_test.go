package share

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

var key = Key{"g", ids.TopicID{1}, 0}

type harness struct {
	*testing.T
	image *metadata.Image
	limit int
	shard *Shard
	log   []runtime.Record
}

func newHarness(t *testing.T) *harness {
	d := metadata.NewDelta(nil)
	if err := errors.Join(d.Replay(&metadata.TopicRecord{Name: "t", TopicID: key.Topic}), d.Replay(&metadata.PartitionRecord{TopicID: key.Topic})); err != nil {
		t.Fatal(err)
	}
	h := &harness{T: t, image: d.Apply(1, 1), limit: 1 << 20}
	h.reload()
	return h
}

// reload compacts the log and replays it into a new shard.
func (h *harness) reload() {
	h.shard = New(func() *metadata.Image { return h.image }, func() int { return h.limit })
	old := h.log
	h.log = nil
	for i, r := range old {
		if !slices.ContainsFunc(old[i+1:], func(later runtime.Record) bool { return slices.Equal(later.Key, r.Key) }) {
			h.apply(runtime.Effects{Records: old[i : i+1]})
		}
	}
	h.shard.Loaded(time.Time{})
}

func (h *harness) apply(e runtime.Effects) {
	for _, r := range e.Records {
		if err := h.shard.Replay(r.Key, r.Value, 0); err != nil || len(r.Value) > h.limit {
			h.Fatalf("a record of %d bytes: %v", len(r.Value), err)
		}
	}
	if h.log = append(h.log, e.Records...); e.Applied != nil {
		e.Applied()
	}
}

// do sends a request and its result through the wire format.
func (h *harness) do(op Op, state State) (State, error) {
	sent := (&Request{op, key, state}).message()
	arrived := sent.ResponseKind().RequestKind()
	arrived.SetVersion(sent.GetVersion())
	if err := arrived.ReadFrom(sent.AppendTo(nil)); err != nil {
		h.Fatal(err)
	}
	r, err := ParseRequest(arrived)
	if err != nil {
		h.Fatal(err)
	}
	e := h.shard.Handle(1, r, time.UnixMilli(5))
	h.apply(e)
	result, code := e.Replies[0].Response.(Result), int16(0)
	if k, ok := errors.AsType[*kerr.Error](result.Err); ok {
		code = k.Code
	}
	return parseResponse(r.Response(&result.State, code))
}

func TestEpochsFence(t *testing.T) {
	h := newHarness(t)
	for i, step := range []struct {
		op    Op
		state State
		err   error
		start ids.Offset // afterwards
	}{
		{Read, State{}, kerr.GroupIDNotFound, -1},
		{Initialize, State{StateEpoch: 2, Start: -1}, nil, -1},
		{Write, State{StateEpoch: 2, LeaderEpoch: 1, Start: 10}, nil, 10},
		{Initialize, State{StateEpoch: 3, Start: -1}, nil, 10},
		{Write, State{StateEpoch: 2, LeaderEpoch: 1, Start: 5}, nil, 10},
		{Read, State{LeaderEpoch: 2}, nil, 10},
		{Write, State{StateEpoch: 2, LeaderEpoch: 1, Start: 20}, kerr.FencedLeaderEpoch, 10},
		{Initialize, State{StateEpoch: 4, Start: 3}, nil, 3},
		{Write, State{StateEpoch: 2, LeaderEpoch: 2, Start: 20}, kerr.FencedStateEpoch, 3},
		{Write, State{StateEpoch: 4, LeaderEpoch: 2, Start: 7}, nil, 7},
		{Initialize, State{StateEpoch: 4, Start: 3}, nil, 7},
		{Initialize, State{StateEpoch: 3, Start: 0}, kerr.FencedStateEpoch, 7},
		{Write, State{StateEpoch: 4, LeaderEpoch: 2, Batches: []Batch{{First: 9, Last: 8}}}, kerr.InvalidRequest, 7},
		{Delete, State{}, nil, -1},
		{Write, State{StateEpoch: 4, LeaderEpoch: 2, Start: 9}, kerr.GroupIDNotFound, -1},
	} {
		_, err := h.do(step.op, step.state)
		h.reload()
		if now, _ := h.do(Summarize, State{}); err != step.err || now.Start != step.start {
			t.Fatalf("step %d: %v and start offset %d, want %v and %d", i, err, now.Start, step.err, step.start)
		}
	}
}

// Writes arrive in any order. Each offset keeps the furthest state, also after compaction.
func TestStateEqualsModel(t *testing.T) {
	for seed := range uint64(30) {
		h, rng := newHarness(t), rand.New(rand.NewPCG(seed, 0))
		h.do(Initialize, State{})
		var model [300]Batch
		var start ids.Offset
		for range 150 {
			first := rng.Int64N(295)
			b := Batch{ids.Offset(first), ids.Offset(first + rng.Int64N(5)), []DeliveryState{Available, Available, Acknowledged, Archiving, Archived}[rng.IntN(5)], int16(1 + rng.IntN(3))}
			start += ids.Offset(rng.IntN(2))
			h.do(Write, State{Start: start, Batches: []Batch{b}})
			for o := b.First; o <= b.Last; o++ {
				if b.progress() > model[o].progress() {
					model[o] = b
				}
			}
			if rng.IntN(5) == 0 {
				h.reload()
			}
			got, _ := h.do(Read, State{})
			for o := start; o < 300; o++ {
				var stored Batch
				if i := slices.IndexFunc(got.Batches, func(b Batch) bool { return b.First <= o && o <= b.Last }); i >= 0 {
					stored = got.Batches[i]
				}
				if got.Start != start || stored.progress() != model[o].progress() {
					t.Fatalf("seed %d: offset %d is %+v, want %+v", seed, o, stored, model[o])
				}
			}
		}
	}
}

func TestLargeStateKeepsWhatIsFinished(t *testing.T) {
	h := newHarness(t)
	h.limit = 2500 + wire.ShareReportBytesMax
	h.do(Initialize, State{})
	for o := ids.Offset(0); o < 200; o += 2 {
		h.do(Write, State{Batches: []Batch{{o, o, Available, 1}, {o + 1, o + 1, Acknowledged, 1}}})
	}
	if got, _ := h.do(Summarize, State{}); got.Finished != 100 {
		t.Errorf("%d records are finished", got.Finished)
	}
}

func TestStateThatCannotFitIsCutAndReported(t *testing.T) {
	h := newHarness(t)
	h.limit = 2500
	h.do(Initialize, State{})
	for o := ids.Offset(1); o < 1000; o += 2 {
		h.do(Write, State{Batches: []Batch{{o, o, Acknowledged, 1}}})
	}
	h.reload()
	got, _ := h.do(Summarize, State{})
	if forgotten := got.Report.Incidents[wire.IncidentForgotten]; got.Finished == 0 || int64(got.Finished)+forgotten.Records != 500 {
		t.Errorf("%d records are finished, and %+v forgotten", got.Finished, forgotten)
	}
}

func TestReportOutlivesLeadersUntilAReset(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, State{})
	report := wire.ShareReport{Incidents: wire.Incidents{wire.IncidentTruncated: {Records: 3}}, Epochs: []wire.EpochEnd{{Epoch: 1, End: 4}}}
	h.do(Write, State{Start: 9})
	h.do(Rewind, State{Start: 6, Report: report})
	h.do(Read, State{LeaderEpoch: 2})
	h.reload()
	if got, _ := h.do(Summarize, State{}); got.Start != 6 || !reflect.DeepEqual(got.Report, report) {
		t.Errorf("got %+v", got)
	}
	h.do(Initialize, State{StateEpoch: 1})
	if got, _ := h.do(Read, State{LeaderEpoch: 2}); !reflect.DeepEqual(got.Report, wire.ShareReport{}) {
		t.Errorf("after a reset: %+v", got)
	}
}

func TestStateGoesWithItsTopic(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, State{})
	h.image = new(metadata.Image)
	h.shard.Handle(0, TopicsDeleted{}, time.Time{})
	for !h.shard.Due().IsZero() {
		h.apply(h.shard.Tick(time.Time{}))
	}
	if _, err := h.do(Initialize, State{}); len(h.shard.states) > 0 || err != kerr.UnknownTopicOrPartition {
		t.Errorf("%d states are left; initializing: %v", len(h.shard.states), err)
	}
}

func FuzzReplay(f *testing.F) {
	v := &value{State: State{StateEpoch: 1, Start: 2, Batches: []Batch{{3, 4, Archived, 1}}}}
	f.Add(encodeKey(snapshotType, key), v.encode(snapshotType))
	f.Add(encodeKey(updateType, key), v.encode(updateType))
	f.Fuzz(func(t *testing.T, rawKey, rawValue []byte) {
		typ, _, err := decodeKey(rawKey)
		if err != nil || New(nil, nil).Replay(rawKey, rawValue, 0) != nil || rawValue == nil {
			return
		}
		first, _ := decodeValue(typ, rawValue)
		if again, err := decodeValue(typ, first.encode(typ)); err != nil || !reflect.DeepEqual(first, again) {
			t.Errorf("%+v came back as %+v: %v", first, again, err)
		}
	})
}
