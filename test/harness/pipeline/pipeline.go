package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/history"
)

const (
	InputTopic  = "pipeline-in"
	OutputTopic = "pipeline-out"
	Group       = "pipeline"

	// A record's partition is its key modulo the number of partitions. The numbers are coprime, so
	// every input partition feeds every output partition.
	inputPartitions, outputPartitions = 3, 4
	keys                              = 24

	// burst is how many input records are sent at a time, so that transactions span partitions.
	burst     = 10
	pollEvery = 100 * time.Millisecond
)

// Config describes a Pipeline.
type Config struct {
	Options []kgo.Opt // for every client
	Rate    int       // input records per second
	// Replicas is the replication factor that the topics are created with; 0 means 3.
	Replicas int16
	// MaxBacklog pauses the input while that many records have not come out; 0 means never. Processors
	// die after a number of transactions, so with endless input and a slow machine they can keep the
	// group rebalancing and starve the partition that changes hands.
	MaxBacklog int
	// Timeout bounds each step of Start and Finish, during which the cluster must be healthy.
	Timeout time.Duration
}

// A Pipeline is the workload apart from its processors. It is safe for concurrent use.
type Pipeline struct {
	cfg    Config
	client *kgo.Client // writes the input and is the live consumer

	stopFeeding, stopObserving context.CancelFunc
	feeding, observing         sync.WaitGroup
	liveDone                   chan struct{} // closed when the live consumer has stopped

	mu struct {
		sync.Mutex
		history history.TxnHistory
		err     error // the first that a client cannot recover from
		// The offsets that follow the last input: that was acknowledged, and of which the live
		// consumer got a copy in each output partition.
		acked  [inputPartitions]int64
		copied [outputPartitions][inputPartitions]int64
	}
}

// Start creates the topics, and starts to write input and to observe the output. Call Close when done.
func Start(ctx context.Context, cfg Config) (*Pipeline, error) {
	p := &Pipeline{cfg: cfg, liveDone: make(chan struct{})}
	var err error
	if p.client, err = p.newConsumer(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1)); err != nil {
		return nil, err
	}
	if err := p.retry(ctx, "create the topics", p.createTopics); err != nil {
		p.client.Close()
		return nil, err
	}
	p.client.ForceMetadataRefresh()
	feeding, stopFeeding := context.WithCancel(ctx)
	observing, stopObserving := context.WithCancel(ctx)
	p.stopFeeding, p.stopObserving = stopFeeding, stopObserving
	p.feeding.Go(func() { p.feed(feeding) })
	p.observing.Go(func() { p.readLive(observing) })
	p.observing.Go(func() { p.watchOffsets(observing) })
	return p, nil
}

// Close stops the clients.
func (p *Pipeline) Close() {
	p.stopFeeding()
	p.stopObserving()
	p.feeding.Wait()
	p.observing.Wait()
	p.client.Close()
}

func (p *Pipeline) createTopics(ctx context.Context) error {
	for topic, partitions := range map[string]int32{InputTopic: inputPartitions, OutputTopic: outputPartitions} {
		_, err := kadm.NewClient(p.client).CreateTopic(ctx, partitions, cmp.Or(p.cfg.Replicas, 3), nil, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	return nil
}

func (p *Pipeline) feed(ctx context.Context) {
	for n := 0; ctx.Err() == nil; sleep(ctx, burst*time.Second/time.Duration(p.cfg.Rate)) {
		if p.backlogFull(n) {
			continue
		}
		for end := n + burst; n < end; n++ {
			r := kgo.KeyStringRecord(strconv.Itoa(n%keys), strconv.Itoa(n))
			r.Topic, r.Partition = InputTopic, int32(n%keys%inputPartitions)
			// The record outlives ctx, because the checker must know the outcome of every input.
			p.client.TryProduce(context.WithoutCancel(ctx), r, p.inputDone)
		}
	}
}

func (p *Pipeline) backlogFull(sent int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cfg.MaxBacklog > 0 && sent-len(p.mu.history.Live) >= p.cfg.MaxBacklog
}

func (p *Pipeline) inputDone(r *kgo.Record, err error) {
	if errors.Is(err, kgo.ErrMaxBuffered) {
		return // never sent
	}
	if err != nil {
		p.fail(fmt.Errorf("write input %s: %w", r.Value, err))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.history.Inputs = append(p.mu.history.Inputs, inputOf(r))
	p.mu.acked[r.Partition] = r.Offset + 1
}

func inputOf(r *kgo.Record) history.Input {
	return history.Input{Partition: r.Partition, Offset: r.Offset, Key: string(r.Key), Value: string(r.Value)}
}

// Record adds a processor's event to the history.
func (p *Pipeline) Record(e history.TxnEvent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.history.Events = append(p.mu.history.Events, e)
}

func (p *Pipeline) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.err == nil {
		p.mu.err = err
	}
}

// Probe returns a function that returns nil once input that is acknowledged after this call has
// gone from every input partition to every output partition, and has been read there.
func (p *Pipeline) Probe() func() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	start := p.mu.acked
	return func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		for out, copied := range p.mu.copied {
			for in, next := range copied {
				if next <= start[in] {
					return errors.Join(p.mu.err, fmt.Errorf("%s-%d has copies of %s-%d only below offset %d, and none from %d on",
						OutputTopic, out, InputTopic, in, next, start[in]))
				}
			}
		}
		return p.mu.err
	}
}

// Finish stops the input, waits until it is processed, calls stopProcessors, and checks the history.
// When stopProcessors returns, all events of the processors must have been recorded.
func (p *Pipeline) Finish(ctx context.Context, stopProcessors func()) (*history.TxnVerdict, error) {
	p.stopFeeding()
	p.feeding.Wait()
	// If the processors do not finish, the checker may still be able to say why.
	drainErr := errors.Join(p.retry(ctx, "write the last input", p.client.Flush), p.retry(ctx, "process all input", p.drained))
	stopProcessors()
	if err := errors.Join(p.readFinal(ctx), p.retry(ctx, "fetch the final offsets", p.fetchFinalOffsets)); err != nil {
		return nil, errors.Join(drainErr, err)
	}
	h := p.History()
	verdict := h.Check()
	p.mu.Lock()
	defer p.mu.Unlock()
	return verdict, errors.Join(verdict.Err(), drainErr, p.mu.err)
}

// History returns what has been recorded so far. The caller must not change its slices.
func (p *Pipeline) History() history.TxnHistory {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.history
}

// drained returns nil if the group has committed all input.
func (p *Pipeline) drained(ctx context.Context) error {
	offsets, err := p.fetchOffsets(ctx)
	if err != nil {
		return err
	}
	left := history.NextOffsets(p.History().Inputs)
	maps.DeleteFunc(left, func(partition int32, end int64) bool {
		return slices.ContainsFunc(offsets, func(o history.GroupOffset) bool { return o.Partition == partition && o.Offset >= end })
	})
	if len(left) > 0 {
		return fmt.Errorf("the group is at %+v, and the input partitions end at %v", offsets, left)
	}
	return nil
}

// retry calls attempt until it succeeds or the timeout passes.
func (p *Pipeline) retry(ctx context.Context, what string, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()
	for {
		err := attempt(ctx)
		if err == nil {
			return nil
		}
		if sleep(ctx, pollEvery); ctx.Err() != nil {
			return fmt.Errorf("could not %s within %v: %w", what, p.cfg.Timeout, err)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
