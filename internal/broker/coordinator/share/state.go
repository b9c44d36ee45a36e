package share

import (
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Key names a share partition: one partition as one share group reads it.
type Key struct {
	Group     string
	Topic     ids.TopicID
	Partition int32
}

// String returns the coordinator key, which decides the partition of the state topic.
func (k Key) String() string { return fmt.Sprintf("%s:%s:%d", k.Group, k.Topic, k.Partition) }

// DeliveryState is the stored state of a record, with Kafka's numbers. Acquisitions are not stored.
type DeliveryState int8

// The stored states.
const (
	Available    DeliveryState = 0
	Acknowledged DeliveryState = 2
	Archiving    DeliveryState = 3 // on its way to the dead-letter topic
	Archived     DeliveryState = 4
)

// Finished reports whether nothing more happens to a record in this state.
func (s DeliveryState) Finished() bool { return s == Acknowledged || s == Archived }

// Batch is the state of the offsets from First to Last, inclusive.
type Batch struct {
	First, Last ids.Offset
	State       DeliveryState
	Deliveries  int16
}

// progress orders what can happen to a record. State only moves forward in this order, so a write
// that is repeated or overtaken undoes nothing.
func (b Batch) progress() int {
	switch {
	case b.State.Finished():
		return math.MaxInt16 + 2
	case b.State == Archiving:
		return math.MaxInt16 + 1
	}
	return int(b.Deliveries)
}

// State is what is stored of a share partition.
type State struct {
	// StateEpoch grows when the group coordinator resets the state, and LeaderEpoch when a new
	// leader reads it. Each fences those who write with an older one.
	StateEpoch  int32
	LeaderEpoch ids.LeaderEpoch
	// Start is the first offset that is not finished, or ids.NoOffset until a leader has chosen it.
	Start ids.Offset
	// Batches are at or after Start, ordered and disjoint, except in a write. An offset without one
	// is available, and has no recorded delivery.
	Batches []Batch
	// Finished counts the finished offsets after Start. It is set only in results.
	Finished int32
	// Report is replaced by each write, so one of a release that does not know it leaves none.
	Report wire.ShareReport
}

// End returns the offset after the last one that the state says something of.
func (s *State) End() ids.Offset {
	end := s.Start
	for _, b := range s.Batches {
		end = max(end, b.Last+1)
	}
	return end
}

// merge applies a write to s, whose Batches it changes in place.
func (s *State) merge(start ids.Offset, batches []Batch) {
	s.Start = max(s.Start, start)
	s.Batches = s.Batches[sort.Search(len(s.Batches), func(i int) bool { return s.Batches[i].Last >= s.Start }):]
	if len(s.Batches) > 0 {
		s.Batches[0].First = max(s.Batches[0].First, s.Start)
	}
	for _, b := range batches {
		if b.First = max(b.First, s.Start); b.First <= b.Last {
			s.overlay(b)
		}
	}
}

// overlay puts b over the batches, except where they have come further.
func (s *State) overlay(b Batch) {
	// The neighbours are included, so that they are joined.
	from := sort.Search(len(s.Batches), func(i int) bool { return s.Batches[i].Last >= b.First-1 })
	to := sort.Search(len(s.Batches), func(i int) bool { return s.Batches[i].First-1 > b.Last })
	var buffer [4]Batch
	pieces, next := buffer[:0], b.First // next is the first offset of b that is in no piece yet
	for _, old := range s.Batches[from:to] {
		pieces = appendPart(pieces, b, next, min(b.Last, old.First-1))
		pieces = appendPart(pieces, old, old.First, min(old.Last, b.First-1))
		further := old
		if b.progress() > old.progress() {
			further = b
		}
		pieces = appendPart(pieces, further, max(old.First, b.First), min(old.Last, b.Last))
		pieces = appendPart(pieces, old, max(old.First, b.Last+1), old.Last)
		next = max(next, old.Last+1)
	}
	s.Batches = slices.Replace(s.Batches, from, to, appendPart(pieces, b, next, b.Last)...)
}

// appendPart appends the offsets first to last, if there are any, with the state of b. Adjacent
// finished batches are joined whatever their counts, which bounds the state by the number of
// unfinished records.
func appendPart(dst []Batch, b Batch, first, last ids.Offset) []Batch {
	if first > last {
		return dst
	}
	if n := len(dst) - 1; n >= 0 && dst[n].Last+1 == first {
		before := &dst[n]
		if before.State.Finished() && b.State.Finished() || before.State == b.State && before.Deliveries == b.Deliveries {
			before.Last, before.State, before.Deliveries = last, max(before.State, b.State), max(before.Deliveries, b.Deliveries)
			return dst
		}
	}
	return append(dst, Batch{first, last, b.State, b.Deliveries})
}

// clone returns a copy with batches of its own.
func (s State) clone() State {
	s.Batches = slices.Clone(s.Batches)
	return s
}

func (s *State) countFinished() int32 {
	var n ids.Offset
	for _, b := range s.Batches {
		if b.State.Finished() {
			n += b.Last - b.First + 1
		}
	}
	return int32(min(n, math.MaxInt32))
}
