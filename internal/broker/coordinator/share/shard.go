package share

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Op is what a request does.
type Op uint8

// The operations, with the fields of Request.State that each reads.
const (
	// Initialize (StateEpoch, Start) creates the state. It replaces an existing one only if Start is
	// given, so that repeating it for a group in use loses nothing.
	Initialize Op = iota
	// Read (LeaderEpoch) returns the state, and fences earlier leaders.
	Read
	// Write (StateEpoch, LeaderEpoch, Start, Batches, Report) adds progress.
	Write
	// Rewind is a Write that replaces the progress, after the log has lost its end. Its Report has a
	// new incident, by which a repeated one is recognized.
	Rewind
	// Delete removes the state, if there is one.
	Delete
	// Summarize returns the state without Batches; Start is ids.NoOffset if there is none.
	Summarize
)

// Request is one operation on one share partition. The reply is a Result.
type Request struct {
	Op    Op
	Key   Key
	State State
}

// Result is the reply to a Request. Err wraps a kerr.Error.
type Result struct {
	State State
	Err   error
}

// TopicsDeleted tells a shard to remove the state of topics that no longer exist. It has no reply.
type TopicsDeleted struct{}

// ErrNotInitialized is the result for a partition that the group has never been assigned.
var ErrNotInitialized = fmt.Errorf("the share group has no state for this partition: %w", kerr.GroupIDNotFound)

// Shard is the state machine of one partition of __share_group_state. Only Replay changes its states.
type Shard struct {
	image         func() *metadata.Image
	batchBytesMax func() int

	states map[Key]*stored
	doomed []Key // of deleted topics, until Tick has written their tombstones
}

// stored is a state with what its next record needs.
type stored struct {
	value
	changes State // everything since the snapshot
}

var _ runtime.Shard = (*Shard)(nil)

// New returns an empty shard. batchBytesMax is what the records of one event may take.
func New(image func() *metadata.Image, batchBytesMax func() int) *Shard {
	return &Shard{image: image, batchBytesMax: batchBytesMax, states: make(map[Key]*stored)}
}

// Handle takes a *Request or TopicsDeleted.
func (s *Shard) Handle(t runtime.Ticket, req any, now time.Time) runtime.Effects {
	r, ok := req.(*Request)
	if !ok {
		return s.Loaded(now)
	}
	result, records := s.decide(r, now)
	return runtime.Effects{Records: records, Replies: []runtime.Reply{{To: t, Response: result}}}
}

func (s *Shard) decide(r *Request, now time.Time) (Result, []runtime.Record) {
	have := s.states[r.Key]
	switch {
	case r.Op == Initialize:
		return s.initialize(r, have, now)
	case have == nil && (r.Op == Delete || r.Op == Summarize):
		return Result{State: State{Start: ids.NoOffset}}, nil
	case have == nil:
		return Result{Err: ErrNotInitialized}, nil
	case r.Op == Delete:
		return Result{}, tombstones(r.Key)
	case r.Op == Summarize:
		summary := have.State
		summary.Batches, summary.Finished = nil, have.countFinished()
		return Result{State: summary}, nil
	case r.State.LeaderEpoch < have.LeaderEpoch:
		return Result{Err: fmt.Errorf("leader epoch %d is older than %d: %w", r.State.LeaderEpoch, have.LeaderEpoch, kerr.FencedLeaderEpoch)}, nil
	case r.Op == Read && r.State.LeaderEpoch == have.LeaderEpoch:
		return Result{State: have.clone()}, nil
	case r.Op == Read:
		return Result{State: have.clone()}, s.write(r.Key, have, State{LeaderEpoch: r.State.LeaderEpoch, Start: have.Start, Report: have.Report}, now)
	case r.State.StateEpoch != have.StateEpoch:
		return Result{Err: fencedState(r, have)}, nil
	}
	if err := checkBatches(r.State.Batches); err != nil {
		return Result{Err: fmt.Errorf("%w: %w", err, kerr.InvalidRequest)}, nil
	}
	if r.Op == Rewind && r.State.Report.Incidents[wire.IncidentTruncated] != have.Report.Incidents[wire.IncidentTruncated] {
		next := have.value
		next.State = r.State.clone()
		return Result{}, s.snapshot(r.Key, next, now)
	}
	return Result{}, s.write(r.Key, have, r.State, now)
}

func fencedState(r *Request, have *stored) error {
	return fmt.Errorf("state epoch %d is not the current one, %d: %w", r.State.StateEpoch, have.StateEpoch, kerr.FencedStateEpoch)
}

func (s *Shard) initialize(r *Request, have *stored, now time.Time) (Result, []runtime.Record) {
	if t, ok := s.image().TopicByID(r.Key.Topic); !ok || int(r.Key.Partition) >= len(t.Partitions) {
		return Result{Err: fmt.Errorf("this broker does not know partition %d of topic %s: %w", r.Key.Partition, r.Key.Topic, kerr.UnknownTopicOrPartition)}, nil
	}
	v := value{State: State{StateEpoch: r.State.StateEpoch, Start: r.State.Start}, createdMs: now.UnixMilli(), writtenMs: now.UnixMilli()}
	if have != nil {
		switch {
		case r.State.Start == ids.NoOffset || r.State.StateEpoch == have.StateEpoch:
			return Result{}, nil
		case r.State.StateEpoch < have.StateEpoch:
			return Result{Err: fencedState(r, have)}, nil
		}
		v.LeaderEpoch, v.snapshotEpoch = have.LeaderEpoch, have.snapshotEpoch+1
	}
	return Result{}, []runtime.Record{{Key: encodeKey(snapshotType, r.Key), Value: v.encode(snapshotType)}}
}

