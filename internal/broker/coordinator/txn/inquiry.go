package txn

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Outcome is how a transaction that is open in a partition has to end.
type Outcome int

const (
	// Abort is for a transaction that was aborted, has timed out, or is unknown to its coordinator.
	Abort Outcome = iota
	// Commit is for a transaction whose coordinator has decided to commit it.
	Commit
	// Undecided is for a transaction that its producer may still commit. Its coordinator will end it.
	Undecided
)

// An Inquiry finds out from the records of __transaction_state, without a coordinator, what became
// of transactions that are open in partitions. The zero value is ready for use.
//
// It follows the history of a transactional id and not only its latest state: a coordinator that
// ran before a partition was registered has completed the transaction without that partition.
type Inquiry struct {
	// open has, for each transaction, the last state that listed its partition, or absent.
	open   map[openTxn]state
	nextID ids.ProducerID
}

type openTxn struct {
	partition ids.TopicPartition
	producer  ids.ProducerID
}

// Add names an open transaction. All must be named before the first Replay.
func (q *Inquiry) Add(tp ids.TopicPartition, id ids.ProducerID) {
	if q.open == nil {
		q.open = make(map[openTxn]state)
	}
	q.open[openTxn{tp, id}] = absent
}

// Replay takes in a record. Those of one partition must come in the order of their offsets.
func (q *Inquiry) Replay(key, value []byte) error {
	id, err := decodeKey(key)
	if err != nil {
		return err
	}
	s, err := decodeValue(value)
	if err != nil {
		return fmt.Errorf("transactional id %q: %w", id, err)
	}
	q.nextID = max(q.nextID, s.producer.ID+1, s.previousID+1, s.nextID+1)
	for _, tp := range s.partitions {
		t := openTxn{tp, s.producer.ID}
		if _, asked := q.open[t]; asked {
			q.open[t] = s
		}
	}
	return nil
}

// NextProducerID is above every producer id in the records.
func (q *Inquiry) NextProducerID() ids.ProducerID { return q.nextID }

// Outcome returns how a transaction that was named to Add has to end. p is its producer as the
// partition knows it, and now the time by which timeouts count; with the zero time none does.
func (q *Inquiry) Outcome(tp ids.TopicPartition, p Producer, now time.Time) Outcome {
	s := q.open[openTxn{tp, p.ID}]
	batchEpoch := s.producer.Epoch
	if s.epochPerTxn && s.prepared() {
		batchEpoch--
	}
	switch {
	case p.Epoch != batchEpoch: // the state is that of another transaction
		return Abort
	case s.status == prepareCommit:
		return Commit
	case s.status == ongoing && now.UnixMilli() < s.startMs+int64(s.timeoutMs):
		return Undecided
	}
	return Abort
}
