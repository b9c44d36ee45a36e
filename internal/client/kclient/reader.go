package kclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// fetchBytes is how much a Reader asks for. A broker returns a larger first batch whole.
	fetchBytes = 1 << 20
	// retryPause is between two fetches from a partition whose leader is changing.
	retryPause = 100 * time.Millisecond
	// earliestOffset is the timestamp with which ListOffsets asks for the log start offset.
	earliestOffset = -2
	// earliestLocalOffset asks for the first offset that is not only in remote storage.
	earliestLocalOffset = -4
)

// ErrRecreated is the error for a topic that no longer has the id that its reader knows.
var ErrRecreated = errors.New("the topic was deleted and created again")

// errFound ends the read of First.
var errFound = errors.New("found a record")

// errAtEnd is the error of a fetch at the end of a partition.
var errAtEnd = fmt.Errorf("%w", kerr.OffsetNotAvailable)

// A GapError says that records were deleted before they could be read.
type GapError struct {
	From, To int64 // To is the first offset after the gap
}

func (e *GapError) Error() string {
	return fmt.Sprintf("offsets %d to %d were deleted before they could be read", e.From, e.To-1)
}

// Unwrap returns the broker's error.
func (e *GapError) Unwrap() error { return kerr.OffsetOutOfRange }

// A Reader reads ranges of one partition from its leader. It does not wait for new records, and its
// client needs no options for consuming. It belongs to one goroutine.
type Reader struct {
	Client    *kgo.Client
	Topic     string
	Partition int32
	// TopicID is that of the topic that the offsets belong to. If it is zero, the first fetch sets it.
	TopicID [16]byte
	// Committed leaves out aborted transactions, and ends before the first open one.
	Committed bool
	// Markers includes the records that end transactions.
	Markers bool
	// Timeout bounds each fetch with its retries. If it is 0, a fetch is repeated only while
	// the broker downloads the records or throttles the client, for up to RemoteTimeout.
	Timeout time.Duration
	// FetchBytes, unless it is 0, lowers how much one fetch asks for.
	FetchBytes int32
}

// Read calls each for the records from one offset up to another, in order, until that fails. each may
// keep a record. Offsets that compaction has removed are passed; those that were deleted from the start
// of the log end the read with a *GapError. The error of each is returned as it is.
func (r *Reader) Read(ctx context.Context, from, to int64, each func(*kgo.Record) error) error {
	memory := budget.Memory.Hold(ctx)
	defer memory.Release()
	view := kgo.Record{Topic: r.Topic, Partition: r.Partition}
	return r.Walk(ctx, from, to, func(b record.Batch, found *record.Record) error {
		// The headers are charged before they are decoded: two bytes become a hundred.
		headers := int64(found.HeaderCount()) * headerOverhead
		if err := memory.Resize(ctx, 2*headers); err != nil {
			return r.errorAt(int64(found.Offset), err)
		}
		View(&view, found)
		view.ProducerID, view.ProducerEpoch = int64(b.ProducerID()), int16(b.ProducerEpoch())
		view.LeaderEpoch = int32(b.LeaderEpoch())
		if err := memory.Grow(ctx, int64(Cost(&view))); err != nil {
			return r.errorAt(view.Offset, err)
		}
		return each(Clone(&view))
	})
}

// First returns the offset of the first record from one offset up to another, or to if there is none.
func (r *Reader) First(ctx context.Context, from, to int64) (int64, error) {
	err := r.Walk(ctx, from, to, func(_ record.Batch, found *record.Record) error {
		to = int64(found.Offset)
		return errFound
	})
	if errors.Is(err, errFound) {
		return to, nil
	}
	return to, err
}

// Fetch returns whole batches that reach beyond an offset, or none if compaction has removed the rest. An offset
// below the start of the log is a *GapError.
func (r *Reader) Fetch(ctx context.Context, offset int64) (*Fetched, error) {
	memory := budget.Memory.Hold(ctx)
	defer memory.Release()
	f, err := r.fetch(ctx, offset, memory)
	if err != nil {
		return nil, r.errorAt(offset, err)
	}
	return f, nil
}

// Walk is Read for records as they are in their batches. Both are valid only during the call of each.
func (r *Reader) Walk(ctx context.Context, from, to int64, each func(record.Batch, *record.Record) error) error {
	memory := budget.Memory.Hold(ctx)
	defer memory.Release()
	for from < to {
		f, err := r.fetch(ctx, from, memory)
		if err != nil {
			return r.errorAt(from, err)
		}
		if err := r.decode(ctx, f, from, to, each); err != nil {
			return err
		}
		from = f.Reach
	}
	return nil
}

