package broker

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// phase is how far a node is between Start and Stop.
type phase int32

const (
	phaseOpening phase = iota // the logs are not all open
	phaseJoining
	phaseServing // Start has set every field of the node
	phaseStopping
)

const statusReady = "ready"

// readiness is the body of /readyz.
type readiness struct {
	Status     string `json:"status"`
	Message    string `json:"message"`
	LogsOpened int64  `json:"logs_opened"`
	LogsTotal  int64  `json:"logs_total"`
}

// markOpened is the step of Start after the logs are open.
func (b *Broker) markOpened(context.Context) error {
	b.monitor.phase.Store(int32(phaseJoining))
	return nil
}

// markServing is the last step of Start, and so makes the first of Stop.
func (b *Broker) markServing(context.Context) error {
	b.monitor.phase.Store(int32(phaseServing))
	b.onStop(func(context.Context) error {
		b.monitor.phase.Store(int32(phaseStopping))
		return nil
	})
	return nil
}

// readiness may be called on any goroutine and waits for nothing. If inSync is set, a broker is not
// ready while one of its replicas has to catch up.
func (b *Broker) readiness(inSync bool) readiness {
	now := phase(b.monitor.phase.Load())
	r := readiness{LogsOpened: b.monitor.progress.Done.Load(), LogsTotal: b.monitor.progress.Found.Load()}
	switch {
	case now == phaseStopping:
		r.Status, r.Message = "stopping", "the node is shutting down"
	case b.stalled.Load():
		r.Status, r.Message = "disk_stalled", errStalled.Error()
	case now == phaseOpening:
		r.Status, r.Message = "recovering", fmt.Sprintf("opened %d of %d logs", r.LogsOpened, r.LogsTotal)
	case now == phaseJoining && b.quorum.Status().Leader == ids.NoNode:
		r.Status, r.Message = "joining", "waiting for the controller quorum: a majority of its voters must be running and reachable"
	case now == phaseJoining:
		r.Status, r.Message = "joining", fmt.Sprintf("waiting for controller %d to admit this node; its log says why it does not", b.quorum.Status().Leader)
	default:
		r.Status, r.Message = b.servingStatus(inSync)
	}
	return r
}

// servingStatus leaves a broker ready when the quorum is lost. That would otherwise take all brokers
// out of service at once, although they can still serve reads.
func (b *Broker) servingStatus(inSync bool) (status, message string) {
	switch isBroker := b.cfg.Roles.Broker; {
	case !isBroker && b.quorum.Status().Leader == ids.NoNode:
		return "no_quorum", "the controller quorum has no leader"
	case isBroker && !b.metadata.atWork():
		return "fenced", "the controller has fenced this broker"
	case isBroker && inSync:
		if n := catchingUp(b.metadata.hosted.Load()); n > 0 {
			return "catching_up", fmt.Sprintf("replicas that are not in sync: %d; moldau partition ls --under-replicated --internal lists them", n)
		}
	}
	return statusReady, "the node is serving"
}

// catchingUp counts the replicas of a broker that follow a leader and are not in sync, except those
// that a move is adding.
func catchingUp(hosted *metadata.Hosted) (n int) {
	for t, numbers := range hosted.Topics() {
		for _, i := range numbers {
			p := t.Partitions[i]
			if p.Leader != ids.NoNode && !slices.Contains(p.ISR, hosted.Node) && !p.Filling(hosted.Node) {
				n++
			}
		}
	}
	return n
}
