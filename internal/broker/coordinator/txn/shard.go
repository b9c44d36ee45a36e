package txn

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/tidwall/btree"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
)

// Deps is what a shard needs of its broker. The functions give the values of the moment.
type Deps struct {
	Config        Config
	EpochPerTxn   func() bool // the cluster has transaction.version 2
	BatchBytesMax func() int  // of all the records of one event
	Logger        *slog.Logger
}

// Shard is the state machine of one partition of __transaction_state.
type Shard struct {
	deps    Deps
	entries map[string]*entry
	// schedule has the entries that wait for a time, earliest first. A tick only reads it: what is
	// due stays due until the record that settles it is replayed, so a failed append is retried.
	schedule *btree.BTreeG[*entry]
}

var _ runtime.Shard = (*Shard)(nil)

// entry is one transactional id.
type entry struct {
	id    string
	state state // changed by Replay alone
	dueMs int64 // its key in the schedule; notDue if it is not in it

	// While the state is prepared:
	markersWritten bool
	waiting        []waiter // oldest first
}

const notDue = -1

// waiter is a request that waits for the markers of the previous transaction.
type waiter struct {
	ticket  runtime.Ticket
	request *Request
	untilMs int64
}

// New returns the shard of a partition, without anything in it.
func New(deps Deps) *Shard {
	earlier := func(a, b *entry) bool { return a.dueMs < b.dueMs || a.dueMs == b.dueMs && a.id < b.id }
	return &Shard{deps: deps, entries: make(map[string]*entry), schedule: btree.NewBTreeGOptions(earlier, btree.Options{NoLocks: true})}
}

// event collects the effects of one call of the runtime.
type event struct {
	input
	out   runtime.Effects
	bytes int // of the keys and values of its records
}

func (s *Shard) newEvent(now time.Time) *event {
	// Half of a batch leaves room for the key and for the other, small records of the event.
	return &event{input: input{nowMs: now.UnixMilli(), epochPerTxn: s.deps.EpochPerTxn(), valueMax: s.deps.BatchBytesMax() / 2}}
}

func (ev *event) reply(t runtime.Ticket, response any) {
	ev.out.Replies = append(ev.out.Replies, runtime.Reply{To: t, Response: response})
}

func (ev *event) append(r runtime.Record) {
	ev.out.Records = append(ev.out.Records, r)
	ev.bytes += len(r.Key) + len(r.Value)
}

// write records a state, and has its markers sent if it is prepared.
func (ev *event) write(id string, s state) {
	ev.append(encodeRecord(id, &s))
	if s.prepared() {
		ev.sendMarkers(id, &s)
	}
}

func (ev *event) sendMarkers(id string, s *state) {
	ev.out.Sends = append(ev.out.Sends, &Markers{
		TransactionalID: id, Producer: s.producer, Commit: s.status == prepareCommit, EpochPerTxn: s.epochPerTxn, Partitions: s.partitions,
		StartMs: s.startMs,
	})
}

// Handle takes a *Request, a *Describe, a *List, or the *Markers that it sent.
func (s *Shard) Handle(t runtime.Ticket, req any, now time.Time) runtime.Effects {
	ev := s.newEvent(now)
	switch r := req.(type) {
	case *Request:
		s.request(ev, t, r)
	case *Markers:
		e := s.entries[r.TransactionalID] // nothing else ends a prepared state
		e.markersWritten = true
		s.complete(ev, e)
		s.reschedule(e)
	case *Describe:
		ev.reply(t, s.describe(r))
	case *List:
		ev.reply(t, s.list(r, ev.nowMs))
	default:
		panic(fmt.Sprintf("the transaction coordinator got a %T", req))
	}
	return ev.out
}

func (s *Shard) request(ev *event, t runtime.Ticket, r *Request) {
	current := absent
	if e := s.entries[r.TransactionalID]; e != nil {
		if current = e.state; current.prepared() {
			e.waiting = append(e.waiting, waiter{t, r, ev.nowMs + s.deps.Config.MarkerWait.Milliseconds()})
			s.reschedule(e)
			return
		}
	}
	decided := r.Op.apply(current, r, ev.input)
	if decided.changed {
		ev.write(r.TransactionalID, decided.next)
	}
	ev.reply(t, decided.Result)
}

