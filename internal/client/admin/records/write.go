package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/record"
)

// writeBatchBytes is the size of a batch that the default max.message.bytes allows. A larger record gets
// a batch of its own.
const writeBatchBytes = 1_000_000

// ErrNotWritten is the outcome of a record that was given up because another one had failed.
var ErrNotWritten = errors.New("not written, because another record failed")

// An Outcome is what became of a record. Offset counts only if Err is nil.
type Outcome struct {
	Partition int32
	Offset    int64
	Err       error
	// Resent says that an earlier attempt ended in a change of leader, which may have kept the record.
	Resent bool
}

// A write is the state of one call of Write.
type write struct {
	route    *route
	records  []*kgo.Record
	outcomes []Outcome
	queues   map[int32][]int // by partition, the indexes of the records that are not written yet
	now      time.Time
}

// Write appends records to an existing topic and waits for all in-sync replicas. It partitions them as
// Partitioner does, keeps their order within a partition, and stops after the first failure. An error
// means that nothing was sent.
//
// It builds the requests itself, because franz-go's producer drops the reason for which a broker
// rejects a record. It is not idempotent: a change of leader can duplicate a batch, as Resent says.
func (c Cluster) Write(ctx context.Context, topic string, all []*kgo.Record) ([]Outcome, error) {
	r, err := c.route(ctx, topic)
	if err != nil {
		return nil, err
	}
	w := &write{route: r, records: all, outcomes: make([]Outcome, len(all)), queues: map[int32][]int{}, now: time.Now()}
	if err := w.partition(); err != nil {
		return nil, err
	}
	for retries := 0; len(w.queues) > 0; {
		failed, moved := w.send(ctx, retries < retriesMax)
		if failed {
			break
		}
		if moved {
			retries++
			_ = r.refresh(ctx) // the next attempt reports what is still wrong
		}
	}
	return w.outcomes, nil
}

func (w *write) partition() error {
	var led []int32
	for partition, leader := range w.route.leaders {
		if leader >= 0 {
			led = append(led, int32(partition))
		}
	}
	partitioner := Partitioner().ForTopic(w.route.topic)
	for i, r := range w.records {
		var partition int32
		switch {
		case len(led) == 0:
			return fmt.Errorf("topic %q cannot be written: no partition has a leader", w.route.topic)
		case partitioner.RequiresConsistency(r):
			partition = int32(partitioner.Partition(r, len(w.route.leaders)))
		default:
			partition = led[partitioner.Partition(r, len(led))]
		}
		if !w.route.has(partition) {
			return fmt.Errorf("record %d: %w", i+1, w.route.noSuchPartition(partition))
		}
		if w.route.leaders[partition] < 0 {
			return fmt.Errorf("record %d: partition %d of topic %q cannot be written: %s", i+1, partition, w.route.topic, w.route.trouble(partition, errNoLeader))
		}
		w.outcomes[i] = Outcome{Partition: partition, Err: ErrNotWritten}
		w.queues[partition] = append(w.queues[partition], i)
	}
	return nil
}

// send sends the next batch of each partition. With mayRetry, a batch whose leader has moved stays queued.
func (w *write) send(ctx context.Context, mayRetry bool) (failed, moved bool) {
	partitions, sent := slices.Sorted(maps.Keys(w.queues)), map[int32][]int{}
	for _, partition := range partitions {
		sent[partition] = w.nextBatch(w.queues[partition])
	}
	replies, err := w.route.ask(ctx, transferTimeout, partitions, func(partitions []int32) kmsg.Request { return w.request(partitions, sent) })
	if err != nil {
		replies = []reply{{partitions: partitions, err: err}}
	}
	for _, r := range replies {
		responses := producedPartitions(r)
		for _, partition := range r.partitions {
			p, responded := responses[partition]
			err := cmp.Or(r.err, errOmitted)
			if responded {
				err = kerr.ErrorForCode(p.ErrorCode)
			}
			switch {
			case err == nil:
				w.written(partition, sent[partition], p.BaseOffset)
			case mayRetry && (errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)):
				moved = true
				w.resend(sent[partition], err)
			default:
				failed = true
				w.failed(partition, sent[partition], &p, err)
			}
		}
	}
	return failed, moved
}

