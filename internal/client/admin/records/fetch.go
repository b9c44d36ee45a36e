package records

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// A lane's fetches start small, for a page of a few records, and grow for a long scan.
	fetchBytesMin   = 32 << 10
	fetchBytesFirst = 256 << 10
	fetchBytesMax   = 2 << 20
	// roundBytesMax bounds one round of fetches. Each broker may add one larger batch.
	roundBytesMax = 16 << 20
	// batchBytesMax bounds what a batch may decompress to. It is decompressed record by record.
	batchBytesMax = 128 << 20
	// headersMax bounds the headers of a record, each of which takes far more memory than bytes.
	headersMax = 100_000
	// starvedMax is after how many fetches without a batch a lane is fetched alone.
	starvedMax = 2
)

// fetchRound fetches for the top lane, which is empty, and for as many other empty lanes as fit.
func (s *Scan) fetchRound(ctx context.Context) error {
	lanes, narrow := s.hungry(), s.expired()
	asked := make(map[int32]kmsg.FetchRequestTopicPartition, len(lanes))
	askedBytes := 0
	for _, l := range lanes {
		asked[l.partition] = s.nextFetch(l, narrow)
		askedBytes += l.fetchBytes
	}
	defer s.trimMemory()
	if err := s.reserveFetch(ctx, askedBytes); err != nil {
		return err
	}
	results, err := s.fetch(ctx, partitionsOf(lanes), asked)
	if err != nil {
		return err
	}
	retry := false
	if err := s.reserveFetch(ctx, fetchedBytes(results)); err != nil {
		return err
	}
	for i, l := range lanes {
		f, offset := results[l.partition], asked[l.partition].FetchOffset
		if f.Err == nil && f.Reach <= offset && len(lanes) == 1 {
			f.Err = kerr.OffsetNotAvailable // a new leader has not caught up
		}
		l.fetchBytes = min(4*l.fetchBytes, fetchBytesMax)
		switch {
		case f.Err != nil:
			if err := s.fetchFailed(ctx, l, f.Err); err != nil {
				return err
			}
			retry = retry || !l.failed
		case f.Reach <= offset:
			l.starved++
		case s.progressed && s.expired():
		case s.backward:
			l.failures, l.starved = 0, 0
			s.fillBackward(ctx, l, f, s.quota(l, i == 0), offset, narrow)
		default:
			l.failures, l.starved = 0, 0
			s.fillForward(ctx, l, f, s.quota(l, i == 0))
		}
		if s.refused != nil {
			return s.refused
		}
	}
	if retry {
		return s.route.refresh(ctx)
	}
	return ctx.Err()
}

// hungry returns the lanes for a round, the top lane first: a broker exceeds the limits only for the
// first batch of a response.
func (s *Scan) hungry() []*lane {
	top := s.merge.lanes[0]
	if top.starved >= starvedMax {
		return []*lane{top}
	}
	lanes := slices.DeleteFunc(slices.Clone(s.merge.lanes), func(l *lane) bool { return l != top && (len(l.held) > 0 || l.parked) })
	slices.SortFunc(lanes, s.merge.compare)
	total := 0
	for i, l := range lanes {
		if total += l.fetchBytes; total > s.roundBytes {
			return lanes[:max(i, 1)]
		}
	}
	return lanes
}

func (s *Scan) nextFetch(l *lane, narrow bool) kmsg.FetchRequestTopicPartition {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = l.partition, l.position, int32(l.fetchBytes)
	if s.backward {
		if narrow {
			l.span = 1
		}
		p.FetchOffset = max(l.start, min(l.position, l.end)-l.span)
	}
	return p
}

// fetchRequest does not wait for records, so that it does not hold up a connection that is shared.
func (s *Scan) fetchRequest(partitions []int32, asked map[int32]kmsg.FetchRequestTopicPartition, committed bool) kmsg.Request {
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID = s.route.topic, s.route.id
	for _, partition := range partitions {
		topic.Partitions = append(topic.Partitions, asked[partition])
	}
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel, req.Topics = int32(s.roundBytes), isolationLevel(committed), []kmsg.FetchRequestTopic{topic}
	return req
}

