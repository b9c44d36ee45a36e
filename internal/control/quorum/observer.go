package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// observerFetchWait is how long the leader holds an observer's fetch if there is nothing new.
	observerFetchWait = 250 * time.Millisecond
	// observerTimeoutMin is an observer's initial request timeout, by which time the voters have
	// elected any new leader. A slow link may need longer, so each timeout doubles it, up to
	// observerTimeoutMax. It is reset only once the leader responds quickly and the observer has
	// caught up, because a quick small response, such as a redirect, says nothing about the next
	// chunk of a snapshot.
	observerTimeoutMin = 1500 * time.Millisecond
	observerTimeoutMax = 10 * time.Second
	// observerBackoff is the pause after a request that brought nothing: a tenth of the election
	// timeout.
	observerBackoff = 50 * time.Millisecond
)

// ObserverConfig configures an Observer.
type ObserverConfig struct {
	Self        Identity
	Controllers []ids.NodeID // the nodes to fetch from; at least one
	// Fetch and FetchEnd send a request to a controller. Fetch reads the log, and is called by one
	// goroutine at a time. FetchEnd serves ReadIndex. Any goroutine may call it, and it must not
	// queue behind Fetch.
	Fetch, FetchEnd func(ctx context.Context, to ids.NodeID, req kmsg.Request) (kmsg.Response, error)
	// LeaderFound is called with the leader and its HOST:PORT, as reported by a controller, before
	// Status shows that leader. If the leader itself responded, responder is the id under which it
	// was contacted; otherwise it is NoNode.
	LeaderFound func(leader ids.NodeID, address string, responder ids.NodeID)
	// AddressesChanged is called with the voters' addresses whenever the log changes them. It may be nil.
	AddressesChanged func(Addresses)
	Logger           *slog.Logger
}

// Observer follows the committed metadata log on a broker-only node, and applies it to a
// StateMachine. It is not a member of the quorum: it pulls from the leader with Kafka's Fetch and
// FetchSnapshot requests, and never votes. Java: KafkaRaftClient in the observer role.
//
// It sees only committed entries, so it never truncates. It stores nothing on disk, and at each
// start it loads the leader's latest snapshot and the entries after it.
//
// The run goroutine does the fetching and makes all calls of the StateMachine; an observerState
// decides what to request. While anyone waits in ReadIndex, a second goroutine fetches the leader's
// high watermark, so that reads do not queue behind a long poll. The methods are safe for
// concurrent use, except for Start and Stop.
type Observer struct {
	cfg        ObserverConfig
	state      StateMachine
	follow     *observerState // owned by run
	members    Membership     // owned by run
	lastLogged string         // the last failure that was logged; owned by run
	timeout    time.Duration  // the current request timeout; owned by run

	ctx        context.Context // canceled by Stop
	cancel     context.CancelFunc
	stopped    chan struct{} // closed when run has exited
	started    bool          // owned by the caller of Start and Stop
	endFetches sync.WaitGroup

	// mu is a leaf.
	mu struct {
		sync.Mutex
		status         Status
		target         ids.NodeID    // the node that requests go to
		cancelEndFetch func()        // cancels the end fetch in flight to target
		next           *endFetch     // not sent yet; nil if nobody waits for one
		fetchingEnd    bool          // runEndFetches is running
		stopped        bool          // no more end fetches are started
		statusChanged  chan struct{} // closed when the status changes
		err            error         // why run exited; nil after Stop
	}
}

// NewObserver returns an observer that has not started yet.
func NewObserver(cfg ObserverConfig, state StateMachine) *Observer {
	o := &Observer{cfg: cfg, state: state, members: firstMembership(nil), stopped: make(chan struct{})}
	o.ctx, o.cancel = context.WithCancel(context.Background())
	o.mu.statusChanged = make(chan struct{})
	o.mu.status.Leader = ids.NoNode
	o.mu.status.Epoch = ids.NoLeaderEpoch
	o.mu.target = cfg.Controllers[0]
	o.mu.cancelEndFetch = func() {}
	return o
}

// Start starts following the log.
func (o *Observer) Start() {
	o.started = true
	o.follow = newObserverState(o.cfg.Self, o.cfg.Controllers)
	o.timeout = observerTimeoutMin
	go o.run()
}

