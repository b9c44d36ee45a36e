package fetch

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/streams/internal/cluster"
)

// outOfRange deals with a leader that does not have the offset. A log's start only grows, so an
// offset that is not before it now was beyond the log's end.
func (f *Fetcher) outOfRange(ctx context.Context, a asked) error {
	starts, err := cluster.ListOffsets(ctx, f.client, cluster.LogStart, a.Partition)
	if err != nil {
		return err
	}
	if start := starts[a.Partition]; a.offset < start {
		f.update(a, func() {
			a.chunks = append(a.chunks, chunk{start: start, isGap: !a.anywhere})
			a.next, a.nextEpoch = start, unknownEpoch
			a.current = false
		})
		return nil
	}
	ends, err := cluster.ListOffsets(ctx, f.client, cluster.HighWatermark, a.Partition)
	if err == nil {
		f.truncate(a, ends[a.Partition])
	}
	return err
}

// diverged deals with a leader whose log does not have the cursor's epoch up to the offset (KIP-320).
// end is where the latest epoch ends that is not after the cursor's.
func (f *Fetcher) diverged(ctx context.Context, broker int32, a asked, end int64) error {
	if end < a.offset {
		f.truncate(a, end)
		return nil
	}
	// The leader lacks the epoch. Either its records were replaced by those of an earlier epoch, or
	// they were compacted away before this replica was made.
	b, err := f.batchAt(ctx, broker, a, a.offset-1)
	switch {
	case err != nil:
		return err
	case b != nil && b.baseOffset() < a.offset && b.epoch() != a.epoch:
		f.truncate(a, b.baseOffset())
	default:
		f.update(a, func() { a.nextEpoch = unknownEpoch })
	}
	return nil
}

// batchAt returns the first batch from an offset on, or nil if the log does not have one.
func (f *Fetcher) batchAt(ctx context.Context, broker int32, a asked, offset int64) (batch, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = a.Number, offset, 1
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: a.Topic, TopicID: a.topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, f.client.Broker(int(broker)))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errNoResponse
	}
	got := resp.Topics[0].Partitions[0]
	if whole, _, _ := scan(got.RecordBatches); len(whole) > 0 {
		return whole, nil
	}
	if got.ErrorCode == kerr.OffsetOutOfRange.Code {
		return nil, nil
	}
	return nil, cluster.FetchError(ctx, f.client, a.Partition, offset, &got)
}

// truncate stops a cursor for good. What it has buffered may be among the lost records.
func (f *Fetcher) truncate(a asked, end int64) {
	f.update(a, func() {
		a.truncated = &TruncatedError{Partition: a.Partition, Offset: a.offset, End: min(end, a.offset)}
		a.chunks, a.current = nil, false
	})
}

// update changes a cursor under the lock and wakes its reader, unless it has moved since the request.
func (f *Fetcher) update(a asked, change func()) {
	f.mu.Lock()
	if a.next == a.offset {
		change()
	}
	f.mu.Unlock()
	a.wake()
}
