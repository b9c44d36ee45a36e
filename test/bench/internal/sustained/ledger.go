package sustained

import (
	"sync"
	"time"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

// A Batch identifies what was written where. All times of a step count from its start.
type Batch struct {
	Partition int32
	Offset    int64
	Due       time.Duration
}

// A Sample is a line of a step's timeline. Worst latencies and bytes are those since the previous line.
type Sample struct {
	UnixMilli int64 `json:"unix_ms"`
	Measured  bool  `json:"measured"` // false in the lead-in and after the end
	WorstAck  int64 `json:"worst_ack_us"`
	WorstE2E  int64 `json:"worst_e2e_us"`
	WorstLate int64 `json:"worst_client_late_us"`
	Acked     int64 `json:"acked_bytes"`
	Consumed  int64 `json:"consumed_bytes"`
	Due       int64 `json:"due_batches"`     // since the start
	Backlog   int64 `json:"backlog_batches"` // due and not consumed
	measure.Kernel
}

// A Ledger matches acknowledged batches with consumed ones. It is safe for concurrent use.
type Ledger struct {
	batchBytes int64
	leadIn     time.Duration // batches due before it ends count for no quantile

	mu              sync.Mutex
	unconsumed      map[Batch]bool
	unacknowledged  map[Batch]bool // a consumer can be quicker than the response
	acked, consumed int64
	ack, e2e, late  *measure.Histogram
	errors          map[string]int
	sample          Sample
}

// NewLedger returns an empty ledger for batches of one size.
func NewLedger(batchBytes int, leadIn time.Duration) *Ledger {
	return &Ledger{
		batchBytes: int64(batchBytes), leadIn: leadIn,
		unconsumed: map[Batch]bool{}, unacknowledged: map[Batch]bool{}, errors: map[string]int{},
		ack: measure.NewHistogram(), e2e: measure.NewHistogram(), late: measure.NewHistogram(),
	}
}

func (l *Ledger) record(h *measure.Histogram, worst *int64, due, now time.Duration) {
	*worst = max(*worst, (now - due).Microseconds())
	if due >= l.leadIn {
		h.Record(now - due)
	}
}

func match(b Batch, awaited, open map[Batch]bool) {
	if awaited[b] {
		delete(awaited, b)
	} else {
		open[b] = true
	}
}

// Sending records the client's own delay of a request that could have left at ready.
func (l *Ledger) Sending(ready, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record(l.late, &l.sample.WorstLate, ready, now)
}

// Acknowledged records a successful response.
func (l *Ledger) Acknowledged(b Batch, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked++
	l.sample.Acked += l.batchBytes
	l.record(l.ack, &l.sample.WorstAck, b.Due, now)
	match(b, l.unacknowledged, l.unconsumed)
}

// Consumed records a fetched batch.
func (l *Ledger) Consumed(b Batch, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.consumed++
	l.sample.Consumed += l.batchBytes
	l.record(l.e2e, &l.sample.WorstE2E, b.Due, now)
	match(b, l.unconsumed, l.unacknowledged)
}

// Failed counts an error.
func (l *Ledger) Failed(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errors[err.Error()]++
}

// AckedBytes returns how much was acknowledged so far.
func (l *Ledger) AckedBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked * l.batchBytes
}

// LagBytes returns how much is acknowledged and not consumed.
func (l *Ledger) LagBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.unconsumed)) * l.batchBytes
}

// Cut ends a line of the timeline, at which so many batches were due.
func (l *Ledger) Cut(due int64) Sample {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sample
	l.sample = Sample{}
	s.Due = due
	s.Backlog = max(0, due-l.consumed)
	return s
}

// Close writes the ledger's totals to the step. Nothing may use the ledger any more.
func (l *Ledger) Close(s *Step) {
	s.Latency = measure.Summarize(l.ack)
	s.EndToEnd = measure.Summarize(l.e2e)
	s.Late = measure.Summarize(l.late)
	s.Errors = l.errors
	s.Unconsumed = len(l.unconsumed)
}
