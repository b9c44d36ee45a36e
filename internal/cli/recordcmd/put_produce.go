package recordcmd

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/records"
)

const (
	// newTopicRetries is how often, 100 ms apart, the client looks for a topic whose automatic
	// creation it has triggered. That takes seconds on a busy disk.
	newTopicRetries = 40
	// bufferBytes bounds the unacknowledged records in memory, unless --batch-bytes is larger.
	bufferBytes = 32 << 20
	// defaultRequestBytes is the default of a broker's socket.request.max.bytes.
	defaultRequestBytes = 100 << 20
)

// producerOptions are the client options that a producer relies on.
//
// kgo.RecordDeliveryTimeout must not be among them: it counts from the record's timestamp, so it
// fails old records at once and lets records from the future wait for ever.
func producerOptions(batchBytes int32) []kgo.Opt {
	return []kgo.Opt{
		kgo.AllowAutoTopicCreation(),
		kgo.UnknownTopicRetries(newTopicRetries),
		kgo.RecordPartitioner(records.Partitioner()),
		kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.BrokerMaxWriteBytes(int32(min(max(defaultRequestBytes, 2*int64(batchBytes)), remote.MaxBatchBytes))),
		kgo.MaxBufferedBytes(max(bufferBytes, int(batchBytes))),
	}
}

// errNotAcknowledged is the fate of a record that put stopped waiting for.
var errNotAcknowledged = errors.New("not acknowledged")

// A delivery is a record that was handed to the client.
type delivery struct {
	index     int // the number of records before it
	at        position
	since     time.Time // when it was handed over, by producer.clockLocked
	bytes     int
	keyless   bool
	timestamp time.Time // zero unless the input gave one
	err       error
}

// putResult is what became of the input.
type putResult struct {
	written  int
	failed   []*delivery // in input order; every record before the first was written
	cause    error       // the first failure in time, which may have caused the others
	sent     bool        // a produce request reached a broker, so an unacknowledged record may be stored
	inputErr error       // why the input was not read to its end, unless a delivery failed first
}

// A producer delivers the records of a source and keeps track of each until it is acknowledged. The
// first failure stops the reading; records that are already buffered are still waited for.
type producer struct {
	topic       string
	timeout     time.Duration
	stopReading func()
	// acknowledged is called for one record at a time. An error stops the reading.
	acknowledged func(*kgo.Record) error
	sent         atomic.Bool

	mu struct {
		sync.Mutex
		pending  list.List // of *delivery, oldest first
		result   putResult
		printing time.Duration // total time spent in acknowledged
		finished bool          // the result was taken; late callbacks are ignored
	}
}

func newProducer(topic string, timeout time.Duration, acknowledged func(*kgo.Record) error, stopReading func()) *producer {
	return &producer{topic: topic, timeout: remote.DeliveryTimeout(timeout), acknowledged: acknowledged, stopReading: stopReading}
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (p *producer) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, written int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() && written > 0 {
		p.sent.Store(true)
	}
}

// run produces until the source ends or reading is done, then waits for the acknowledgements. It
// stops waiting when a record times out, or shortly after ctx is done.
func (p *producer) run(ctx, reading context.Context, client *kgo.Client, next recordSource) *putResult {
	writing, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(remote.ResponseGrace, giveUp) })()
	go func() {
		if p.awaitTimeout(writing) {
			p.stopReading()
			giveUp()
		}
	}()
	inputErr := p.produceAll(reading, writing, client, next)
	_ = client.Flush(writing) // if it fails, the records are still pending and are reported as such
	result := p.finish()
	if result.inputErr == nil && (result.cause == nil || !errors.Is(inputErr, command.ErrInterrupted)) {
		result.inputErr = inputErr
	}
	return result
}

func (p *producer) produceAll(reading, writing context.Context, client *kgo.Client, next recordSource) error {
	for index := 0; reading.Err() == nil; index++ {
		r, at, err := next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && reading.Err() != nil:
			return command.ErrInterrupted
		case err != nil:
			return fmt.Errorf("%v: %w", at, err)
		}
		r.Topic = p.topic
		d := &delivery{index: index, at: at, bytes: records.Size(r), keyless: r.Key == nil, timestamp: r.Timestamp}
		p.mu.Lock()
		d.since = p.clockLocked()
		e := p.mu.pending.PushBack(d)
		p.mu.Unlock()
		client.Produce(writing, r, func(r *kgo.Record, err error) { p.done(e, r, deliveryError(writing, err)) })
	}
	return command.ErrInterrupted
}

// clockLocked returns the time by which deliveries time out. It pauses while an acknowledgement is
// printed: a slow reader of standard output delays the callbacks, not the broker.
func (p *producer) clockLocked() time.Time { return time.Now().Add(-p.mu.printing) }

// awaitTimeout returns true once a record has waited too long, and false when ctx is done.
func (p *producer) awaitTimeout(ctx context.Context) bool {
	for {
		left := p.timeout
		p.mu.Lock()
		if oldest := p.mu.pending.Front(); oldest != nil {
			left -= p.clockLocked().Sub(oldest.Value.(*delivery).since)
		}
		p.mu.Unlock()
		if left <= 0 {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(left):
		}
	}
}

// deliveryError returns the fate of a record for the client's error. Once put has stopped waiting, the
// client fails a record with the context's error, or with the one that it was retrying if a metadata
// response comes first.
func deliveryError(writing context.Context, err error) error {
	if errors.Is(err, context.Canceled) || writing.Err() != nil && kerr.IsRetriable(err) {
		return errNotAcknowledged
	}
	return err
}

// done is the client's callback for one record.
func (p *producer) done(e *list.Element, r *kgo.Record, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.finished {
		return
	}
	d := p.mu.pending.Remove(e).(*delivery)
	if err != nil {
		p.failLocked(d, err)
		return
	}
	p.mu.result.written++
	start := time.Now()
	err = p.acknowledged(r)
	p.mu.printing += time.Since(start)
	if err != nil && p.mu.result.inputErr == nil {
		p.mu.result.inputErr = err
		p.stopReading()
	}
}

func (p *producer) failLocked(d *delivery, err error) {
	d.err = err
	p.mu.result.failed = append(p.mu.result.failed, d)
	if p.mu.result.cause == nil {
		p.mu.result.cause = err
		p.stopReading()
	}
}

// finish fails the records that are still pending and returns the result.
func (p *producer) finish() *putResult {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.finished = true
	for e := p.mu.pending.Front(); e != nil; e = e.Next() {
		p.failLocked(e.Value.(*delivery), errNotAcknowledged)
	}
	result := p.mu.result
	result.sent = p.sent.Load()
	slices.SortFunc(result.failed, func(a, b *delivery) int { return a.index - b.index })
	return &result
}
