package records

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/record"
)

// What lanes may hold. Each has an equal share of Scan.roundBytes, and the top lane may take laneBytesMax
// or one record of any size while the total is below it. So a scan holds at most twice roundBytes and
// two large records.
const laneBytesMax = 4 << 20

// A lane is the state of a scan in one partition.
type lane struct {
	partition  int32
	start, end int64
	// position divides what has been returned or passed from what has not. It is the next offset when
	// reading forwards, and one above it backwards.
	position int64
	failed   bool

	held    []match // in the order of the scan
	reached int64   // the position once held is empty
	rest    Tally   // between the last of held and reached

	timestamp int64 // of the record next to reached
	seen      bool  // timestamp is set
	// parked says that the next record matches, but was too large to hold. It is fetched again only when
	// the lane is on top.
	parked bool

	fetchBytes int
	span       int64 // how many offsets the next fetch backwards tries to cover
	failures   int   // of fetches in a row
	starved    int   // fetches in a row without a whole batch
}

// A match is a selected record.
type match struct {
	record            *kgo.Record
	offset, timestamp int64
	transaction       Transaction
	cost              int
	passed            Tally // between the previous match and this one
}

// A quota is how much one fetch may add to a lane.
type quota struct {
	records, bytes int
	one            bool // one record is held whatever its size
}

func (q quota) allows(records, bytes int) bool {
	return records <= q.records && (bytes <= q.bytes || q.one && records == 1)
}

func (s *Scan) quota(l *lane, top bool) quota {
	q := quota{records: s.left, bytes: min(laneBytesMax, s.roundBytes/len(s.lanes)), one: top && l.parked}
	if top && s.heldBytes < s.roundBytes {
		q.bytes, q.one = laneBytesMax, true
	}
	return q
}

// look applies the filter. A record that does not match is added to passed. The record of a match is
// still a view of the fetched bytes.
func (s *Scan) look(l *lane, r *record.Record, t Transaction, passed *Tally) (m match, ok bool) {
	v := &s.view
	v.Topic, v.Partition = s.route.topic, l.partition
	kclient.View(v, r)
	var err error
	if ok = r.Timestamp < s.untilMs || s.untilMs < 0; ok && s.match != nil {
		ok, err = s.match(v)
	}
	if ok {
		return match{record: v, offset: v.Offset, timestamp: r.Timestamp, transaction: t, cost: kclient.Cost(v)}, true
	}
	if budget.IsBusy(err) {
		s.refused = err
	}
	passed.Records++
	passed.Bytes += int64(Size(v))
	if err != nil {
		if passed.Errors++; passed.FirstError == "" {
			passed.FirstError = fmt.Sprintf("offset %d of partition %d: %v", v.Offset, v.Partition, err)
		}
	}
	return match{}, false
}

// fillForward gives an empty lane the first matches of a fetch from its position.
func (s *Scan) fillForward(ctx context.Context, l *lane, f *kclient.Fetched, q quota) {
	l.reached, l.parked = min(f.Reach, l.end), false
	held := 0
	for r, t := range s.records(ctx, l, f, l.position, l.reached) {
		if ctx.Err() != nil || s.progressed && s.expired() {
			l.reached = int64(r.Offset)
			break
		}
		l.timestamp, l.seen = r.Timestamp, true
		if m, ok := s.look(l, r, t, &l.rest); ok {
			if !q.allows(len(l.held)+1, held+m.cost) {
				l.reached, l.parked = m.offset, len(l.held) == 0
				break
			}
			if !s.reserveLane(ctx, held+m.cost) {
				return
			}
			m.record, m.passed, l.rest = kclient.Clone(m.record), l.rest, Tally{}
			l.held, held = append(l.held, m), held+m.cost
		}
		s.progressed = true
	}
	s.filled(l, held)
}

