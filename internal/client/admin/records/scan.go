package records

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// notesMax bounds the warnings about single batches and ranges.
const notesMax = 20

// A Query says what a scan reads.
type Query struct {
	Topic     string
	Partition int32 // or admin.AllPartitions
	// From is where each partition is read from. A scan that goes Backward reads what precedes it.
	From     admin.Position
	Backward bool
	// Until, if it is set, is where each partition is taken to end, in either direction.
	Until *admin.Position
	// Exhaustive has the scan look for records before the time of Until up to the end of each log, however far that is.
	Exhaustive bool
	// Cursor, if it is set, replaces From and Backward.
	Cursor string
	// Committed leaves out aborted transactions, and ends before the first open one.
	Committed bool
	// Match selects records, and must not keep them. A record for which it fails is counted and skipped.
	Match func(*kgo.Record) (bool, error)
	// Limit is the most records that the scan returns.
	Limit int
	// Budget is how long the scan goes on fetching, or 0 for no limit. It is exceeded only to make some
	// progress, so that a series of scans always ends.
	Budget time.Duration
}

// A Tally counts the records that a scan has passed. Over the scans of one cursor each counts once.
type Tally struct {
	Records, Bytes int64
	Errors         int64 // of Match
	FirstError     string
}

func (t *Tally) add(u Tally) {
	t.Records, t.Bytes, t.Errors = t.Records+u.Records, t.Bytes+u.Bytes, t.Errors+u.Errors
	t.FirstError = cmp.Or(t.FirstError, u.FirstError)
}

// A Scan returns the records of a topic, each partition in the order of its offsets, and the partitions
// merged by timestamp. It ends where the partitions ended when it was opened.
//
// Each partition has a lane, which holds a few matching records. The lanes form a heap by the timestamp
// of their next record or, if they hold none, of the last that they saw. When the top lane holds none,
// one round of fetches refills it and the other empty lanes. Once the budget is spent, the records
// that are held are returned without waiting for the empty lanes, and Unordered says so.
//
// A Scan belongs to one goroutine, and must be closed. It is of no further use once Next has failed.
type Scan struct {
	route     *route
	from      admin.Position
	backward  bool
	committed bool
	untilMs   int64 // the first timestamp that is left out, or -1
	match     func(*kgo.Record) (bool, error)
	left      int       // of the limit
	deadline  time.Time // zero without a budget

	positions  []int64 // of all partitions, as the scan began
	lanes      []*lane
	merge      laneHeap // the lanes that have more to read
	progressed bool     // the next cursor will differ from the last

	memory        *budget.Hold
	roundBytes    int // bounds one round of fetches, and what the lanes hold
	heldBytes     int
	fetchedBytes  int   // of the current round
	returnedBytes int   // of the last record that Next has returned
	refused       error // of the memory budget

	transaction Transaction // of the last record that Next has returned
	passedOver  bool        // a lane has left the merge because the budget was spent
	unordered   bool        // and a record was returned after that

	tally    Tally
	failures map[string][]int32 // partitions by what is wrong with them
	notes    []string
	doubt    string
	view     kgo.Record // reused for each record that is looked at
}

// Open starts a scan. Its cost depends on the number of partitions, and not on that of records. It fails
// if no partition can be read.
func (c Cluster) Open(ctx context.Context, q Query) (*Scan, error) {
	r, err := c.route(ctx, q.Topic)
	if err != nil {
		return nil, err
	}
	if q.Partition != admin.AllPartitions && !r.has(q.Partition) {
		return nil, r.noSuchPartition(q.Partition)
	}
	s := &Scan{
		route: r, from: q.From, backward: q.Backward, committed: q.Committed, match: q.Match, left: q.Limit, untilMs: -1,
		positions: slices.Repeat([]int64{unplaced}, len(r.leaders)), failures: map[string][]int32{},
	}
	s.memory = budget.Memory.Hold(ctx)
	s.roundBytes = int(min(roundBytesMax, s.memory.Max()/8))
	if q.Cursor != "" {
		if err := s.resume(q.Cursor); err != nil {
			return nil, err
		}
	}
	s.addLanes(q.Partition)
	if err := s.locate(ctx); err != nil {
		return nil, err
	}
	s.doubt = s.farPastEnd(q)
	if q.Until != nil {
		if err := s.endAt(ctx, *q.Until, q.Exhaustive); err != nil {
			return nil, err
		}
	}
	if !slices.ContainsFunc(s.lanes, func(l *lane) bool { return !l.failed }) {
		return nil, errors.New(strings.Join(s.Warnings(), "; "))
	}
	if q.Budget > 0 {
		s.deadline = time.Now().Add(q.Budget)
	}
	s.rebuildMerge()
	return s, nil
}

func (s *Scan) resume(text string) error {
	c, err := parseCursor(text)
	switch {
	case err != nil:
		return err
	case c.topic != s.route.checksum():
		return admin.Explain(kerr.InvalidRequest, "the cursor is of another topic, or the topic was recreated; start again without a cursor")
	}
	s.from, s.backward = c.from, c.backward
	// All that a partition holds which was added since is newer than the cursor, so it is at 0. A broker
	// that lags may know fewer partitions than the cursor does.
	s.positions = append(c.positions, make([]int64, max(0, len(s.positions)-len(c.positions)))...)
	return nil
}