// resend notes the records that may be stored already. A leader can lose its role while it waits for
// its replicas, whereas a broker that does not know the partition has written nothing.
func (w *write) resend(batch []int, cause error) {
	for _, i := range batch {
		w.outcomes[i].Resent = w.outcomes[i].Resent || errors.Is(cause, kerr.NotLeaderForPartition)
	}
}

func (w *write) nextBatch(queue []int) []int {
	const framing = 32 // at most, of a record or a header
	size := 0
	for n, i := range queue {
		if size += Size(w.records[i]) + framing*(1+len(w.records[i].Headers)); size > writeBatchBytes {
			return queue[:max(n, 1)]
		}
	}
	return queue
}

func (w *write) request(partitions []int32, sent map[int32][]int) kmsg.Request {
	topic := kmsg.ProduceRequestTopic{Topic: w.route.topic, TopicID: w.route.id}
	for _, partition := range partitions {
		batch := record.NewBuilder()
		for _, i := range sent[partition] {
			r := w.records[i]
			headers := make([]record.RecordHeader, len(r.Headers))
			for j, h := range r.Headers {
				headers[j] = record.RecordHeader(h)
			}
			batch.Append(cmp.Or(r.Timestamp, w.now).UnixMilli(), r.Key, r.Value, headers...)
		}
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch.MustBuild()})
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.Topics = -1, int32((transferTimeout - time.Second).Milliseconds()), []kmsg.ProduceRequestTopic{topic}
	return req
}

func producedPartitions(r reply) map[int32]kmsg.ProduceResponseTopicPartition {
	partitions := map[int32]kmsg.ProduceResponseTopicPartition{}
	if r.err == nil {
		for _, t := range r.response.(*kmsg.ProduceResponse).Topics {
			for _, p := range t.Partitions {
				partitions[p.Partition] = p
			}
		}
	}
	return partitions
}

func (w *write) written(partition int32, batch []int, base int64) {
	for n, i := range batch {
		w.outcomes[i] = Outcome{Partition: partition, Offset: base + int64(n), Resent: w.outcomes[i].Resent}
	}
	if w.queues[partition] = w.queues[partition][len(batch):]; len(w.queues[partition]) == 0 {
		delete(w.queues, partition)
	}
}

// failed blames the records that the broker names, or else the whole batch.
func (w *write) failed(partition int32, batch []int, p *kmsg.ProduceResponseTopicPartition, err error) {
	blamed := false
	for _, e := range p.ErrorRecords {
		if e.RelativeOffset >= 0 && int(e.RelativeOffset) < len(batch) {
			w.outcomes[batch[e.RelativeOffset]].Err, blamed = w.rejection(partition, err, cmp.Or(e.ErrorMessage, p.ErrorMessage)), true
		}
	}
	if !blamed {
		err = w.rejection(partition, err, p.ErrorMessage)
		for _, i := range batch {
			w.outcomes[i].Err = err
		}
	}
}

func (w *write) rejection(partition int32, err error, reason *string) error {
	_, responded := errors.AsType[*kerr.Error](err)
	switch {
	case isDenied(err):
		return explain(w.route.topic, err)
	case errors.Is(err, errNoLeader):
		return errors.New(w.route.trouble(partition, err))
	case !responded, errors.Is(err, kerr.RequestTimedOut), errors.Is(err, kerr.NotEnoughReplicasAfterAppend), errors.Is(err, kerr.NotLeaderForPartition):
		return errors.New(w.route.trouble(partition, err) + "; the record may or may not be stored")
	case errors.Is(err, kerr.MessageTooLarge):
		return admin.Explain(err, fmt.Sprintf("the record or its batch is larger than max.message.bytes of topic %q (%s)", w.route.topic, admin.ErrorName(err)))
	case reason != nil && *reason != "":
		return admin.Explain(err, fmt.Sprintf("%s (%s)", *reason, admin.ErrorName(err)))
	}
	return err
}
