package task

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/state"
)

// Source is the typed half of an input.
type Source interface {
	// Decode decodes r, keeps the result and returns its event time in milliseconds.
	Decode(r *kgo.Record) int64
	// Emit passes on the record that was decoded last.
	Emit()
}

// SourceConfig describes a topic that a step reads.
type SourceConfig struct {
	Topic Topic
	// First makes the input win ties, so that a table is updated before a record with the same
	// timestamp looks it up.
	First bool
	// PartitionKey returns the bytes of a key that decide its partition. If it is not nil, the
	// task counts the records that are on another partition than Partitioner would choose.
	PartitionKey func(key []byte) []byte
	Partitioner  *Partitioner
}

// Input is the queue of a task's records from one topic.
type Input struct {
	// Topic is the name on the brokers.
	Topic string
	// Behind is set by the task's owner while the partition has, or may have, records that were
	// not added yet. The task does not process its other inputs while this one is empty and
	// behind, because the missing records may be older.
	Behind bool

	cfg        SourceConfig
	step       *Step
	source     Source
	partitions int32
	processed  *atomic.Int64
	uncounted  int64 // processed records that the counter, which all tasks share, does not have yet
	watchers   []func(ms int64)

	queue    []*kgo.Record
	bytes    int
	decoded  bool  // source holds queue[0]
	headTime int64 // of queue[0], if decoded
	// headSenderTime is the time in its clockHeader, or state.NoTime.
	headSenderTime int64
	position       kgo.EpochOffset
}

// Origin is what later work keeps of an input record.
type Origin struct {
	input     *Input // nil in a punctuator
	Partition int32
	Offset    int64
	Headers   []kgo.RecordHeader // for the output; a processor may replace them

	span             *span // nil without a tracer
	time, senderTime int64 // its event time, and the time in its clockHeader
}

// Topic returns the topic of the record, or "".
func (o Origin) Topic() string {
	if o.input == nil {
		return ""
	}
	return o.input.Topic
}

// Current is an Origin with the bytes that its dead letter would have.
type Current struct {
	Origin
	Key, Value []byte
}

var noRecord = Current{Origin: Origin{Offset: -1}}

// AddSource gives the task an input, which the opening step reads.
func (t *Task) AddSource(cfg SourceConfig, source Source) {
	if t.cfg.Tracer != nil {
		source = &tracedSource{Source: source, task: t, step: t.step}
	}
	in := &Input{Topic: cfg.Topic.In(t.cfg.App), cfg: cfg, step: t.step, source: source}
	in.position = kgo.EpochOffset{Epoch: -1, Offset: -1}
	in.processed = t.Counter(Processed)
	in.partitions = t.cfg.Output.Topic(in.Topic).Partitions
	at := len(t.inputs)
	for cfg.First && at > 0 && !t.inputs[at-1].cfg.First {
		at--
	}
	t.inputs = slices.Insert(t.inputs, at, in)
}

// Inputs returns one input for each source topic of the sub-topology.
func (t *Task) Inputs() []*Input { return t.inputs }

// Add queues records. They and their slice belong to the task from now on.
func (in *Input) Add(records ...*kgo.Record) {
	if len(in.queue) == 0 {
		in.queue = records
	} else {
		in.queue = append(in.queue, records...)
	}
	for _, r := range records {
		in.bytes += RecordBytes(r)
	}
}

// Buffered returns the number of queued records and an estimate of their memory.
func (in *Input) Buffered() (records, bytes int) { return len(in.queue), in.bytes }

// Position returns the offset after the last record that was processed or skipped, or -1.
func (in *Input) Position() kgo.EpochOffset { return in.position }

func (in *Input) pop() {
	r := in.queue[0]
	in.queue[0] = nil
	in.queue = in.queue[1:]
	in.bytes -= RecordBytes(r)
	in.decoded = false
	in.position = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
}

// recordOverhead is the size of a kgo.Record and of the pointers to it.
const recordOverhead = 192

// RecordBytes estimates the memory of a record.
func RecordBytes(r *kgo.Record) int { return recordOverhead + payloadBytes(r.Key, r.Value, r.Headers) }

// Process processes queued records, oldest first, until none is ready, the cache budget is full
// or interrupt is set. It returns how many it took from the inputs. Closing what a watermark has
// passed comes first, and counts as one if it is left unfinished.
func (t *Task) Process(interrupt *atomic.Bool) (taken int, err error) {
	defer t.countProcessed()
	err = t.run(func() {
		if t.catchingUp && !t.catchUp(interrupt) {
			taken = 1
			return
		}
		for t.err == nil && t.processOne() {
			taken++
			if interrupt.Load() || t.cfg.Budget.Full() {
				return
			}
		}
	})
	return taken, err
}

func (t *Task) countProcessed() {
	for _, in := range t.inputs {
		in.processed.Add(in.uncounted)
		in.uncounted = 0
	}
}

// processOne takes one record, unless none is ready.
func (t *Task) processOne() bool {
	var next *Input
	for _, in := range t.inputs {
		if len(in.queue) == 0 {
			if in.Behind {
				return false
			}
			continue
		}
		if !in.decoded {
			if t.decode(in); !in.decoded {
				in.pop()
				return true
			}
		}
		if next == nil || in.headTime < next.headTime {
			next = in
		}
	}
	if next == nil {
		return false
	}
	t.advance(next.headTime)
	t.setCurrent(next)
	for _, watch := range next.watchers {
		watch(next.headTime)
	}
	next.source.Emit()
	next.pop()
	next.uncounted++
	t.punctuateByStream()
	return true
}

var errNoTimestamp = errors.New("the record's time is missing or before 1970; give the topic a time function with WithTime, or fix the one it has")

// decode leaves in.decoded false if the policy skips the record.
func (t *Task) decode(in *Input) {
	defer t.leave(t.enter(in.step))
	r := in.queue[0]
	r.Headers, in.headSenderTime = cutClockHeader(r.Headers)
	t.setCurrent(in)
	if in.headTime = in.source.Decode(r); in.headTime < 0 {
		t.Check(errNoTimestamp)
	}
	if !in.cfg.Topic.Internal {
		in.headSenderTime = state.NoTime
		t.checkFuture(r, in.headTime)
	}
	if in.cfg.PartitionKey != nil && r.Key != nil {
		t.checkPlacement(in, r)
	}
	in.decoded = true
}

func (t *Task) setCurrent(in *Input) {
	r := in.queue[0]
	origin := Origin{input: in, Partition: r.Partition, Offset: r.Offset, Headers: r.Headers, time: in.headTime, senderTime: in.headSenderTime}
	t.Current = Current{Origin: origin, Key: r.Key, Value: r.Value}
}
