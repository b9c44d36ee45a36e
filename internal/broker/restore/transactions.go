package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// openTxns returns the producers that have an open transaction, the oldest first.
func (p *part) openTxns() (open []producer.Info) {
	for info := range p.producers.All() {
		if info.InTxn() {
			open = append(open, info)
		}
	}
	slices.SortFunc(open, func(a, b producer.Info) int { return cmp.Compare(a.CurrentTxnFirstOffset, b.CurrentTxnFirstOffset) })
	return open
}

// coordinated reports whether the point's __transaction_state knows the topic's transactions.
func (t *topic) coordinated() bool { return !t.uploaded && t.Link == "" }

// endTransactions adds a marker for each transaction that is open at the cut. It commits those that their
// coordinator had decided to commit, and aborts the others.
func (r *reading) endTransactions(ctx context.Context) error {
	var inquiry txn.Inquiry
	var unended, asking []*part
	for _, p := range r.parts() {
		open := p.openTxns()
		if p.problem != nil || len(open) == 0 {
			continue
		}
		unended = append(unended, p)
		if !p.topic.coordinated() {
			continue
		}
		asking = append(asking, p)
		for _, info := range open {
			inquiry.Add(p.name(), info.ID)
		}
	}
	if len(asking) > 0 {
		if err := r.inquire(ctx, &inquiry); isLasting(err) {
			for _, p := range asking {
				p.problem = fmt.Errorf("partition %s has an open transaction, whose outcome is unknown: %w", p.name(), err)
			}
		} else if err != nil {
			return err
		}
	}
	unended = slices.DeleteFunc(unended, func(p *part) bool { return p.problem != nil })
	return inParallel(ctx, semaphore.NewWeighted(requestsMax), unended, func(ctx context.Context, p *part) error {
		return p.note(p.endTransactions(ctx, &inquiry, r.point.TimeMs))
	})
}

// inquire replays __transaction_state. Without that topic no commit was decided.
func (r *reading) inquire(ctx context.Context, inquiry *txn.Inquiry) error {
	if r.txns == nil {
		return nil
	}
	if r.txns.Omitted != "" {
		return inconsistent("the point lacks the records of %s (%s)", config.TransactionsTopic, r.txns.Omitted)
	}
	scanned := slices.Contains(r.topics, r.txns)
	var replaying sync.Mutex
	err := forEach(ctx, r.txns.parts, func(ctx context.Context, p *part) error {
		if !scanned {
			if err := p.scan(ctx); err != nil {
				return err
			}
		}
		return p.readCommitted(ctx, func(key, value []byte) error {
			replaying.Lock()
			defer replaying.Unlock()
			return inquiry.Replay(key, value)
		})
	})
	for _, p := range r.txns.parts {
		err = cmp.Or(err, p.problem)
	}
	return err
}

func (p *part) endTransactions(ctx context.Context, inquiry *txn.Inquiry, atMs int64) error {
	for _, info := range p.openTxns() {
		commit := p.topic.coordinated() && inquiry.Outcome(p.name(), txn.Producer{ID: info.ID, Epoch: info.Epoch}, time.Time{}) == txn.Commit
		if len(p.segments) > 0 && info.CurrentTxnFirstOffset < p.tailFrom {
			// A segment says which of its transactions are aborted, so a marker must agree with it.
			uploaded, err := p.uploadedOutcome(ctx, info)
			if err != nil {
				return err
			}
			if uploaded != commit && p.topic.coordinated() {
				return inconsistent("its segments and %s disagree on whether the transaction at offset %d is committed",
					config.TransactionsTopic, info.CurrentTxnFirstOffset)
			}
			commit = uploaded
		}
		marker := record.EndTxnMarker{ProducerID: info.ID, ProducerEpoch: info.Epoch, Commit: commit, CoordinatorEpoch: max(info.CoordinatorEpoch, 0)}
		p.add(marker.Build(atMs))
	}
	return nil
}

// uploadedOutcome reports whether a transaction that is open at the end of the segments counts as committed there.
func (p *part) uploadedOutcome(ctx context.Context, info producer.Info) (commit bool, err error) {
	last := p.segments[len(p.segments)-1]
	index, err := p.source.Index(ctx, p.key, last)
	if err != nil {
		return false, err
	}
	aborted := index.AbortedIn(last.End, last.End+1)
	return !slices.ContainsFunc(aborted, func(t segment.AbortedTxn) bool { return t.ProducerID == info.ID }), nil
}

// forgetProducers ends the log with a batch at which its replicas forget all producers. Every transaction must
// have ended.
func (p *part) forgetProducers() {
	if p.producers.Len() == 0 || p.Start == p.end() {
		return
	}
	b := record.EmptyBatch(p.end()+1, ids.NoLeaderEpoch)
	b.SetNewProducers(true)
	p.add(b)
}
