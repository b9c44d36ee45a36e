package metrics

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	historyLength = time.Hour
	historyStep   = 10 * time.Second
	// A broker takes finer steps at first, so that a new cluster has a graph within seconds.
	earlyStep   = 2 * time.Second
	earlyLength = 3 * time.Minute
	// busiestMax is how many topics, and how many groups, a frame has. That makes 4 KB a frame,
	// and 1.8 MB for an hour.
	busiestMax = 80
	// rateLength is the time over which Rates averages.
	rateLength = 30 * time.Second
)

// History is the last hour of a broker, in memory, as one frame for each step. It is safe for
// concurrent use, and empty until RecordHistory runs.
//
// A frame has its own choice of the busiest topics and groups, so nothing is kept for those that are
// idle or gone. It names them by a hash with a secret seed, since clients choose the length of names.
type History struct {
	seed maphash.Seed

	mu     sync.RWMutex
	step   time.Duration
	frames []frame // the oldest first; not changed once they are in here
}

// A frame is what was measured for the spanMs before endMs.
type frame struct {
	endMs  int64
	spanMs int32
	rates  // of all topics but the internal ones
	groupLags
	topics    []topicRates // those with traffic
	topicsCut bool         // to the busiest
	latencies []uint32     // of Produce, by requestBuckets; nil if there was none
}

// rates are per second.
type rates struct{ recordsIn, bytesIn, bytesOut float32 }

type topicRates struct {
	key uint64
	rates
}

// A lag is NaN where it is not known.
type lag struct{ records, seconds float32 }

type groupLag struct {
	key uint64
	lag
	topics topicSet
}

// groupLags is the lag of the groups and queues that a broker coordinates.
type groupLags struct {
	total  lag
	groups []groupLag // those that are furthest behind; frames share it while it does not change
}

// NewHistory returns an empty history.
func NewHistory() *History { return &History{seed: maphash.MakeSeed(), step: earlyStep} }

func (h *History) topicKey(id ids.TopicID) uint64 { return maphash.Comparable(h.seed, id) }
func (h *History) groupKey(name string) uint64    { return maphash.String(h.seed, name) }

// add appends a frame, after which the next is due in a step. If the clock was set back, the frames
// that now lie ahead are dropped.
func (h *History) add(f frame, step time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.step = step
	h.frames = append(slices.DeleteFunc(h.frames, func(old frame) bool {
		return old.endMs >= f.endMs || old.endMs <= f.endMs-historyLength.Milliseconds()
	}), f)
}

// OfBroker returns the totals of the broker.
func (h *History) OfBroker() *wire.History {
	out := h.points(func(f *frame, p *wire.HistoryPoint) {
		f.rates.set(p)
		f.total.set(p)
		p.Latencies = f.latencies
	})
	out.LatencyBounds = requestBuckets
	return out
}

// OfTopic returns the traffic of a topic. It is unknown for the steps in which too many were busier.
func (h *History) OfTopic(id ids.TopicID) *wire.History {
	key := h.topicKey(id)
	return h.points(func(f *frame, p *wire.HistoryPoint) {
		if i := slices.IndexFunc(f.topics, func(t topicRates) bool { return t.key == key }); i >= 0 {
			f.topics[i].set(p)
		} else if !f.topicsCut {
			rates{}.set(p)
		}
	})
}

// OfGroup returns the lag of a group or queue. It is unknown for the steps in which the broker did
// not coordinate it, or too many were further behind. It returns nil if the lag of any step includes
// a topic that the caller may not describe.
func (h *History) OfGroup(name string, mayDescribe func(topic string) bool) *wire.History {
	key, measuredIn := h.groupKey(name), map[topicSet]bool{}
	history := h.points(func(f *frame, p *wire.HistoryPoint) {
		if i := slices.IndexFunc(f.groups, func(g groupLag) bool { return g.key == key }); i >= 0 {
			f.groups[i].set(p)
			measuredIn[f.groups[i].topics] = true
		}
	})
	for topics := range measuredIn {
		if !topics.all(mayDescribe) {
			return nil
		}
	}
	return history
}

func (h *History) points(fill func(*frame, *wire.HistoryPoint)) *wire.History {
	h.mu.RLock()
	defer h.mu.RUnlock()
	out := &wire.History{StepMs: int32(h.step.Milliseconds()), Points: make([]wire.HistoryPoint, len(h.frames))}
	for i := range h.frames {
		out.Points[i] = wire.UnknownPoint(h.frames[i].endMs, h.frames[i].spanMs)
		fill(&h.frames[i], &out.Points[i])
	}
	return out
}

func (r rates) set(p *wire.HistoryPoint) {
	p.RecordsIn, p.BytesIn, p.BytesOut = float64(r.recordsIn), float64(r.bytesIn), float64(r.bytesOut)
}

func (l lag) set(p *wire.HistoryPoint) { p.Lag, p.LagSeconds = float64(l.records), float64(l.seconds) }

// Rates returns the recent records per second of the busiest topics. complete reports whether the
// others had none.
func (h *History) Rates(img *metadata.Image) (topics []wire.TopicRate, complete bool) {
	records, spanMs, complete := h.recentRecords()
	if len(records) == 0 {
		return nil, complete
	}
	for t := range img.Topics() {
		if n, ok := records[h.topicKey(t.ID)]; ok {
			topics = append(topics, wire.TopicRate{Topic: t.Name, RecordsIn: n / spanMs})
		}
	}
	return topics, complete
}

// recentRecords returns the rate of each topic times the milliseconds for which it held.
func (h *History) recentRecords() (records map[uint64]float64, spanMs float64, complete bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	records, complete = map[uint64]float64{}, len(h.frames) > 0
	for i := len(h.frames) - 1; i >= 0 && spanMs < float64(rateLength.Milliseconds()); i-- {
		f := &h.frames[i]
		spanMs, complete = spanMs+float64(f.spanMs), complete && !f.topicsCut
		for _, t := range f.topics {
			records[t.key] += float64(t.recordsIn) * float64(f.spanMs)
		}
	}
	return records, spanMs, complete
}

// busiest returns a copy of the first busiestMax items in an order, without spare capacity.
func busiest[T any](items []T, compare func(a, b T) int) []T {
	if len(items) == 0 {
		return nil
	}
	slices.SortFunc(items, compare)
	kept := make([]T, min(len(items), busiestMax))
	copy(kept, items)
	return kept
}

func byTraffic(a, b topicRates) int {
	return cmp.Or(cmp.Compare(b.bytesIn+b.bytesOut, a.bytesIn+a.bytesOut), cmp.Compare(a.key, b.key))
}

func byLag(a, b groupLag) int {
	return cmp.Or(cmp.Compare(b.records, a.records), cmp.Compare(a.key, b.key))
}

// same is equality for which NaN is a value.
func (g groupLag) same(other groupLag) bool {
	return g.key == other.key && g.topics == other.topics && g.records == other.records && math.Float32bits(g.seconds) == math.Float32bits(other.seconds)
}