// complete ends a transaction whose markers are written, and decides on the requests that waited
// for that. Their changes take one more record of the same batch.
func (s *Shard) complete(ev *event, e *entry) {
	current, changed := e.state.completed(ev.nowMs), false
	ev.write(e.id, current)
	for len(e.waiting) > 0 && !current.prepared() {
		w := e.waiting[0]
		e.waiting = e.waiting[1:]
		decided := w.request.Op.apply(current, w.request, ev.input)
		if decided.changed {
			current, changed = decided.next, true
		}
		ev.reply(w.ticket, decided.Result)
	}
	if len(e.waiting) == 0 {
		e.waiting = nil
	}
	if changed {
		ev.write(e.id, current)
	}
}

// Replay implements runtime.Shard.
func (s *Shard) Replay(key, value []byte, _ int64) error {
	id, err := decodeKey(key)
	if err != nil {
		return err
	}
	next, err := decodeValue(value)
	if err != nil {
		return fmt.Errorf("transactional id %q: %w", id, err)
	}
	e := s.entries[id]
	if e == nil {
		e = &entry{id: id, dueMs: notDue}
		s.entries[id] = e
	}
	e.state, e.markersWritten = next, false
	s.reschedule(e)
	if !next.exists() {
		delete(s.entries, id)
	}
	return nil
}

// Loaded resumes the transactions that the previous coordinator decided and did not complete.
func (s *Shard) Loaded(now time.Time) runtime.Effects {
	ev := s.newEvent(now)
	for _, id := range slices.Sorted(maps.Keys(s.entries)) {
		if e := s.entries[id]; e.state.prepared() {
			ev.sendMarkers(id, &e.state)
		}
	}
	return ev.out
}

// reschedule is called after every change of an entry.
func (s *Shard) reschedule(e *entry) {
	dueMs := s.dueMs(e)
	if dueMs == e.dueMs {
		return
	}
	if e.dueMs != notDue {
		s.schedule.Delete(e)
	}
	if e.dueMs = dueMs; dueMs != notDue {
		s.schedule.Set(e)
	}
}

func (s *Shard) dueMs(e *entry) int64 {
	switch st := &e.state; {
	case !st.exists():
		return notDue
	case st.status == ongoing:
		return max(0, st.startMs+int64(st.timeoutMs))
	case !st.prepared():
		return max(0, st.updateMs+s.deps.Config.IDExpiration.Milliseconds())
	case e.markersWritten: // and the record that says so could not be appended yet
		return 0
	case len(e.waiting) > 0:
		return e.waiting[0].untilMs
	}
	return notDue
}

// Due returns when the next transaction times out, transactional id expires or waiter gives up.
func (s *Shard) Due() time.Time {
	if e, ok := s.schedule.Min(); ok {
		return time.UnixMilli(e.dueMs)
	}
	return time.Time{}
}

// tickEntriesMax bounds how many transactional ids one Tick handles; the others stay due.
const tickEntriesMax = 500

// Tick does what is due.
func (s *Shard) Tick(now time.Time) runtime.Effects {
	ev := s.newEvent(now)
	var due []*entry
	s.schedule.Scan(func(e *entry) bool {
		if e.dueMs <= ev.nowMs {
			due = append(due, e)
		}
		return e.dueMs <= ev.nowMs && len(due) < tickEntriesMax
	})
	for _, e := range due {
		if ev.bytes > ev.valueMax/4 {
			break // the next record may take valueMax
		}
		s.expire(ev, e)
		s.reschedule(e)
	}
	return ev.out
}

func (s *Shard) expire(ev *event, e *entry) {
	switch {
	case e.state.status == ongoing:
		id, st := e.id, e.state
		ev.write(id, st.fenced(ev.epochPerTxn, ev.input))
		before := ev.out.Applied
		ev.out.Applied = func() {
			if before != nil {
				before()
			}
			s.deps.Logger.Info("aborting a transaction that exceeded transaction.timeout.ms",
				"transactional_id", id, "producer_id", st.producer.ID, "timeout_ms", st.timeoutMs)
		}
	case !e.state.prepared():
		ev.append(runtime.Record{Key: encodeKey(e.id)})
	case e.markersWritten:
		s.complete(ev, e)
	default:
		for len(e.waiting) > 0 && e.waiting[0].untilMs <= ev.nowMs {
			ev.reply(e.waiting[0].ticket, reject(kerr.ConcurrentTransactions).Result)
			e.waiting = e.waiting[1:]
		}
	}
}