// write returns the record that adds w. An update repeats all changes since the snapshot, so it
// grows; writing a snapshot once it has about the square root of the state's batches is cheapest.
func (s *Shard) write(key Key, have *stored, w State, now time.Time) []runtime.Record {
	next, changes := have.value, have.changes.clone()
	next.State = have.clone()
	next.merge(w.Start, w.Batches)
	changes.merge(next.Start, w.Batches)
	next.LeaderEpoch, next.Report = w.LeaderEpoch, w.Report
	next.Report.Incidents[wire.IncidentForgotten] = have.Report.Incidents[wire.IncidentForgotten] // the shard's own
	if n := len(changes.Batches); n*n >= 2*len(next.Batches) || n > s.batchesMax(key) {
		return s.snapshot(key, next, now)
	}
	next.Finished = next.countFinished()
	next.Batches = changes.Batches
	return []runtime.Record{{Key: encodeKey(updateType, key), Value: next.encode(updateType)}}
}

// snapshot returns the record that replaces a state with next, whose batches it may change.
func (s *Shard) snapshot(key Key, next value, now time.Time) []runtime.Record {
	next.shrink(s.batchesMax(key), now)
	next.Finished = next.countFinished()
	next.snapshotEpoch, next.writtenMs = next.snapshotEpoch+1, now.UnixMilli()
	return []runtime.Record{{Key: encodeKey(snapshotType, key), Value: next.encode(snapshotType)}}
}

// batchesMax returns how many state batches one record can hold.
func (s *Shard) batchesMax(key Key) int {
	return max(0, s.batchBytesMax()-len(key.Group)-snapshotOverheadBytes-wire.ShareReportBytesMax) / batchBytes
}

// shrink leaves at most n batches, because a write that fails would stop the queue. It forgets
// delivery counts first, and then the highest offsets, which the next leader delivers again. Leaders
// keep their states small enough for the default max.message.bytes.
func (s *State) shrink(n int, now time.Time) {
	if len(s.Batches) > n {
		s.Batches = slices.DeleteFunc(s.Batches, func(b Batch) bool { return b.State == Available })
	}
	for len(s.Batches) > n {
		b := s.Batches[len(s.Batches)-1]
		forgotten := wire.Incident{Records: int64(b.Last - b.First + 1), First: b.First, Last: b.Last, TimeMs: now.UnixMilli()}
		s.Report.Incidents[wire.IncidentForgotten].Add(forgotten)
		s.Batches = s.Batches[:len(s.Batches)-1]
	}
}

// snapshotOverheadBytes bounds a batch with one snapshot, without its group id, state batches and report.
const snapshotOverheadBytes = record.HeaderBytes + 128

func tombstones(key Key) []runtime.Record {
	return []runtime.Record{{Key: encodeKey(updateType, key)}, {Key: encodeKey(snapshotType, key)}}
}

// Replay implements runtime.Shard.
func (s *Shard) Replay(rawKey, rawValue []byte, _ int64) error {
	typ, key, err := decodeKey(rawKey)
	if err != nil {
		return err
	}
	if rawValue == nil {
		if typ == snapshotType {
			delete(s.states, key)
		}
		return nil
	}
	v, err := decodeValue(typ, rawValue)
	if err != nil {
		return fmt.Errorf("share partition %s: %w", key, err)
	}
	have := s.states[key]
	switch {
	case typ == snapshotType:
		have = &stored{value: *v}
		have.Batches = nil // Kafka's need not be in order
		s.states[key] = have
	case have == nil: // its snapshot was compacted away, so a newer one follows
		return nil
	default:
		have.LeaderEpoch = max(have.LeaderEpoch, v.LeaderEpoch)
		have.Report = v.Report
		have.changes.merge(v.Start, v.Batches)
	}
	have.merge(v.Start, v.Batches)
	return nil
}

// Loaded finds the states of deleted topics that are not retained. Initialize checks that a topic is known, and a broker
// that leads later has newer metadata, so a missing topic is not one that has yet to arrive.
func (s *Shard) Loaded(time.Time) runtime.Effects {
	img := s.image()
	s.doomed = nil
	for key := range s.states {
		if _, ok := img.KeptTopic(key.Topic); !ok {
			s.doomed = append(s.doomed, key)
		}
	}
	return runtime.Effects{}
}

// Due implements runtime.Shard.
func (s *Shard) Due() time.Time {
	if len(s.doomed) == 0 {
		return time.Time{}
	}
	return time.UnixMilli(0)
}

// Tick deletes as many states of deleted topics as fit one batch.
func (s *Shard) Tick(time.Time) runtime.Effects {
	var out runtime.Effects
	n, bytes := 0, 0
	for ; n < len(s.doomed) && (n == 0 || bytes < s.batchBytesMax()/2); n++ {
		out.Records = append(out.Records, tombstones(s.doomed[n])...)
		bytes += 2 * (len(s.doomed[n].Group) + snapshotOverheadBytes)
	}
	out.Applied = func() { s.doomed = s.doomed[n:] }
	return out
}
