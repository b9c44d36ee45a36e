package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

// The special timestamps of ListOffsets.
const (
	latestOffset        = -1
	earliestOffset      = -2
	earliestLocalOffset = -4
)

// describe returns the partition of a topic, as a broker knows it.
func describe(ctx context.Context, broker kmsg.Requestor, t *tieredTopic) (p kmsg.MetadataResponseTopicPartition, err error) {
	topics, err := admin.FetchTopics(ctx, broker, []string{t.name})
	if err != nil {
		return p, err
	}
	if len(topics) != 1 || topics[0].TopicID != t.key.Topic || len(topics[0].Partitions) != 1 {
		return p, fmt.Errorf("the metadata lacks topic %s", t.name)
	}
	return topics[0].Partitions[0], nil
}

// A visit reads from one leader in one epoch. It sends its own requests, so that the model learns
// exactly which offsets each response has covered.
type visit struct {
	w           *tieredWorld
	topic       *tieredTopic
	broker      *kgo.Broker
	node, epoch int32
	committed   bool
	final       bool
	// These are as of the start of the visit. end is the last stable offset for read_committed.
	start, localStart, end int64
}

func (w *tieredWorld) visit(ctx context.Context, cl *kgo.Client, t *tieredTopic, committed bool) (*visit, error) {
	p, err := describe(ctx, cl, t)
	if err != nil {
		return nil, err
	}
	if p.Leader < 0 {
		return nil, fmt.Errorf("%s has no leader", t.name)
	}
	v := &visit{w: w, topic: t, broker: cl.Broker(int(p.Leader)), node: p.Leader, epoch: p.LeaderEpoch, committed: committed}
	if v.start, err = v.listOffset(ctx, earliestOffset); err != nil {
		return nil, err
	}
	if v.localStart, err = v.listOffset(ctx, earliestLocalOffset); err != nil {
		return nil, err
	}
	v.end, err = v.listOffset(ctx, latestOffset)
	return v, err
}

func (v *visit) isolation() int8 {
	if v.committed {
		return 1
	}
	return 0
}

func (v *visit) listOffset(ctx context.Context, timestamp int64) (int64, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.CurrentLeaderEpoch = v.epoch
	p.Timestamp = timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = v.isolation()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: v.topic.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, v.broker)
	if err != nil {
		return 0, err
	}
	listed := resp.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}

func (v *visit) newReading(from int64) *reading {
	read := &reading{span: v.topic.begin(), from: from, committed: v.committed, node: v.node, epoch: v.epoch, final: v.final}
	if v.epoch < v.topic.eraEpoch.Load() {
		read.first-- // a deposed leader shows an earlier history
	}
	return read
}

// fetch sends one request, and adds its response to the model.
func (v *visit) fetch(ctx context.Context, from int64, maxBytes int32) (*reading, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch = v.epoch
	p.FetchOffset = from
	p.PartitionMaxBytes = maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = v.isolation()
	req.MinBytes = 1
	req.MaxWaitMillis = 200
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: v.topic.key.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	read := v.newReading(from)
	resp, err := req.RequestWith(ctx, v.broker)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	answer := &resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		v.checkRefusal(ctx, from, err)
		return nil, err
	}
	read.span = v.topic.end(read.span)
	read.start = answer.LogStartOffset
	v.w.coverage.count(coveredFetches)
	if from < v.localStart && len(answer.RecordBatches) > 0 {
		v.w.coverage.count(coveredRemoteReads)
	}
	return read, v.w.decode(v.topic, read, answer)
}

// decode completes a reading from batches as a consumer would, and adds it to the model.
func (w *tieredWorld) decode(t *tieredTopic, read *reading, batches *kmsg.FetchResponseTopicPartition) error {
	opts := kgo.ProcessFetchPartitionOpts{Offset: read.from, Topic: t.name}
	if read.committed {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	decoded, next := kgo.ProcessFetchPartition(opts, batches, kgo.DefaultDecompressor(), nil)
	read.to = next
	err := decoded.Err
	if err == nil {
		err = w.model.addReading(t, read, decoded.Records)
	}
	if err != nil {
		w.failf("%s: %v: %w", t.name, read, err)
	}
	return err
}

// checkRefusal fails the world for an error that would make a consumer skip records, or stop.
func (v *visit) checkRefusal(ctx context.Context, from int64, refusal error) {
	wrong := errors.Is(refusal, kerr.CorruptMessage) && !v.w.bucket.hasCorrupted()
	if errors.Is(refusal, kerr.OffsetOutOfRange) && v.topic.kind != kindReborn {
		start, err := v.listOffset(ctx, earliestOffset)
		wrong = err == nil && start <= from
	}
	if wrong && !v.topic.deleted.Load() {
		v.w.failf("%s: node %d refuses a fetch of offset %d, in a log from %d to %d: %w", v.topic.name, v.node, from, v.start, v.end, refusal)
	}
}

// scan fetches from an offset to the end of the visit, or until it has sent some requests.
func (v *visit) scan(ctx context.Context, from int64, maxBytes int32, requests int) (records []placed, next int64, err error) {
	for ; from < v.end && requests > 0; requests-- {
		read, err := v.fetch(ctx, from, maxBytes)
		if err != nil {
			return nil, 0, fmt.Errorf("fetching offset %d from node %d: %w", from, v.node, err)
		}
		records = append(records, read.records...)
		from = read.to
	}
	return records, from, nil
}

// lookUp asks for the first offset at or after a time, which says that no earlier one is that new.
func (v *visit) lookUp(ctx context.Context, at time.Time) error {
	read := v.newReading(0)
	read.since = at.UnixMilli()
	found, err := v.listOffset(ctx, read.since)
	if err != nil {
		return err
	}
	read.start, err = v.listOffset(ctx, earliestOffset)
	if err != nil || v.topic.deleted.Load() { // the request has only the topic's name
		return err
	}
	read.span = v.topic.end(read.span)
	read.from = read.start
	read.to = found
	read.found = found >= 0
	if !read.found {
		read.to = v.end
	}
	v.w.coverage.count(coveredLookups)
	return v.w.model.addReading(v.topic, read, nil)
}

// browse reads pieces of topics until the faults end. Its requests may fail at any time.
func (w *tieredWorld) browse(faults context.Context, rng *rand.Rand) {
	cl := w.client(w.readers, kgo.RequestRetries(0))
	defer cl.Close()
	for faults.Err() == nil {
		ctx, cancel := context.WithTimeout(faults, 2*time.Second)
		if v, err := w.visit(ctx, cl, pick(rng, w.model.liveTopics()...), rng.IntN(3) > 0); err == nil && v.start < v.end {
			_ = v.sample(ctx, rng) // wrong answers are in the model, or have failed the world
		}
		cancel()
		sleep(faults, between(rng, 0, 1500*time.Millisecond))
	}
}

// sample reads around the start of the local log, from a random offset, from the start, and by time.
func (v *visit) sample(ctx context.Context, rng *rand.Rand) error {
	for _, from := range []int64{max(v.start, v.localStart-1), v.start + rng.Int64N(v.end-v.start), v.start} {
		if _, _, err := v.scan(ctx, from, pick[int32](rng, 1, 600, 1<<20, 1<<20), 5); err != nil {
			return err
		}
	}
	began := v.w.trace.began
	return v.lookUp(ctx, began.Add(between(rng, 0, time.Since(began))))
}
