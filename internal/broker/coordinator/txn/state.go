package txn

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	empty          = kmsg.TransactionStateEmpty
	ongoing        = kmsg.TransactionStateOngoing
	prepareCommit  = kmsg.TransactionStatePrepareCommit
	prepareAbort   = kmsg.TransactionStatePrepareAbort
	completeCommit = kmsg.TransactionStateCompleteCommit
	completeAbort  = kmsg.TransactionStateCompleteAbort
)

// lastUsableEpoch is the highest epoch that a producer is given. The one above it is kept for the
// markers that fence that producer.
const lastUsableEpoch ids.ProducerEpoch = math.MaxInt16 - 1

const noTimestamp = -1

// state is everything about a transactional id: the value of its latest record. It is immutable,
// including its slice. Java: TransactionMetadata.
type state struct {
	status     kmsg.TransactionState
	producer   Producer
	timeoutMs  int32
	partitions []ids.TopicPartition // sorted; none unless ongoing or prepared
	startMs    int64                // of the latest transaction, or noTimestamp
	updateMs   int64

	// lastEpoch is the epoch that the same incarnation had before the latest increase, so that a
	// request retried with it can be told from a zombie's. NoProducerEpoch if that one was fenced.
	lastEpoch ids.ProducerEpoch
	// When the epochs of a producer id run out, the transactional id gets another. nextID is that
	// one while the last markers are written, and previousID the old one afterwards.
	previousID, nextID ids.ProducerID

	epochPerTxn bool // transaction.version 2
}

// absent is the state of a transactional id that has no record.
var absent = state{
	status: empty, producer: NoProducer, startMs: noTimestamp,
	lastEpoch: ids.NoProducerEpoch, previousID: ids.NoProducerID, nextID: ids.NoProducerID,
}

func (s *state) exists() bool { return s.producer.ID != ids.NoProducerID }

// prepared reports whether the transaction is decided and its markers may not all be written.
func (s *state) prepared() bool { return s.status == prepareCommit || s.status == prepareAbort }

func (s *state) has(tp ids.TopicPartition) bool {
	_, found := slices.BinarySearchFunc(s.partitions, tp, ids.TopicPartition.Compare)
	return found
}

// missing returns those of partitions that are not in the transaction.
func (s *state) missing(partitions []ids.TopicPartition) []ids.TopicPartition {
	return slices.DeleteFunc(slices.Clone(partitions), s.has)
}

// isRetry reports whether p is what the current incarnation was before its epoch last went up.
func (s *state) isRetry(p Producer) bool {
	if p.Epoch != s.lastEpoch || p.Epoch == ids.NoProducerEpoch {
		return false
	}
	if s.producer.Epoch == 0 {
		return p.ID == s.previousID
	}
	return p.ID == s.producer.ID
}

// rotated returns the state with a new producer id.
func (s state) rotated(id ids.ProducerID) state {
	s.previousID, s.nextID, s.producer = s.producer.ID, ids.NoProducerID, Producer{ID: id}
	return s
}

// successor returns who the producer is once the prepared transaction is complete.
func (s *state) successor() Producer {
	if s.nextID != ids.NoProducerID {
		return Producer{ID: s.nextID}
	}
	return s.producer
}

// completed returns what follows a prepared state once its markers are written.
func (s state) completed(nowMs int64) state {
	if s.nextID != ids.NoProducerID {
		s = s.rotated(s.nextID)
	}
	if s.status == prepareCommit {
		s.status = completeCommit
	} else {
		s.status = completeAbort
	}
	s.partitions, s.updateMs = nil, nowMs
	return s
}

// fenced returns what follows an ongoing state that the coordinator aborts by itself. The higher
// epoch of its markers makes the partitions reject what the producer still sends. If resumable,
// the same incarnation may ask for that epoch and go on.
func (s state) fenced(resumable bool, in input) state {
	s.lastEpoch = ids.NoProducerEpoch
	if resumable {
		s.lastEpoch = s.producer.Epoch
	}
	if s.producer.Epoch <= lastUsableEpoch {
		s.producer.Epoch++
	}
	s.status, s.epochPerTxn, s.updateMs = prepareAbort, in.epochPerTxn, in.nowMs
	return s
}
