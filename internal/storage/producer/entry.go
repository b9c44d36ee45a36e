package producer

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// BatchesKept is the number of recent batches of a producer that are recognized as duplicates. It
// equals the number of requests that a client may have in flight. Java:
// ProducerStateEntry.NUM_BATCHES_TO_RETAIN.
const BatchesKept = 5

// entry is the state of one producer id.
type entry struct {
	epoch            ids.ProducerEpoch // NoProducerEpoch until the first batch or marker
	coordinatorEpoch int32             // of the last marker; -1 until there is one
	timestamp        int64             // record time of the last batch or marker, for DescribeProducers and snapshots
	txnFirst         ids.Offset        // first offset of the open transaction, or NoOffset

	// lastMarker is the offset of the last marker that this replica appended as the leader and that
	// did not bump the producer epoch, or NoOffset. It is not saved in snapshots, because a
	// transaction guard does not outlive a leader epoch.
	lastMarker ids.Offset

	// seenMs is the broker's time of the producer's last write, and determines when it expires.
	// Kafka uses the record time instead, which expires an active producer that writes old records.
	seenMs int64

	// batches is a ring of the last batches of the current epoch. It has kept valid elements, and
	// the latest is batches[newest].
	batches [BatchesKept]batchInfo
	newest  uint8
	kept    uint8
}

// batchInfo identifies a batch by its sequence numbers and offsets. Java: BatchMetadata.
type batchInfo struct {
	lastOffset  ids.Offset
	timestamp   int64 // largest timestamp of its records
	lastSeq     int32
	offsetDelta int32 // last offset minus first offset; the sequence numbers span the same range
}

func (s batchInfo) firstOffset() ids.Offset { return s.lastOffset - ids.Offset(s.offsetDelta) }

func newEntry() *entry {
	return &entry{
		epoch:            ids.NoProducerEpoch,
		coordinatorEpoch: -1,
		timestamp:        record.NoTimestamp,
		txnFirst:         ids.NoOffset,
		lastMarker:       ids.NoOffset,
	}
}

// checkData applies the rules of KIP-98 and KIP-360 to a data batch of a known producer.
func (e *entry) checkData(b record.Batch) error {
	if b.ProducerEpoch() < e.epoch {
		return e.staleEpoch(b)
	}
	if first := b.BaseSequence(); first >= 0 && first != e.nextSequence(b.ProducerEpoch()) {
		return fmt.Errorf("%w: producer %d with epoch %d sent sequence %d, expected %d of epoch %d",
			kerr.OutOfOrderSequenceNumber, b.ProducerID(), b.ProducerEpoch(), first, e.nextSequence(b.ProducerEpoch()), e.epoch)
	}
	if e.txnFirst >= 0 && !b.Attributes().Transactional() {
		return fmt.Errorf("%w: producer %d sent a batch outside of its transaction, which is open since offset %d",
			kerr.InvalidTxnState, b.ProducerID(), e.txnFirst)
	}
	return nil
}

// checkMarker rejects a marker with a fenced producer epoch or coordinator epoch.
func (e *entry) checkMarker(b record.Batch) error {
	if b.ProducerEpoch() < e.epoch {
		return e.staleEpoch(b)
	}
	m, err := b.EndTxnMarker()
	if err != nil {
		return nil // not a transaction marker
	}
	if m.CoordinatorEpoch < e.coordinatorEpoch {
		return fmt.Errorf("%w: marker of producer %d from coordinator epoch %d, the last one was from %d",
			kerr.TransactionCoordinatorFenced, m.ProducerID, m.CoordinatorEpoch, e.coordinatorEpoch)
	}
	return nil
}

func (e *entry) staleEpoch(b record.Batch) error {
	return fmt.Errorf("%w: producer %d sent epoch %d, its epoch is %d",
		kerr.InvalidProducerEpoch, b.ProducerID(), b.ProducerEpoch(), e.epoch)
}

// nextSequence returns the sequence number with which a batch of the given epoch must start. Each
// epoch starts at 0, including one that a marker has opened and that has no batch yet.
func (e *entry) nextSequence(epoch ids.ProducerEpoch) int32 {
	if epoch != e.epoch || e.kept == 0 {
		return 0
	}
	return record.AddSequence(e.batches[e.newest].lastSeq, 1)
}

// find looks for b among the last batches of its epoch. Only an identical sequence range is a
// duplicate.
func (e *entry) find(b record.Batch) (batchInfo, bool) {
	if b.ProducerEpoch() != e.epoch || b.BaseSequence() < 0 {
		return batchInfo{}, false
	}
	last := b.LastSequence()
	delta := b.LastOffsetDelta()
	for i := range e.kept {
		span := e.batches[(e.newest+BatchesKept-i)%BatchesKept]
		if span.lastSeq == last && span.offsetDelta == delta {
			return span, true
		}
	}
	return batchInfo{}, false
}

// setEpoch moves the producer to an epoch. Batches of the previous epoch no longer count as
// duplicates.
func (e *entry) setEpoch(epoch ids.ProducerEpoch) {
	if e.epoch != epoch {
		e.epoch, e.kept = epoch, 0
	}
}

func (e *entry) add(span batchInfo) {
	e.newest = (e.newest + 1) % BatchesKept
	e.batches[e.newest] = span
	e.kept = min(e.kept+1, BatchesKept)
}
