package txn

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// input is what a decision depends on besides the state and the request.
type input struct {
	nowMs       int64
	epochPerTxn bool // the cluster has transaction.version 2
	valueMax    int  // bytes that the record of a state may take
}

// transition is a decision: the response, and the state to write if changed is set.
type transition struct {
	Result
	next    state
	changed bool
}

func reject(err error) transition { return transition{Result: Result{Err: err, Producer: NoProducer}} }

func respond(p Producer) transition { return transition{Result: Result{Producer: p}} }

func moveTo(next state, in input) transition {
	next.updateMs = in.nowMs
	return transition{Result: Result{Producer: next.successor()}, next: next, changed: true}
}

// Java: TransactionCoordinator.prepareInitProducerIdTransit.
func (op Init) apply(s state, r *Request, in input) transition {
	starts, retry := r.Producer == NoProducer || !s.exists(), s.isRetry(r.Producer)
	switch {
	case !starts && r.Producer != s.producer && (!retry || s.status == ongoing):
		return reject(kerr.ProducerFenced)
	case s.status == ongoing:
		t := moveTo(s.fenced(!starts, in), in)
		t.Result = reject(kerr.ConcurrentTransactions).Result // the producer asks again after the abort
		return t
	}
	if !retry {
		s.lastEpoch = s.producer.Epoch
		if starts {
			s.lastEpoch = ids.NoProducerEpoch
		}
	}
	switch {
	case retry && s.producer.Epoch <= lastUsableEpoch:
	case s.exists() && s.producer.Epoch < lastUsableEpoch:
		s.producer.Epoch++
	case r.NewID == ids.NoProducerID:
		return reject(ErrNeedsProducerID)
	default:
		s = s.rotated(r.NewID)
	}
	s.status, s.timeoutMs, s.startMs = empty, op.TimeoutMs, noTimestamp
	return moveTo(s, in)
}

// checkProducer returns why p may not write in the transactions of this transactional id.
func (s *state) checkProducer(p Producer) error {
	switch {
	case !s.exists() || p.ID != s.producer.ID:
		return kerr.InvalidProducerIDMapping
	case p.Epoch != s.producer.Epoch || p.Epoch > lastUsableEpoch:
		return kerr.ProducerFenced
	}
	return nil
}

func (op Add) apply(s state, r *Request, in input) transition {
	if err := s.checkProducer(r.Producer); err != nil {
		return reject(err)
	}
	added := s.missing(op.Partitions)
	if s.status == ongoing && len(added) == 0 {
		return respond(s.producer)
	}
	if s.status != ongoing {
		s.status, s.startMs = ongoing, in.nowMs
	}
	added = append(added, s.partitions...)
	slices.SortFunc(added, ids.TopicPartition.Compare)
	s.partitions, s.epochPerTxn = slices.Compact(added), op.EpochPerTxn
	if valueBytesMax(s.partitions) > in.valueMax {
		return reject(kerr.InvalidRequest) // or the record that ends the transaction might not fit
	}
	return moveTo(s, in)
}

func (op Verify) apply(s state, r *Request, _ input) transition {
	if err := s.checkProducer(r.Producer); err != nil {
		return reject(err)
	}
	return transition{Result: Result{Producer: s.producer, Missing: s.missing(op.Partitions)}}
}

// Java: TransactionCoordinator.endTransaction and endTransactionWithTV1.
func (op End) apply(s state, r *Request, in input) transition {
	if op.EpochPerTxn && s.isRetry(r.Producer) && (s.status == completeCommit || s.status == completeAbort) {
		return op.retried(s, r, in)
	}
	if err := s.checkProducer(r.Producer); err != nil {
		return reject(err)
	}
	switch {
	case s.status == ongoing:
		return op.prepare(s, r, in)
	case op.EpochPerTxn && !op.Commit:
		// The producer cannot know whether a write that failed has begun a transaction, and may still.
		s.startMs = in.nowMs
		return op.prepare(s, r, in)
	case !op.EpochPerTxn && op.matches(s): // without a new epoch a retry looks like this
		return respond(s.producer)
	}
	return reject(kerr.InvalidTxnState)
}

// matches reports whether the last transaction is complete and ended as op asks.
func (op End) matches(s state) bool {
	return op.Commit && s.status == completeCommit || !op.Commit && s.status == completeAbort
}

// retried responds to a producer that has not learned of the epoch that its transaction ended with.
func (op End) retried(s state, r *Request, in input) transition {
	switch {
	case !op.matches(s):
		return reject(kerr.InvalidTxnState)
	case s.producer.Epoch <= lastUsableEpoch:
		return respond(s.producer)
	case r.NewID == ids.NoProducerID: // a timeout has used up the last epoch
		return reject(ErrNeedsProducerID)
	}
	return moveTo(s.rotated(r.NewID), in)
}

func (op End) prepare(s state, r *Request, in input) transition {
	if op.EpochPerTxn {
		if s.producer.Epoch == lastUsableEpoch {
			if r.NewID == ids.NoProducerID {
				return reject(ErrNeedsProducerID)
			}
			s.nextID = r.NewID
		}
		s.lastEpoch = s.producer.Epoch
		s.producer.Epoch++
	}
	s.status, s.epochPerTxn = prepareAbort, op.EpochPerTxn
	if op.Commit {
		s.status = prepareCommit
	}
	if len(s.partitions) == 0 { // there are no markers to wait for
		s = s.completed(in.nowMs)
	}
	return moveTo(s, in)
}