// Stop stops the observer, and waits for its goroutines to exit.
func (o *Observer) Stop() {
	o.cancel()
	o.mu.Lock()
	o.mu.stopped = true
	o.mu.Unlock()
	if !o.started {
		o.started = true
		close(o.stopped)
	}
	<-o.stopped
	o.endFetches.Wait()
}

// Done is closed when the observer has stopped or failed.
func (o *Observer) Done() <-chan struct{} { return o.stopped }

// Err returns why the observer has failed. It is nil while the observer runs, and after Stop.
func (o *Observer) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.err
}

// Status returns what this node knows of the quorum.
func (o *Observer) Status() Status {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.status
}

// Describe returns only the status. An observer does not know the members' progress.
func (o *Observer) Describe(context.Context) (Description, error) {
	return Description{Status: o.Status()}, nil
}

// run is the observer's goroutine.
func (o *Observer) run() {
	var err error
	for err == nil && o.ctx.Err() == nil {
		err = o.step()
	}
	o.mu.Lock()
	o.mu.status.Leader = ids.NoNode
	o.mu.err = err
	o.mu.Unlock()
	o.cancel()
	close(o.stopped)
}

// step sends one request and applies the response.
func (o *Observer) step() error {
	p := o.follow
	target := p.target()
	began := time.Now()
	ctx, cancel := context.WithTimeout(o.ctx, o.timeout)
	resp, err := o.cfg.Fetch(ctx, target, p.nextRequest())
	cancel()
	if errors.Is(err, context.DeadlineExceeded) {
		o.timeout = min(2*o.timeout, observerTimeoutMax)
	}
	var n fetchResult
	if err == nil {
		n, err = p.handleResponse(resp)
	} else {
		err = fmt.Errorf("%w: %w", errUnusableResponse, err)
	}
	switch {
	case o.ctx.Err() != nil:
		return nil
	case errors.Is(err, errUnusableResponse):
		o.logFailure(target, err)
		p.tryNext()
		n.idle = true
	case err != nil:
		return err
	default:
		o.lastLogged = ""
		if time.Since(began) < observerTimeoutMin && !n.idle && !p.behind() {
			o.timeout = observerTimeoutMin
		}
	}
	if err := o.apply(n); err != nil {
		return err
	}
	if p.leader != ids.NoNode && err == nil {
		o.cfg.LeaderFound(p.leader, n.leaderAddress, n.responder)
	}
	o.publish()
	if n.idle {
		select {
		case <-time.After(observerBackoff):
		case <-o.ctx.Done():
		}
	}
	return nil
}

// logFailure logs a failed fetch, unless it repeats the last one. It skips timeouts, because an
// unreachable node is already logged elsewhere.
func (o *Observer) logFailure(target ids.NodeID, err error) {
	if problem := err.Error(); problem != o.lastLogged && !errors.Is(err, context.DeadlineExceeded) {
		o.cfg.Logger.Debug("metadata fetch failed; trying another controller", "node", target, "error", err)
		o.lastLogged = problem
	}
}

// apply passes a fetched snapshot or entries to the state machine.
func (o *Observer) apply(n fetchResult) error {
	if s := n.snapshot; s != nil {
		if err := o.state.Restore(ids.Offset(s.Index), ids.LeaderEpoch(s.Term), s.data); err != nil {
			return fmt.Errorf("restoring the metadata snapshot at %d: %w", s.Index, err)
		}
		o.members = s.members
		o.followVoters()
	}
	for _, e := range n.entries {
		switch c := committedEntry(e); c.Kind {
		case kindNoOp:
		case kindFounding, kindAdmission, kindConfiguration:
			if err := o.members.apply(&c); err != nil {
				return fmt.Errorf("following the members of the metadata quorum: %w", err)
			}
			o.followVoters()
		case kindData:
			if err := o.state.Apply(ids.Offset(c.Index), ids.LeaderEpoch(c.Term), c.Data); err != nil {
				return fmt.Errorf("applying metadata entry %d: %w", c.Index, err)
			}
		default:
			return fmt.Errorf("metadata entry %d has kind %d, which this release does not support", c.Index, c.Kind)
		}
	}
	return nil
}

