package window

import (
	"slices"
	"sort"

	"github.com/moldau/moldau/streams/internal/state"
)

// A key has one sliding window for each distinct set of its records that fit into Size. Each record
// has a left window, which ends at it, and a right window, which starts just after it and exists
// only while it is not empty. The records themselves are not kept: a new window starts from the
// aggregate of a neighbor with the same records. The time of a row is that of its last record.
//
// Windows are staged in the order in which Kafka Streams emits them.

// stageSliding adds the record to the open windows that contain it, and creates those that it makes
// necessary.
func (a *Aggregator[K, W, A]) stageSliding() {
	size, ms := a.cfg.Spec.Size, a.update.Time
	if !a.accepts(a.slidingFrom(ms)) {
		return
	}
	a.nearby = a.nearby[:0]
	a.buf = keyPrefix(a.buf, spaceRows, a.key)
	prefix := a.buf
	for key, stored := range a.store.Scan(filter{minEnd: ms - size, maxEnd: ms + 1 + size}.bounds(prefix)) {
		a.nearby = append(a.nearby, Row{Span: readSpan(key[len(prefix):]), Stored: stored})
	}
	if ms < size {
		a.stageEarly()
	} else {
		a.stageAround()
	}
}

func (a *Aggregator[K, W, A]) stageAround() {
	ms := a.update.Time
	left := a.slidingFrom(ms - a.cfg.Spec.Size)
	before, containing := a.startingIn(0, left.Start-1), a.startingIn(left.Start, ms)
	for _, w := range slices.Backward(containing) {
		a.stageInto(w.Span, w.Stored)
	}

	// previous is the window that ends with the last record before this one, if there is any.
	previous, existing := last(before), last(a.startingIn(left.Start, left.Start))
	if existing != nil && state.ReadTime(existing) >= ms {
		return // a record with the same time has created the windows
	}
	if previous == nil {
		previous = existing
	}
	a.stageRightOf(previous)
	if existing == nil {
		if previous != nil && state.ReadTime(previous) < left.Start {
			previous = nil
		}
		a.stageInto(left, previous)
	}
	a.stageRight(last(containing))
}

// stageEarly handles a record whose left window would start before 1970. All such records share
// the window that starts at 0.
func (a *Aggregator[K, W, A]) stageEarly() {
	ms := a.update.Time
	shared := last(a.startingIn(0, 0))
	for _, w := range a.startingIn(1, ms) {
		a.stageInto(w.Span, w.Stored)
	}
	a.stageRight(last(a.startingIn(0, ms)))
	if shared != nil && state.ReadTime(shared) < ms {
		a.stageRightOf(shared)
	}
	a.stageInto(a.slidingFrom(0), shared)
}

// stageInto stages a window with the records of stored, which may be nil, and the new one.
func (a *Aggregator[K, W, A]) stageInto(span Span, stored []byte) {
	if a.accepts(span) {
		a.stage(a.nearbyEntry(span), span, a.withRecord(a.table.Row(stored)))
	}
}

// stageRightOf creates the right window of the last record in stored, if the new record is the
// first in it.
func (a *Aggregator[K, W, A]) stageRightOf(stored []byte) {
	if stored == nil {
		return
	}
	span := a.slidingFrom(state.ReadTime(stored) + 1)
	if span.End >= a.update.Time && len(a.startingIn(span.Start, span.Start)) == 0 {
		a.stageInto(span, nil)
	}
}

// stageRight creates the new record's right window, if later records fall into it. They are those
// of latest, the last window that contains the new record, as it was before.
func (a *Aggregator[K, W, A]) stageRight(latest []byte) {
	span := a.slidingFrom(a.update.Time + 1)
	if latest != nil && state.ReadTime(latest) >= span.Start && len(a.startingIn(span.Start, span.Start)) == 0 {
		a.stage(a.nearbyEntry(span), span, a.table.Row(latest))
	}
}

// nearbyEntry is entry for a window within the range that was scanned.
func (a *Aggregator[K, W, A]) nearbyEntry(span Span) *state.Entry {
	a.buf = rowKey(a.buf, a.key, span)
	return a.store.KnownEntry(a.buf, last(a.startingIn(span.Start, span.Start)))
}

func (a *Aggregator[K, W, A]) slidingFrom(start int64) Span {
	return Span{start, start + a.cfg.Spec.Size}
}

// startingIn returns the nearby windows that start from from to to, both included.
func (a *Aggregator[K, W, A]) startingIn(from, to int64) []Row {
	index := func(start int64) int {
		return sort.Search(len(a.nearby), func(i int) bool { return a.nearby[i].Span.Start >= start })
	}
	return a.nearby[index(from):max(index(from), index(to+1))]
}

// last returns the stored row of the last window, or nil.
func last(windows []Row) []byte {
	if len(windows) == 0 {
		return nil
	}
	return windows[len(windows)-1].Stored
}
