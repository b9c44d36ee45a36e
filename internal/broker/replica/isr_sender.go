package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// ISRController decides on in-sync replicas; who leads the quorum is its business to find. Where it finds nobody its error is partition.ErrNotSent.
type ISRController interface {
	AlterPartition(ctx context.Context, req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error)
}

// ISRSenderConfig is what an ISRSender needs.
type ISRSenderConfig struct {
	Node        ids.NodeID
	BrokerEpoch func() int64
	Controller  ISRController
	LagMax      time.Duration // replica.lag.time.max.ms: who lags is looked for twice in that time
	Logger      *slog.Logger
}

const (
	// isrTimeout is how long one AlterPartition is waited for.
	isrTimeout = 5 * time.Second
	// isrBackoff lies between a request that was refused or not answered and the next.
	isrBackoff = 50 * time.Millisecond
	// isrBatchMax bounds the partitions of one request.
	isrBatchMax = 10_000
)

// ISRSender carries the changes of in-sync replicas that leaders want to the controller, many in a request, one request at a
// time (KIP-497). Java: DefaultAlterPartitionManager.
//
// Goroutines: one, from Start to Stop.
type ISRSender struct {
	cfg      ISRSenderConfig
	batchMax int // isrBatchMax
	table    *Table
	cancel   context.CancelFunc
	done     chan struct{}
	wake     chan struct{} // has a token while something is wanted

	failing bool // the last request was not answered; run's

	mu struct {
		sync.Mutex // leaf
		scheduled  map[*partition.Partition]struct{}
	}
}

// NewISRSender returns a sender for the partitions that this broker leads.
func NewISRSender(cfg ISRSenderConfig) *ISRSender {
	s := &ISRSender{cfg: cfg, batchMax: isrBatchMax, done: make(chan struct{}), wake: make(chan struct{}, 1)}
	s.mu.scheduled = make(map[*partition.Partition]struct{})
	return s
}

// Start begins to look for followers of t's partitions that lag, and to send.
func (s *ISRSender) Start(t *Table) {
	ctx, cancel := context.WithCancel(context.Background())
	s.table, s.cancel = t, cancel
	go s.run(ctx)
}

// Stop ends it; what is on its way is given up.
func (s *ISRSender) Stop() {
	s.cancel()
	<-s.done
}

// Schedule has the sender ask a partition for a change. It does not block.
func (s *ISRSender) Schedule(p *partition.Partition) {
	s.mu.Lock()
	s.mu.scheduled[p] = struct{}{}
	s.mu.Unlock()
	s.notify()
}

func (s *ISRSender) notify() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// ScheduleAll has the sender ask all partitions: who may be in sync depends on which brokers are at work.
func (s *ISRSender) ScheduleAll() {
	for _, p := range s.table.all() {
		s.Schedule(p)
	}
}

func (s *ISRSender) run(ctx context.Context) {
	defer close(s.done)
	tick := time.NewTicker(s.cfg.LagMax / 2)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.ScheduleAll()
		case <-s.wake:
			if s.send(ctx) {
				continue
			}
			select {
			case <-ctx.Done():
			case <-time.After(isrBackoff):
			}
		}
	}
}

// take returns partitions that may want a change, as many as one request may name; the others have it called again.
func (s *ISRSender) take() []*partition.Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*partition.Partition
	for p := range s.mu.scheduled {
		if len(out) == s.batchMax {
			s.notify()
			break
		}
		delete(s.mu.scheduled, p)
		out = append(out, p)
	}
	return out
}

// send sends the changes that are wanted, and tells whether the controller agreed to all.
func (s *ISRSender) send(ctx context.Context) (agreed bool) {
	var changes []ISRProposal
	var leaders []*partition.Partition
	for _, p := range s.take() {
		if change, ok := p.ProposeISR(); ok {
			changes, leaders = append(changes, ISRProposal{keyOf(p), change}), append(leaders, p)
		}
	}
	if len(changes) == 0 {
		return true
	}
	results, requestErr := s.alterPartition(ctx, changes)
	s.logOutcome(requestErr)
	agreed = requestErr == nil
	for i, p := range leaders {
		err := results[i]
		if err != nil && requestErr == nil {
			agreed = false
			s.cfg.Logger.Warn("the controller rejected an ISR change", "partition", p.TopicPartition().String(), "epoch", changes[i].LeaderEpoch, "partitionEpoch", changes[i].PartitionEpoch, "cause", err)
		}
		if p.HandleISRResponse(&changes[i].ISRChange, err) {
			s.Schedule(p)
		}
	}
	return agreed
}

// logOutcome tells once of a controller that does not answer.
func (s *ISRSender) logOutcome(err error) {
	switch {
	case err != nil && !s.failing:
		s.cfg.Logger.Warn("no controller responds to ISR changes; retrying", "cause", err)
	case err == nil && s.failing:
		s.cfg.Logger.Info("the controller responds to ISR changes again")
	}
	s.failing = err != nil
}

// alterPartition returns the controller's answer to each change, and why there is none.
func (s *ISRSender) alterPartition(ctx context.Context, changes []ISRProposal) (results []error, requestErr error) {
	ctx, cancel := context.WithTimeout(ctx, isrTimeout)
	defer cancel()
	resp, err := s.cfg.Controller.AlterPartition(ctx, AlterPartitionRequest(s.cfg.Node, s.cfg.BrokerEpoch(), changes))
	if err == nil {
		return AlterPartitionErrors(changes, resp), nil
	}
	result := error(noResponseError{err})
	if errors.Is(err, partition.ErrNotSent) || errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrBusy) {
		result = partition.ErrNotSent
	}
	return slices.Repeat([]error{result}, len(changes)), err
}

// noResponseError is no answer at all, whatever Kafka error the cause wraps: what became of the request is not known.
type noResponseError struct{ cause error }

func (u noResponseError) Error() string { return "no response from the controller: " + u.cause.Error() }
