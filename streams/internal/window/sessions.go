package window

import (
	"slices"
	"sort"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/state"
)

// Nearly every record extends a session. An open session is therefore stored under its start alone,
// and its timer is left where it is until it fires, so that such a record costs one write. A list
// of each key's starts saves a scan. Only open sessions merge: a closed one is final.

// starts is a value of spaceStarts.
type starts []byte

func (s starts) len() int       { return len(s) / state.TimeBytes }
func (s starts) at(i int) int64 { return state.ReadTime(s[i*state.TimeBytes:]) }

// upTo returns the number of starts up to and including ms.
func (s starts) upTo(ms int64) int {
	return sort.Search(s.len(), func(i int) bool { return s.at(i) > ms })
}

// replace returns a copy of s with replacement in place of the starts from i up to j, or nil if
// none is left.
func (s starts) replace(i, j int, replacement starts) starts {
	if i == 0 && j == s.len() {
		return replacement
	}
	return slices.Concat(s[:i*state.TimeBytes], replacement, s[j*state.TimeBytes:])
}

// stageSession replaces the open sessions within the gap of the record with one that has them all.
func (a *Aggregator[K, W, A]) stageSession() {
	gap, ms := a.cfg.Spec.Size, a.update.Time
	list := a.startsOf(a.key)
	if a.task.Replaying() {
		a.dropMissingStarts(list)
	}
	open := starts(list.Value())
	to := open.upTo(ms + gap)
	from := to
	for from > 0 && state.ReadTime(a.openEntry(a.key, open.at(from-1)).Value()) >= ms-gap {
		from--
	}

	span, merged := Span{ms, ms}, operator.Row[A]{}
	for i := from; i < to; i++ {
		e := a.openEntry(a.key, open.at(i))
		row := a.table.Row(e.Value())
		if merged.OK {
			row.Value = a.cfg.Merge(merged.Value, row.Value)
		}
		span, merged = Span{min(span.Start, open.at(i)), max(span.End, row.Time)}, row
		// As in Kafka Streams, a session is deleted even if it keeps its span, unless that is a
		// single moment.
		if open.at(i) != ms || row.Time != ms || to-from > 1 {
			a.stage(e, Span{open.at(i), row.Time}, operator.Row[A]{Time: row.Time})
		}
	}
	if !a.accepts(span) {
		a.staged = a.staged[:0] // the sessions that it would have replaced stay
		return
	}
	a.stage(a.openEntry(a.key, span.Start), span, a.withRecord(merged))

	if to-from != 1 || open.at(from) != span.Start {
		start := state.AppendTime(nil, span.Start)
		a.store.Set(list, open.replace(from, to, start))
		a.closeTimers.Set(span.End, append(start, a.key...))
	}
}

// deletionsLast ranks the writes of a commit, so that a crash in the middle does not leave a merged
// session deleted and its successor unwritten.
func deletionsLast(write state.Pair) int {
	if write.Value == nil {
		return 1
	}
	return 0
}

// dropMissingStarts mends the record's list of starts after a crash in the middle of a commit, which
// may have stored the list and not yet the sessions. Their records come again.
func (a *Aggregator[K, W, A]) dropMissingStarts(list *state.Entry) {
	for i := starts(list.Value()).len() - 1; i >= 0; i-- {
		if open := starts(list.Value()); a.openEntry(a.key, open.at(i)).Value() == nil {
			a.store.Set(list, open.replace(i, i+1, nil))
		}
	}
}

// closeSession handles a timer. Its session may have been extended, or merged into another.
func (a *Aggregator[K, W, A]) closeSession(ms int64, timer []byte) {
	start, key := state.ReadTime(timer), timer[state.TimeBytes:]
	e := a.openEntry(key, start)
	if e.Value() == nil {
		return
	}
	row := Row{key, Span{start, state.ReadTime(e.Value())}, e.Value()}
	if row.Span.End > ms {
		a.closeTimers.Set(row.Span.End, timer)
		return
	}

	a.table.Held.Release(e)
	a.store.Set(e, nil)
	list := a.startsOf(key)
	open := starts(list.Value())
	// After part of a commit, the list may lack a session that was merged into another.
	if next := open.upTo(start); next > 0 && open.at(next-1) == start {
		a.store.Set(list, open.replace(next-1, next, nil))
	}
	if row.Span.End > a.cfg.Spec.unusedThrough(a.store.Time()) {
		a.task.Try(func() {
			a.store.Put(rowKey(nil, key, row.Span), row.Stored)
			a.expiry.add(key, row.Span)
		})
	}
	if a.cfg.Spec.OnClose {
		a.emitFinal(row)
	}
}

func (a *Aggregator[K, W, A]) startsOf(key []byte) *state.Entry {
	a.buf = append(append(a.buf[:0], spaceStarts), key...)
	return a.store.Entry(a.buf)
}

func (a *Aggregator[K, W, A]) openEntry(key []byte, start int64) *state.Entry {
	a.buf = openKey(a.buf, key, start)
	return a.store.Entry(a.buf)
}

// sessionEndingAt is the table's KeyAt.
func (a *Aggregator[K, W, A]) sessionEndingAt(session W, end int64) W {
	key, span := a.cfg.Split(session)
	return a.cfg.Join(key, Span{span.Start, end})
}
