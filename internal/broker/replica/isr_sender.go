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

// ISRController sends AlterPartition requests to the active controller, wherever it is. It returns
// partition.ErrNotSent if there is none.
type ISRController interface {
	AlterPartition(ctx context.Context, req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error)
}

// ISRSenderConfig configures an ISRSender.
type ISRSenderConfig struct {
	Node        ids.NodeID
	BrokerEpoch func() int64
	Controller  ISRController
	LagMax      time.Duration // replica.lag.time.max.ms; followers are checked twice in that time
	Logger      *slog.Logger
}

const (
	// isrTimeout is the timeout of one AlterPartition request.
	isrTimeout = 5 * time.Second
	// isrBackoff is the delay after a request that was rejected or got no response.
	isrBackoff = 50 * time.Millisecond
	// isrBatchMax bounds the partitions of one request.
	isrBatchMax = 10_000
)

// An ISRSender sends the ISR changes of the partitions that this broker leads to the controller
// (KIP-497). It batches many changes into a request, and has one request in flight.
//
// It queues partitions, not changes: each partition computes its proposal just before the request
// is sent. A partition is queued when a follower can join its ISR, and all are queued periodically
// to find lagging followers. An accepted change takes effect when it arrives with the metadata.
//
// It runs one goroutine from Start to Stop. Java: DefaultAlterPartitionManager.
type ISRSender struct {
	cfg      ISRSenderConfig
	batchMax int // isrBatchMax
	table    *Table
	cancel   context.CancelFunc
	done     chan struct{}
	wake     chan struct{} // signaled when a partition is scheduled

	failing bool // the last request got no response; owned by run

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

// Start starts the goroutine, which checks the partitions of t.
func (s *ISRSender) Start(t *Table) {
	ctx, cancel := context.WithCancel(context.Background())
	s.table = t
	s.cancel = cancel
	go s.run(ctx)
}

// Stop stops the goroutine, and abandons a request in flight.
func (s *ISRSender) Stop() {
	s.cancel()
	<-s.done
}

// Schedule queues a partition to be checked for an ISR change. It does not block.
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

// ScheduleAll queues all partitions. Any ISR may need to change when a broker is fenced or
// unfenced.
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

// take dequeues as many partitions as fit in one request. If more remain, it signals wake.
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

// send sends one batch of changes, and reports whether the controller accepted all of them.
func (s *ISRSender) send(ctx context.Context) (agreed bool) {
	var changes []ISRProposal
	var leaders []*partition.Partition
	for _, p := range s.take() {
		if change, ok := p.ProposeISR(); ok {
			changes = append(changes, ISRProposal{Key: keyOf(p), ISRChange: change})
			leaders = append(leaders, p)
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
			s.cfg.Logger.Warn("the controller rejected an ISR change",
				"partition", p.TopicPartition().String(), "epoch", changes[i].LeaderEpoch, "partitionEpoch", changes[i].PartitionEpoch, "cause", err)
		}
		if p.HandleISRResponse(&changes[i].ISRChange, err) {
			s.Schedule(p)
		}
	}
	return agreed
}

// logOutcome logs when requests to the controller start and stop failing.
func (s *ISRSender) logOutcome(err error) {
	switch {
	case err != nil && !s.failing:
		s.cfg.Logger.Warn("no controller responds to ISR changes; retrying", "cause", err)
	case err == nil && s.failing:
		s.cfg.Logger.Info("the controller responds to ISR changes again")
	}
	s.failing = err != nil
}

// alterPartition sends the changes, and returns the result of each. requestErr is set if there was
// no response.
func (s *ISRSender) alterPartition(ctx context.Context, changes []ISRProposal) (results []error, requestErr error) {
	ctx, cancel := context.WithTimeout(ctx, isrTimeout)
	defer cancel()
	resp, err := s.cfg.Controller.AlterPartition(ctx, AlterPartitionRequest(s.cfg.Node, s.cfg.BrokerEpoch(), changes))
	if err == nil {
		return AlterPartitionErrors(changes, resp), nil
	}
	result := error(noResponseError{cause: err})
	if errors.Is(err, partition.ErrNotSent) || errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrBusy) {
		result = partition.ErrNotSent
	}
	return slices.Repeat([]error{result}, len(changes)), err
}

// noResponseError means that the outcome of a request is unknown. It deliberately does not unwrap:
// a Kafka error in its cause must not be taken for the controller's response.
type noResponseError struct{ cause error }

func (u noResponseError) Error() string { return "no response from the controller: " + u.cause.Error() }
