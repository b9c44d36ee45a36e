package audit

import "time"

const (
	// window is how long repeats of a rejection are counted before the count is written.
	window = time.Minute
	// In one window, this many different rejections are written for one source and for all sources.
	sourceRejectionsMax = 20
	rejectionsMax       = 1000
	// sourcesMax is how many sources are told apart in one window.
	sourcesMax = 500
)

// The details of events that stand for rejections beyond those limits.
const (
	moreFromSource = "further rejections of this source"
	moreSources    = "rejections of further sources"
)

// repeats collapses the rejections of one window. Its keys are events without a time.
type repeats struct {
	unwritten map[Event]int64 // of each event that was written, and of each summary
	written   map[Event]int   // by source
	total     int             // the sum of written
}

// sourceOf returns who caused a rejection. The name of a failed login is free to choose, and so is
// no part of it.
func sourceOf(e Event) Event {
	source := Event{Type: e.Type, Outcome: e.Outcome, Address: e.Address, Principal: e.Principal, Detail: moreFromSource}
	if e.Type == Authentication {
		source.Principal = ""
	}
	return source
}

// add reports whether e is to be written now. Otherwise it has been counted.
func (r *repeats) add(e Event) bool {
	if r.unwritten == nil {
		r.unwritten, r.written = make(map[Event]int64), make(map[Event]int)
	}
	source := sourceOf(e)
	written := r.written[source]
	switch _, seen := r.unwritten[e]; {
	case seen:
		r.unwritten[e]++
	case written == 0 && len(r.written) == sourcesMax:
		r.unwritten[Event{Type: e.Type, Outcome: e.Outcome, Detail: moreSources}]++
	case written == sourceRejectionsMax, written > 0 && r.total >= rejectionsMax:
		r.unwritten[source]++
	default:
		r.unwritten[e] = 0
		r.written[source]++
		r.total++
		return true
	}
	return false
}

// drain ends the window, and returns an event for each count.
func (r *repeats) drain() []Event {
	var counts []Event
	for e, n := range r.unwritten {
		if n > 0 {
			e.Repeats = n
			counts = append(counts, e)
		}
	}
	*r = repeats{}
	return counts
}