// followVoters adds the committed voters to the controllers to fetch from, so that the observer
// still finds the quorum after all the configured ones have left it.
func (o *Observer) followVoters() {
	voters := o.members.addresses()
	if o.cfg.AddressesChanged != nil {
		o.cfg.AddressesChanged(Addresses{Voters: voters})
	}
	controllers := slices.Clone(o.cfg.Controllers)
	for _, node := range slices.Sorted(maps.Keys(voters)) {
		if node != o.cfg.Self.Node && !slices.Contains(controllers, node) {
			controllers = append(controllers, node)
		}
	}
	o.follow.controllers = controllers
	o.follow.current = o.follow.current % len(controllers)
}

// publish updates the status and the target for other goroutines.
func (o *Observer) publish() {
	p := o.follow
	o.mu.Lock()
	defer o.mu.Unlock()
	s := Status{Leader: p.leader, Epoch: p.epoch, HighWatermark: p.highWatermark, LogEnd: ids.Offset(p.fetched.Index + 1)}
	if to := p.target(); to != o.mu.target {
		o.mu.target = to
		o.mu.cancelEndFetch()
	}
	if s != o.mu.status {
		o.mu.status = s
		close(o.mu.statusChanged)
		o.mu.statusChanged = make(chan struct{})
	}
}

// ReadIndex waits until the state machine has applied everything that was committed when it was
// called.
func (o *Observer) ReadIndex(ctx context.Context) error {
	for {
		if o.ctx.Err() != nil {
			return ErrStopped
		}
		q := o.nextEndFetch()
		select {
		case <-q.done:
		case <-o.stopped:
			return ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
		if q.err == nil {
			return o.awaitApplied(ctx, q.end)
		}
		select {
		case <-time.After(observerBackoff):
		case <-o.stopped:
			return ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// endFetch is a read index request for the leader's high watermark. All readers that arrive before
// it is sent share its result.
type endFetch struct {
	done chan struct{} // closed once end or err is set
	end  ids.Offset
	err  error
}

// nextEndFetch returns the request that will be sent next. A new reader cannot use the one in
// flight, whose result may predate the reader's call.
func (o *Observer) nextEndFetch() *endFetch {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.next == nil {
		o.mu.next = &endFetch{done: make(chan struct{})}
		if !o.mu.fetchingEnd && !o.mu.stopped {
			o.mu.fetchingEnd = true
			o.endFetches.Go(o.runEndFetches)
		}
	}
	return o.mu.next
}

// runEndFetches sends end fetches, one at a time, for as long as readers are waiting.
func (o *Observer) runEndFetches() {
	for {
		o.mu.Lock()
		q := o.mu.next
		o.mu.next = nil
		o.mu.fetchingEnd = q != nil
		o.mu.Unlock()
		if q == nil {
			return
		}
		q.end, q.err = o.fetchEnd()
		close(q.done)
	}
}

// fetchEnd requests the leader's high watermark. It gives up early only if the target changes. In a
// slow quorum, a retry would just queue behind the read index round that this request has started.
func (o *Observer) fetchEnd() (ids.Offset, error) {
	ctx, cancel := context.WithTimeout(o.ctx, fetchWaitMax)
	defer cancel()
	o.mu.Lock()
	to := o.mu.target
	at := o.mu.status.LogEnd
	o.mu.cancelEndFetch = cancel
	o.mu.Unlock()
	resp, err := o.cfg.FetchEnd(ctx, to, fetchRequest(o.cfg.Self, Position{Index: uint64(max(at, 1) - 1)}, int32(fetchWaitMax.Milliseconds()), 0))
	if err != nil {
		return 0, err
	}
	r, ok := resp.(*kmsg.FetchResponse)
	if !ok {
		return 0, errUnusableResponse
	}
	a, err := metadataPartition(r)
	if err == nil {
		err = kerr.ErrorForCode(a.ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	return ids.Offset(a.HighWatermark), nil
}

// awaitApplied waits until everything below end has been applied.
func (o *Observer) awaitApplied(ctx context.Context, end ids.Offset) error {
	for {
		o.mu.Lock()
		reached := o.mu.status.LogEnd >= end
		changed := o.mu.statusChanged
		o.mu.Unlock()
		if reached {
			return nil
		}
		select {
		case <-changed:
		case <-o.stopped:
			return ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