func (s *Scan) addLanes(only int32) {
	for partition := range int32(len(s.route.leaders)) {
		if only == admin.AllPartitions || only == partition {
			s.lanes = append(s.lanes, &lane{partition: partition, position: s.positions[partition]})
		}
	}
	for _, l := range s.lanes {
		l.fetchBytes = min(max(s.roundBytes/len(s.lanes), fetchBytesMin), fetchBytesFirst)
		l.span = int64(min(s.left, 4+2*s.left/len(s.lanes)))
	}
}

func (s *Scan) rebuildMerge() {
	s.merge = laneHeap{backward: s.backward, lanes: s.merge.lanes[:0]}
	for _, l := range s.lanes {
		if !l.failed && s.unread(l) {
			s.merge.lanes = append(s.merge.lanes, l)
		}
	}
	heap.Init(&s.merge)
}

func (s *Scan) unread(l *lane) bool {
	if s.backward {
		return min(l.position, l.end) > l.start
	}
	return l.position < l.end
}

func (s *Scan) expired() bool { return !s.deadline.IsZero() && time.Until(s.deadline) <= 0 }

// Next returns the next record, or nil at the end, at the limit, or when the budget is spent.
func (s *Scan) Next(ctx context.Context) (*kgo.Record, error) {
	s.returnedBytes = 0
	for s.left > 0 && s.merge.Len() > 0 {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		switch top := s.merge.lanes[0]; {
		case len(top.held) > 0:
			return s.take(top), nil
		case s.progressed && s.expired():
			heap.Pop(&s.merge)
			s.passedOver = true
		default:
			if err := s.fetchRound(ctx); err != nil {
				return nil, err
			}
			s.rebuildMerge()
		}
	}
	return nil, nil
}

// take returns the next record of the top lane, and moves the lane past it.
func (s *Scan) take(l *lane) *kgo.Record {
	m := l.held[0]
	l.held[0], l.held = match{}, l.held[1:]
	s.left--
	s.transaction, s.unordered = m.transaction, s.passedOver
	s.heldBytes -= m.cost
	s.returnedBytes = m.cost
	s.tally.add(m.passed)
	s.tally.add(Tally{Records: 1, Bytes: int64(Size(m.record))})
	if l.position = m.offset; !s.backward {
		l.position++
	}
	s.settle(l)
	if s.unread(l) {
		heap.Fix(&s.merge, 0)
	} else {
		heap.Pop(&s.merge)
	}
	return m.record
}

// settle moves a lane that holds no more records to where its last fetch has got.
func (s *Scan) settle(l *lane) {
	if len(l.held) == 0 {
		s.tally.add(l.rest)
		l.position, l.rest = l.reached, Tally{}
	}
}

// Backward reports the direction of the scan, which a cursor may have given.
func (s *Scan) Backward() bool { return s.backward }

// Unordered reports whether a record was returned ahead of a partition that may have an earlier one.
func (s *Scan) Unordered() bool { return s.unordered }

// Doubt returns a warning if an offset of the query was probably meant as a time, or if records before
// the time of Until may be missed, or else "".
func (s *Scan) Doubt() string { return s.doubt }

// Tally returns the counts of what precedes the cursor.
func (s *Scan) Tally() Tally { return s.tally }

// Cursor returns the place after the last record that Next has returned.
func (s *Scan) Cursor() string {
	c := cursor{s.backward, s.route.checksum(), s.from, slices.Clone(s.positions)}
	for _, l := range s.lanes {
		c.positions[l.partition] = l.position
	}
	return c.String()
}

// More reports whether a partition that can be read has offsets left.
func (s *Scan) More() bool {
	return slices.ContainsFunc(s.lanes, func(l *lane) bool { return !l.failed && s.unread(l) })
}

// Partial reports whether a partition could not be read. The cursor keeps its place.
func (s *Scan) Partial() bool { return len(s.failures) > 0 }

// SkipToEnd ends a scan that goes forwards, and returns how many offsets it has left out.
func (s *Scan) SkipToEnd() (offsets int64) {
	for _, l := range s.lanes {
		if !l.failed && s.unread(l) {
			offsets += l.end - l.position
			l.position = l.end
		}
	}
	s.left = 0
	return offsets
}

// Warnings names all that the scan could not read.
func (s *Scan) Warnings() []string {
	warnings := []string{}
	for _, trouble := range slices.Sorted(maps.Keys(s.failures)) {
		partitions, noun := slices.Sorted(slices.Values(s.failures[trouble])), "partition"
		if len(partitions) > 1 {
			noun += "s"
		}
		warnings = append(warnings, fmt.Sprintf("%s %s of topic %q cannot be read: %s", noun, prose.FirstNames(partitions), s.route.topic, trouble))
	}
	return append(warnings, s.notes...)
}

func (s *Scan) fail(l *lane, err error) {
	trouble := s.route.trouble(l.partition, err)
	l.failed, s.failures[trouble] = true, append(s.failures[trouble], l.partition)
}

func (s *Scan) notef(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); len(s.notes) < notesMax && !slices.Contains(s.notes, note) {
		s.notes = append(s.notes, note)
	}
}
