package oracle

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/moldau/moldau/streams"
)

// streamJoin is a case that joins the streams "a" and "b". Times are in milliseconds.
//
// Ours differs from Kafka Streams' in three ways, which docs/reference/streams-differences.md lists. The
// model states them exactly: with java set it must give the recording, and without, our output.
type streamJoin struct {
	kind                 string
	before, after, grace int64
}

func streamJoins() map[string]streamJoin {
	joins := map[string]streamJoin{}
	for _, kind := range []string{"inner", "left", "outer"} {
		joins["stream-"+kind] = streamJoin{kind, 10, 10, 0}
		joins["stream-"+kind+"-grace"] = streamJoin{kind, 10, 10, 8}
		joins["stream-"+kind+"-before"] = streamJoin{kind, 10, 2, 5}
		joins["stream-"+kind+"-after"] = streamJoin{kind, 0, 10, 5}
	}
	return joins
}

func (j streamJoin) define(b *streams.Builder) {
	const ms = time.Millisecond
	window := streams.Within(time.Duration(j.before) * ms).After(time.Duration(j.after) * ms).Grace(time.Duration(j.grace) * ms)
	switch l, r := stream(b, "a"), stream(b, "b"); j.kind {
	case "inner":
		streams.Join(l, r, "join", window, inner).To(out)
	case "left":
		streams.LeftJoin(l, r, "join", window, left).To(out)
	default:
		streams.OuterJoin(l, r, "join", window, outer).To(out)
	}
}

type joinModel struct {
	streamJoin
	java bool

	number          int // of the input record
	now             int64
	newest          map[string]int64 // by topic
	stored, waiting []line
	// gate is the time of a waiting record. Java does not look at any until that one has closed.
	gate   int64
	output []line
}

func (j streamJoin) model(input []line, java bool) []line {
	m := joinModel{streamJoin: j, java: java, newest: map[string]int64{}, gate: math.MinInt32}
	for _, r := range input {
		m.process(r)
	}
	return m.output
}

// later returns how much later than r its partners may be.
func (j streamJoin) later(r line) int64 {
	if r.topic == "a" {
		return j.after
	}
	return j.before
}

func (j streamJoin) closes(r line) int64 { return r.time + j.later(r) + j.grace + 1 }

func (m *joinModel) process(r line) {
	m.number, m.now = r.number, max(m.now, r.time)
	// Difference 1: Java puts off the results of closed windows.
	if !m.java {
		m.emitClosed()
	} else if r.key != null && r.value != null && r.time == m.now && m.gate+m.later(r)+m.grace < m.now {
		m.emitClosedAsJava()
	}
	if r.key != null && r.value != null {
		m.newest[r.topic] = max(m.newest[r.topic], r.time)
	}
	isOuter := m.kind == "outer" || m.kind == "left" && r.topic == "a"
	if r.value == null || r.key != null && m.emitPairs(r) || !isOuter {
		return
	}
	// Difference 2: Java does not let a record that is out of order wait for the grace period.
	if r.key == null || m.closes(r) <= m.now || m.java && m.closes(r)-m.grace <= m.now {
		m.emitAlone(r)
	} else {
		m.waiting, m.gate = append(m.waiting, r), min(m.gate, r.time)
	}
}

func (m *joinModel) emitPairs(r line) (found bool) {
	for _, p := range m.stored {
		expired := m.newest[p.topic]-p.time >= m.before+m.after+m.grace
		// Difference 3: Java lets a record expire while its window is open.
		if !m.java && m.newest[p.topic] < m.closes(p) {
			expired = false
		}
		if p.topic == r.topic || p.key != r.key || expired || p.time > r.time+m.later(r) || r.time > p.time+m.later(p) {
			continue
		}
		found = true
		m.waiting = slices.DeleteFunc(m.waiting, func(w line) bool { return w == p })
		m.emit(r, p.value, max(r.time, p.time))
	}
	m.stored = append(m.stored, r)
	slices.SortStableFunc(m.stored, func(a, b line) int { return cmp.Compare(a.time, b.time) })
	return found
}

func (m *joinModel) emitClosed() {
	m.sortWaiting(m.closes)
	for len(m.waiting) > 0 && m.closes(m.waiting[0]) <= m.now {
		m.emitAlone(m.waiting[0])
		m.waiting = m.waiting[1:]
	}
}

// emitClosedAsJava leaves the gate at the last record that it has looked at, not at the first that
// is still waiting.
func (m *joinModel) emitClosedAsJava() {
	m.sortWaiting(func(r line) int64 { return r.time })
	m.gate = math.MaxInt32
	open := map[string]bool{}
	m.waiting = slices.DeleteFunc(m.waiting, func(w line) bool {
		if len(open) == 3 {
			return false
		}
		m.gate = w.time
		switch {
		case len(open) == 2:
			open["done"] = true
		case m.closes(w) > m.now:
			open[w.topic] = true
		default:
			m.emitAlone(w)
			return true
		}
		return false
	})
}

func (m *joinModel) sortWaiting(by func(line) int64) {
	slices.SortStableFunc(m.waiting, func(a, b line) int {
		return cmp.Or(cmp.Compare(by(a), by(b)), cmp.Compare(b.topic, a.topic), cmp.Compare(a.key, b.key))
	})
}

func (m *joinModel) emitAlone(r line) { m.emit(r, "_", r.time) }

func (m *joinModel) emit(r line, partner string, ms int64) {
	value := inner(r.key, r.value, partner)
	if r.topic == "b" {
		value = inner(r.key, partner, r.value)
	}
	m.output = append(m.output, line{m.number, "out", r.key, value, ms})
}