func (r *Reader) decode(ctx context.Context, f *Fetched, from, to int64, each func(record.Batch, *record.Record) error) error {
	for b, aborted := range f.All() {
		if int64(b.BaseOffset()) >= to {
			return nil
		}
		if aborted || b.Attributes().Control() && !r.Markers {
			continue
		}
		for found, err := range Records(ctx, b, math.MaxInt32) {
			switch {
			case err != nil:
				return r.errorAt(max(from, int64(b.BaseOffset())), err)
			case int64(found.Offset) >= to:
				return nil
			case int64(found.Offset) >= from:
				if err := each(b, found); err != nil {
					return err
				}
				from = int64(found.Offset) + 1
			}
		}
	}
	return nil
}

func (r *Reader) errorAt(offset int64, err error) error {
	return fmt.Errorf("reading offset %d of %s-%d: %w", offset, r.Topic, r.Partition, err)
}

// fetch returns batches that reach beyond offset, and resizes memory to hold them.
func (r *Reader) fetch(ctx context.Context, offset int64, memory *budget.Hold) (*Fetched, error) {
	timeout, again := r.Timeout, kerr.IsRetriable
	if timeout == 0 {
		timeout, again = RemoteTimeout, isDelayed
	}
	fetching, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		f, err := r.fetchOnce(fetching, offset, memory)
		if !again(err) {
			return f, err
		}
		if !Sleep(fetching, retryPause) {
			return nil, cmp.Or(ctx.Err(), err)
		}
	}
}

// isDelayed reports whether a broker has the records, but does not return them yet.
func isDelayed(err error) bool {
	return IsRemotePending(err) || errors.Is(err, kerr.ThrottlingQuotaExceeded)
}

func (r *Reader) fetchOnce(ctx context.Context, offset int64, memory *budget.Hold) (*Fetched, error) {
	leader, err := r.leader(ctx)
	if err != nil {
		return nil, err
	}
	if err := memory.Resize(ctx, fetchBytes); err != nil {
		return nil, err
	}
	resp, err := r.request(offset).RequestWith(ctx, leader)
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return nil, kerr.ThrottlingQuotaExceeded // a throttled fetch returns no partitions
	}
	p := &resp.Topics[0].Partitions[0]
	f := Split(p, r.Committed, true)
	f.ConfirmEmpty(ctx, leader, r.Topic, r.Partition, offset)
	switch {
	case errors.Is(f.Err, kerr.OffsetOutOfRange):
		return nil, r.outOfRange(ctx, leader, offset)
	case f.Err != nil:
		return nil, f.Err
	case r.Committed && f.StableEnd <= offset && offset < p.HighWatermark:
		return nil, &unstableError{error: kerr.OffsetNotAvailable, highWatermark: p.HighWatermark}
	case offset == p.HighWatermark && f.Reach <= offset:
		return nil, errAtEnd
	case f.Reach <= offset:
		return nil, kerr.OffsetNotAvailable // a new leader has not caught up
	}
	return f, memory.Resize(ctx, int64(len(p.RecordBatches)))
}

// leader asks for fresh metadata, without creating the topic, and checks the topic's id.
func (r *Reader) leader(ctx context.Context) (*kgo.Broker, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &r.Topic}}
	resp, err := req.RequestWith(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 {
		return nil, kerr.UnknownTopicOrPartition
	}
	t := &resp.Topics[0]
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return nil, err
	}
	r.TopicID = cmp.Or(r.TopicID, t.TopicID)
	if r.TopicID != t.TopicID {
		return nil, ErrRecreated
	}
	i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == r.Partition })
	if i < 0 || t.Partitions[i].Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	return r.Client.Broker(int(t.Partitions[i].Leader)), nil
}

func (r *Reader) request(offset int64) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset = r.Partition, offset
	p.PartitionMaxBytes = min(cmp.Or(r.FetchBytes, fetchBytes), fetchBytes)
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = fetchBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.Topic, TopicID: r.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if r.Committed {
		req.IsolationLevel = 1
	}
	return req
}

// outOfRange returns a *GapError if the log starts after offset.
func (r *Reader) outOfRange(ctx context.Context, leader *kgo.Broker, offset int64) error {
	start, err := listOffset(ctx, leader, r.Topic, r.Partition, earliestOffset)
	if err == nil && start > offset {
		return &GapError{From: offset, To: start}
	}
	return cmp.Or(err, error(kerr.OffsetOutOfRange))
}