// fillBackward gives an empty lane the last matches of the window from low up to its position. Logs can
// be read only forwards, so the window counts only if one fetch has covered it; else it shrinks. A
// window of one offset is always covered. With narrow, the window is read whatever the budget says.
func (s *Scan) fillBackward(ctx context.Context, l *lane, f *kclient.Fetched, q quota, low int64, narrow bool) {
	high := min(l.position, l.end)
	if f.Reach < high {
		l.span = max(1, min(high-f.Reach, (f.Reach-low)/4*3))
		return
	}
	if len(f.Batches) > 0 && !narrow {
		// More of the first batch costs no further fetch.
		low = max(min(low, int64(f.Batches[0].BaseOffset())), low-3*(high-low), l.start)
	}
	w := window{reached: low}
	for r, t := range s.records(ctx, l, f, low, high) {
		if ctx.Err() != nil || !narrow && s.expired() {
			return
		}
		if !w.seen {
			w.timestamp, w.seen = r.Timestamp, true
		}
		if m, ok := s.look(l, r, t, w.passed()); ok {
			w.push(m, q)
			if !s.reserveLane(ctx, w.bytes) {
				return
			}
			w.keepLast()
		}
	}
	slices.Reverse(w.held)
	l.held, l.reached, l.rest, l.parked = w.held, w.reached, w.rest, w.overflowed && len(w.held) == 0
	if w.seen {
		l.timestamp, l.seen = w.timestamp, true
	}
	if l.span = max(1, high-w.reached); !w.overflowed {
		l.span = nextSpan(f, low, high, l.fetchBytes)
	}
	s.filled(l, w.bytes)
}

func (s *Scan) filled(l *lane, heldBytes int) {
	s.heldBytes += heldBytes
	s.progressed = s.progressed || l.reached != l.position
	s.settle(l)
}

// A window collects the last matches of a range that is read forwards.
type window struct {
	held       []match // oldest first
	bytes      int
	reached    int64 // all matches from here on are held
	rest       Tally // from reached up to the first of held
	timestamp  int64
	seen       bool
	overflowed bool
}

// passed returns the tally for the next record that does not match. Read backwards, it precedes the
// latest match.
func (w *window) passed() *Tally {
	if len(w.held) == 0 {
		return &w.rest
	}
	return &w.held[len(w.held)-1].passed
}

func (w *window) push(m match, q quota) {
	w.held, w.bytes = append(w.held, m), w.bytes+m.cost
	for len(w.held) > 0 && !q.allows(len(w.held), w.bytes) {
		dropped := w.held[0]
		w.held[0], w.held, w.bytes = match{}, w.held[1:], w.bytes-dropped.cost
		w.reached, w.rest, w.timestamp, w.overflowed = dropped.offset+1, dropped.passed, dropped.timestamp, true
	}
}

// keepLast copies the match that was pushed last, unless it has been dropped.
func (w *window) keepLast() {
	if len(w.held) > 0 {
		last := &w.held[len(w.held)-1]
		last.record = kclient.Clone(last.record)
	}
}

// A laneHeap has on top the lane whose record comes next, or that must be read to know which does.
type laneHeap struct {
	lanes    []*lane
	backward bool
}

func (h *laneHeap) compare(a, b *lane) int {
	if a.seen != b.seen {
		return falseFirst(a.seen)
	}
	order := cmp.Compare(a.nextTimestamp(), b.nextTimestamp())
	if h.backward {
		order = -order
	}
	if empty := len(a.held) == 0; order == 0 && empty != (len(b.held) == 0) {
		return falseFirst(empty)
	}
	return cmp.Or(order, cmp.Compare(a.partition, b.partition))
}

func falseFirst(b bool) int {
	if b {
		return 1
	}
	return -1
}

func (l *lane) nextTimestamp() int64 {
	if len(l.held) > 0 {
		return l.held[0].timestamp
	}
	return l.timestamp
}

func (h *laneHeap) Len() int           { return len(h.lanes) }
func (h *laneHeap) Less(i, j int) bool { return h.compare(h.lanes[i], h.lanes[j]) < 0 }
func (h *laneHeap) Swap(i, j int)      { h.lanes[i], h.lanes[j] = h.lanes[j], h.lanes[i] }
func (h *laneHeap) Push(l any)         { h.lanes = append(h.lanes, l.(*lane)) }

func (h *laneHeap) Pop() any {
	last := h.lanes[len(h.lanes)-1]
	h.lanes = h.lanes[:len(h.lanes)-1]
	return last
}