func fetchResults(replies []reply, committed bool) map[int32]*kclient.Fetched {
	results := map[int32]*kclient.Fetched{}
	for _, r := range replies {
		var partitions []kmsg.FetchResponseTopicPartition
		if r.err == nil {
			response := r.response.(*kmsg.FetchResponse)
			r.err = kerr.ErrorForCode(response.ErrorCode)
			for _, t := range response.Topics {
				partitions = append(partitions, t.Partitions...)
			}
		}
		for _, partition := range r.partitions {
			results[partition] = &kclient.Fetched{Err: cmp.Or(r.err, errOmitted)}
		}
		// If another partition has used the response's room, no bytes do not mean no records.
		exhaustive := !slices.ContainsFunc(partitions, func(p kmsg.FetchResponseTopicPartition) bool { return len(p.RecordBatches) > 0 })
		for i := range partitions {
			results[partitions[i].Partition] = kclient.Split(&partitions[i], committed, exhaustive)
		}
	}
	return results
}

// fetchFailed leaves the lane to be fetched again or fails it. Its error ends the scan.
func (s *Scan) fetchFailed(ctx context.Context, l *lane, err error) error {
	l.failures++
	switch {
	case isDenied(err):
		return explain(s.route.topic, err)
	case errors.Is(err, kerr.OffsetOutOfRange) && l.failures < retriesMax: // retention has overtaken the scan
		return s.listOffsets(ctx, []*lane{l}, earliestOffset, func(l *lane, start int64) {
			l.start = start
			s.noteDeleted(l)
		})
	case !worthRetrying(err, l.failures):
		s.fail(l, err)
	}
	return nil
}

// nextSpan returns how many offsets will probably fill three quarters of the next fetch backwards.
func nextSpan(f *kclient.Fetched, low, high int64, fetchBytes int) int64 {
	const growthMax = 8
	span, first, last, used := float64(high-low)*growthMax, low, high, 0
	for _, b := range f.Batches {
		if int64(b.BaseOffset()) < high {
			first, last, used = min(first, int64(b.BaseOffset())), max(last, int64(b.NextOffset())), used+len(b)
		}
	}
	if used > 0 {
		span = min(span, float64(last-first)*0.75*float64(fetchBytes)/float64(used))
	}
	return int64(min(max(span, 1), 1<<56))
}

// records yields the records from low up to high that a consumer would see. Each is valid until the
// next. A batch that cannot be read is skipped with a warning.
func (s *Scan) records(ctx context.Context, l *lane, f *kclient.Fetched, low, high int64) iter.Seq2[*record.Record, Transaction] {
	return func(yield func(*record.Record, Transaction) bool) {
		for b, aborted := range f.All() {
			if int64(b.BaseOffset()) >= high || s.stopped(ctx) {
				return
			}
			if b.Attributes().Control() || aborted && s.committed {
				continue
			}
			transaction := transactionOf(f, b, aborted)
			for r, err := range kclient.Records(ctx, b, batchBytesMax) {
				switch {
				case err != nil:
					s.batchFailed(ctx, l, b, err)
				case int64(r.Offset) >= high:
					return
				case int64(r.Offset) < low:
				case r.HeaderCount() > headersMax:
					s.notef("offset %d of partition %d was skipped: it has more than %d headers", r.Offset, l.partition, headersMax)
				case !yield(r, transaction) || s.refused != nil:
					return
				}
			}
		}
	}
}

// batchFailed notes why the rest of a batch is skipped. A lack of memory that will pass ends the scan.
func (s *Scan) batchFailed(ctx context.Context, l *lane, b record.Batch, err error) {
	refusal, refused := errors.AsType[*budget.Error](err)
	switch {
	case ctx.Err() != nil:
	case refused && refusal.Busy:
		s.refused = err
	case refused:
		s.notef("records between offsets %d and %d of partition %d were skipped: their batch is too large (%v); moldau cat reads larger ones",
			b.BaseOffset(), b.LastOffset(), l.partition, err)
	case errors.Is(err, kclient.ErrChecksum):
		s.notef("offsets %d to %d of partition %d were skipped: the checksum of their batch is wrong", b.BaseOffset(), b.LastOffset(), l.partition)
	default:
		s.notef("records between offsets %d and %d of partition %d were skipped: their batch is damaged or decompresses to more than %s; moldau cat reads larger ones",
			b.BaseOffset(), b.LastOffset(), l.partition, prose.Bytes(batchBytesMax))
	}
}
