package task

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
)

// transactions commits batches and their offsets in one transaction (KIP-618). The client is always
// in a transaction, of which the brokers learn with its first record.
type transactions struct {
	ledger
	begun   time.Time // when the first batch of the transaction was added
	partial bool      // the last batch was
	err     error     // after which nothing is committed
	// producer is the one that the transaction's records must all be written by.
	producer producer
}

type producer struct {
	id    int64
	epoch int16
}

var errAborted = errors.New("the brokers have aborted it; it may have outlasted the producer's transaction.timeout.ms")

func newTransactions(s *source) *transactions {
	t := &transactions{ledger: ledger{s: s}}
	t.producer, t.err = t.currentProducer()
	return t
}

func (t *transactions) currentProducer() (p producer, err error) {
	p.id, p.epoch, err = t.s.client.ProducerID(t.s.closing)
	return p, err
}

// end commits the open transaction unless the client has got a new epoch since it began. The client
// does that by itself if it is fenced on a partition whose log now starts after its last record. The
// records before that are aborted, and a commit would store offsets beyond them.
func (t *transactions) end() error {
	now, err := t.currentProducer()
	if err != nil {
		return err
	}
	if now != t.producer {
		return errAborted
	}
	return kclient.Commit(t.s.closing, t.s.client)
}

func (t *transactions) add(f *flight) error {
	if len(t.flights) == 0 {
		t.begun = time.Now()
	}
	select {
	case <-f.acked:
		// A batch that was never sent takes nothing from those before it.
		if f.err != nil && f.written == 0 && !t.partial {
			t.commit()
		}
		t.err = cmp.Or(t.err, f.err)
	default:
	}
	t.append(f)
	t.partial = f.partial
	return t.commitIfDue()
}

func (t *transactions) idle() error {
	if len(t.flights) == 0 {
		t.s.Monitor.healthy(0)
	}
	return t.commitIfDue()
}

// interrupted commits early, because an open transaction holds up all readers of its topics.
func (t *transactions) interrupted() error {
	if !t.partial {
		t.commit()
	}
	return t.err
}

func (t *transactions) commitIfDue() error {
	cfg, interval := t.s.Connector.Config, time.Duration(0)
	if cfg["transaction.boundary"] == "interval" {
		if interval = t.s.flushInterval(); cfg["transaction.boundary.interval.ms"] != "" {
			interval = cfg.Millis("transaction.boundary.interval.ms")
		}
	}
	if !t.partial && time.Since(t.begun) >= interval {
		t.commit()
	}
	return t.err
}

// commit commits the open transaction and begins the next, or sets t.err.
func (t *transactions) commit() {
	if t.err != nil || len(t.flights) == 0 {
		return
	}
	written, offsets := 0, t.sendOffsets()
	err := t.s.client.Flush(t.s.closing)
	for _, f := range t.flights {
		err = cmp.Or(err, t.s.await(f))
		written += f.written
	}
	if err = cmp.Or(err, t.s.await(offsets)); err == nil {
		err = t.end()
	}
	if errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) {
		err = fmt.Errorf("%w; the task has started elsewhere, or the transaction outlasted the producer's transaction.timeout.ms", err)
	}
	if err != nil {
		t.err = fmt.Errorf("committing a transaction: %w", err)
		return
	}
	t.s.Monitor.healthy(written)
	t.settle(nil)
	if t.err = t.s.client.BeginTransaction(); t.err == nil {
		t.producer, t.err = t.currentProducer()
	}
}

var errPartial = errors.New("the task stopped after a partial batch")

// finish aborts what it cannot commit, so that readers need not wait for the transaction to time out.
func (t *transactions) finish() {
	if !t.partial {
		t.commit()
	}
	if len(t.flights) == 0 {
		return
	}
	if t.s.client.AbortBufferedRecords(t.s.closing) == nil {
		_ = t.s.client.EndTransaction(t.s.closing, kgo.TryAbort) // the next producer aborts it otherwise
	}
	t.settle(cmp.Or(t.err, errPartial))
}
