package mirror

import (
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
)

// A history mirrors one partition with gaps on both sides, and crashes.
type history struct {
	t                *testing.T
	rng              *rand.Rand
	p                *partition
	stored           stored
	source, target   int64   // the ends of the logs
	sources, targets []int64 // of each record
}

func (h *history) open() {
	from := h.stored
	from.saved.index = slices.Clone(from.saved.index)
	var err error
	if h.p, err = newPartition(&config{lossless: true}, topic{name: "t"}, 0, from, slog.Default()); err != nil {
		h.t.Fatal(err)
	}
}

func (h *history) store(offsets []connect.SourceOffset) {
	for _, o := range offsets {
		key, err := decodeKey(o.Partition)
		if err == nil {
			err = h.stored.decode(key, o.Offset)
		}
		if err != nil {
			h.t.Fatal(err)
		}
	}
}

func (h *history) batch() {
	var fetched []*kgo.Record
	var receipt connect.Receipt
	for range 1 + h.rng.IntN(20) {
		if h.rng.IntN(10) == 0 {
			h.source += h.rng.Int64N(5)
		}
		fetched, receipt.Offsets = append(fetched, &kgo.Record{Offset: h.source}), append(receipt.Offsets, h.target)
		h.sources, h.targets = append(h.sources, h.source), append(h.targets, h.target)
		h.source, h.target = h.source+1, h.target+1
	}
	h.target += h.rng.Int64N(3)
	var b builder
	if b.add(h.p, fetched); h.rng.IntN(4) == 0 {
		b.offsets = h.p.save(b.offsets, time.Now())
	}
	h.store(b.offsets)
	b.parts.done(receipt)
}

// reread returns how many records a group at a source offset reads again; negative if it skips some.
func (h *history) reread(offset int64) int {
	translated, _ := h.p.translate(offset, 0)
	want, _ := slices.BinarySearch(h.sources, offset)
	got, _ := slices.BinarySearch(h.targets, translated)
	return want - got
}

func TestTranslationNeverSkips(t *testing.T) {
	for seed := range uint64(8) {
		h := &history{t: t, rng: rand.New(rand.NewPCG(seed, 0)), stored: stored{position: noPosition}}
		h.open()
		for i := range 1500 {
			if h.batch(); i < 1400 && h.rng.IntN(30) == 0 {
				h.open()
			}
		}
		if n := len(h.p.saved.index); n >= spansMax {
			t.Fatalf("seed %d: the index has %d spans", seed, n)
		}
		for offset := range h.source + 3 {
			limit := len(h.sources) / 200
			if offset > h.sources[len(h.sources)-spansRecent] {
				limit = 0
			}
			// A crash before the first save loses the start of the index.
			if n := h.reread(offset); n < 0 || n > limit && offset >= h.p.saved.index[0].source {
				t.Fatalf("seed %d: a group at %d reads %d records again; want 0 to %d", seed, offset, n, limit)
			}
		}
	}
}

func TestResumingAnIndex(t *testing.T) {
	saved := savedIndex{index: index{{0, 10, 100, 110, 10}}, records: 10, sourceID: "s", targetID: "t"}
	for name, c := range map[string]struct {
		next, records int64
		targetID      string
		want          index
	}{
		"receipts were lost":       {16, 15, "t", index{{0, 10, 100, 110, 10}, {10, 16, 110, 115, 5}}},
		"a user has skipped ahead": {16, -1, "t", index{{0, 10, 100, 110, 10}}},
		"a user has gone back":     {4, -1, "t", index{{0, 4, 100, 104, 4}}},
		"the target is new":        {16, 15, "u", nil},
	} {
		from := stored{position{next: c.next, records: c.records}, saved}
		from.saved.index = slices.Clone(saved.index)
		p, err := newPartition(&config{lossless: true}, topic{id: "s", targetID: c.targetID}, 0, from, slog.New(slog.DiscardHandler))
		if err != nil || !slices.Equal(p.saved.index, c.want) {
			t.Errorf("%s: got %v, %v; want %v", name, p.saved.index, err, c.want)
		}
	}
}

func TestDroppedRecordsAreNotCounted(t *testing.T) {
	var p partition
	p.receive([]run{{source: 10, count: 4}}, []int64{0, -1, 1, 2}, -1)
	if want := (index{{10, 11, 0, 1, 1}, {12, 14, 1, 3, 2}}); !slices.Equal(p.saved.index, want) {
		t.Errorf("got %v, want %v", p.saved.index, want)
	}
}

// The example of docs/develop/format/mirror-offsets.md.
func TestIndexFormat(t *testing.T) {
	fields := map[string]any{"version": int64(1), "spans": "BQAKAAABAWQCAw", "records": int64(110), "topic_id": "s", "target_topic_id": "t"}
	saved, err := decodeSavedIndex(fields)
	if want := (index{{5, 15, 0, 10, 10}, {16, 118, 11, 114, 100}}); err != nil || !slices.Equal(saved.index, want) || !reflect.DeepEqual(saved.encode(), fields) {
		t.Errorf("got %v, %v, which is encoded as %v", saved, err, saved.encode())
	}
	if _, err := decodeIndex("BQAKAAAB"); err == nil {
		t.Error("half a span was accepted")
	}
	fields["version"] = int64(2)
	if _, err := decodeSavedIndex(fields); err == nil || !strings.Contains(err.Error(), "upgrade the worker") {
		t.Errorf("a later version gives %v", err)
	}
}
