package window

import (
	"iter"

	"github.com/moldau/moldau/streams/internal/state"
)

// Row is a window and its stored row.
type Row struct {
	Key    []byte
	Span   Span
	Stored []byte
}

// Reader reads the windows of a store that have not expired at Clock.
type Reader struct {
	Spec  Spec
	Store state.Reader
	Clock int64
}

// Get returns the stored row of a window, or nil.
func (r Reader) Get(key []byte, span Span) []byte {
	if span.End <= r.Spec.expiredThrough(r.Clock) || r.Spec.Kind == Fixed && span.End-span.Start != r.Spec.Size {
		return nil
	}
	if r.Spec.Kind == Sessions {
		if stored := r.Store.Get(openKey(nil, key, span.Start)); stored != nil && state.ReadTime(stored) == span.End {
			return stored
		}
	}
	return r.Store.Get(r.Spec.rowKey(nil, key, span))
}

// filter selects the windows that have not expired and overlap a range of time.
type filter struct{ minEnd, maxEnd, maxStart int64 }

func (r Reader) overlapping(from, to int64) filter {
	from, to = min(from, maxTime), min(to, maxTime)
	f := filter{max(from+1-r.Spec.inclusive(), r.Spec.expiredThrough(r.Clock)+1), maxTime + r.Spec.Size, to}
	if r.Spec.Kind == Fixed || r.Spec.Kind == Sliding {
		f.maxEnd = to + r.Spec.Size
	}
	if from > to {
		f.maxEnd = f.minEnd - 1
	}
	return f
}

func (f filter) keeps(span Span) bool {
	return f.minEnd <= span.End && span.End <= f.maxEnd && span.Start <= f.maxStart
}

// bounds returns the range of keys that consist of prefix, an end that f allows, and more.
func (f filter) bounds(prefix []byte) (from, to []byte) {
	prefix = prefix[:len(prefix):len(prefix)]
	return state.AppendTime(prefix, f.minEnd), state.AppendTime(prefix, max(f.minEnd, f.maxEnd+1))
}

// Fetch yields the windows of key that overlap the time from from to to, both included, in the
// order of their ends.
func (r Reader) Fetch(key []byte, from, to int64) iter.Seq[Row] {
	f := r.overlapping(from, to)
	switch r.Spec.Kind {
	case Fixed:
		return r.fetchFixed(key, f)
	case Sessions:
		return r.fetchSessions(key, f)
	default:
		return r.fetchByKey(key, f)
	}
}

// fetchFixed seeks key under each end that has any window.
func (r Reader) fetchFixed(key []byte, f filter) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		_, limit := f.bounds([]byte{spaceRows})
		for end := f.minEnd; end <= f.maxEnd; {
			found, stored := first(r.Store.Scan(fixedKey(nil, key, end), limit))
			if found == nil {
				return
			}
			foundKey, span := r.Spec.splitTimeKey(found)
			if string(foundKey) == string(key) && !yield(Row{key, span, stored}) {
				return
			}
			if end = span.End; string(foundKey) >= string(key) {
				end++
			}
		}
	}
}

func first(pairs iter.Seq2[[]byte, []byte]) (key, value []byte) {
	for key, value := range pairs {
		return key, value
	}
	return nil, nil
}

func (r Reader) fetchByKey(key []byte, f filter) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		prefix := keyPrefix(nil, spaceRows, key)
		for found, stored := range r.Store.Scan(f.bounds(prefix)) {
			if span := readSpan(found[len(prefix):]); f.keeps(span) && !yield(Row{key, span, stored}) {
				return
			}
		}
	}
}

// fetchSessions reads the open sessions before the closed ones. A commit may close a session in
// between, which is then found twice instead of never.
func (r Reader) fetchSessions(key []byte, f filter) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		var open []Row
		for row := range r.openSessions(keyPrefix(nil, spaceOpen, key), f) {
			open = append(open, row)
		}
		for row := range r.fetchByKey(key, f) {
			for len(open) > 0 && open[0].Span.End <= row.Span.End {
				open = open[1:]
			}
			if !yield(row) {
				return
			}
		}
		for _, row := range open {
			if !yield(row) {
				return
			}
		}
	}
}

func (r Reader) openSessions(prefix []byte, f filter) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		for found, stored := range r.Store.Scan(prefix, state.PrefixEnd(prefix)) {
			key, start := state.CutKey(found[1:])
			if span := (Span{state.ReadTime(start), state.ReadTime(stored)}); f.keeps(span) && !yield(Row{key, span, stored}) {
				return
			}
		}
	}
}

// All is Fetch for all keys. Open sessions come first, by key.
func (r Reader) All(from, to int64) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		f := r.overlapping(from, to)
		if r.Spec.Kind == Sessions {
			for row := range r.openSessions([]byte{spaceOpen}, f) {
				if !yield(row) {
					return
				}
			}
		}
		for timeKey, value := range r.Store.Scan(f.bounds([]byte{r.Spec.timeSpace()})) {
			if row := r.rowAt(timeKey, value); row.Stored != nil && f.keeps(row.Span) && !yield(row) {
				return
			}
		}
	}
}

// rowAt returns the window of an entry in the namespace that is ordered by time.
func (r Reader) rowAt(timeKey, value []byte) Row {
	key, span := r.Spec.splitTimeKey(timeKey)
	if r.Spec.Kind != Fixed {
		value = r.Store.Get(rowKey(nil, key, span))
	}
	return Row{key, span, value}
}
