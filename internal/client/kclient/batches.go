package kclient

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/record"
)

// ErrUnreadable is the error for a partition whose next batch cannot be parsed.
var ErrUnreadable = errors.New("its data is damaged, or in a format older than Kafka 0.11")

// Fetched is what a fetch has returned for a partition.
type Fetched struct {
	Err error
	// Batches are whole, and not yet checked or decompressed.
	Batches []record.Batch
	// Reach says that there are no other records from the fetch offset up to here. It is 0 if that is
	// unknown.
	Reach int64
	// Committed is the isolation level of the fetch, and StableEnd the last stable offset.
	Committed bool
	StableEnd int64

	aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction // by first offset
}

// Split cuts the response for a partition into batches. committed is the isolation level of the fetch.
// exhaustive says that no other partition can have used the room in the response, so that no bytes
// mean that compaction has removed the remaining records, once ConfirmEmpty agrees.
func Split(p *kmsg.FetchResponseTopicPartition, committed, exhaustive bool) *Fetched {
	f := &Fetched{Err: fetchError(p.ErrorCode), Committed: committed, StableEnd: p.LastStableOffset}
	if exhaustive && len(p.RecordBatches) == 0 {
		f.Reach = p.HighWatermark
	}
	if committed {
		f.Reach = min(f.Reach, p.LastStableOffset)
		f.aborted = p.AbortedTransactions
		slices.SortFunc(f.aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
			return cmp.Compare(a.FirstOffset, b.FirstOffset)
		})
	}
	for rest := p.RecordBatches; len(rest) > 0; {
		batch, after, err := record.First(rest)
		if errors.Is(err, record.ErrCorrupt) && len(f.Batches) == 0 {
			f.Err = ErrUnreadable
		}
		if err != nil {
			break
		}
		f.Batches = append(f.Batches, batch)
		f.Reach, rest = int64(batch.NextOffset()), after
	}
	return f
}

// All yields each batch, and whether it holds records of an aborted transaction. Only a fetch of
// committed records learns of those.
func (f *Fetched) All() iter.Seq2[record.Batch, bool] {
	return func(yield func(record.Batch, bool) bool) {
		aborting, later := map[int64]bool{}, f.aborted
		for _, b := range f.Batches {
			for ; len(later) > 0 && later[0].FirstOffset <= int64(b.LastOffset()); later = later[1:] {
				aborting[later[0].ProducerID] = true
			}
			producer, control := int64(b.ProducerID()), b.Attributes().Control()
			if control && isAbortMarker(b) {
				delete(aborting, producer)
			}
			if !yield(b, !control && b.Attributes().Transactional() && aborting[producer]) {
				return
			}
		}
	}
}

func isAbortMarker(b record.Batch) bool {
	marker, err := b.EndTxnMarker()
	return err == nil && !marker.Commit
}

// Visible yields the batches that are neither markers nor aborted.
func (f *Fetched) Visible() iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		for b, aborted := range f.All() {
			if !aborted && !b.Attributes().Control() && !yield(b) {
				return
			}
		}
	}
}
