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
	// observeWait is how long a leader that has nothing new lets an observer wait.
	observeWait = 250 * time.Millisecond
	// observeMax is how long an observer waits for an answer: by then the others know whether the leader is another. On a slow link
	// an answer may take longer than that: each time that none has come it waits twice as long, up to observePatience, until the leader
	// answers soon and nothing is missing. That short answers come soon, such as who leads, says nothing of the next part of a snapshot.
	observeMax      = 1500 * time.Millisecond
	observePatience = 10 * time.Second
	// observePause is between two questions where the first brought nothing: about a tenth of an election.
	observePause = 50 * time.Millisecond
)

// ObserverConfig is what an Observer is told.
type ObserverConfig struct {
	Self        Identity
	Controllers []ids.NodeID // who may be asked; at least one
	// Ask asks a controller. It is called by one goroutine at a time; AskNow by any, and is not held up by Ask.
	Ask, AskNow func(ctx context.Context, to ids.NodeID, req kmsg.Request) (kmsg.Response, error)
	// LeaderFound is told who leads and where, HOST:PORT, as far as a controller says so; or the leader has itself answered, asked by
	// the last id, else NoNode. It comes before anybody sees that leader in Status.
	LeaderFound func(leader ids.NodeID, at string, answered ids.NodeID)
	// AddressesChanged is called with the voters' addresses whenever the log changes them. It may be nil.
	AddressesChanged func(Addresses)
	Logger           *slog.Logger
}

// Observer follows the committed log of a quorum that this node is not of (Kafka: an observer of the KafkaRaftClient). It keeps
// nothing on disk: it begins with the newest snapshot and what follows it, each time that it starts.
type Observer struct {
	cfg      ObserverConfig
	state    StateMachine
	pursuit  *pursuit      // of run
	members  Membership    // of run
	told     string        // of run: the problem that was logged last
	patience time.Duration // of run: how long an answer may take

	ctx     context.Context // ends with Stop
	cancel  context.CancelFunc
	stopped chan struct{} // closed when run is over
	started bool          // of the goroutine that calls Start and Stop
	asks    sync.WaitGroup

	// mu is a leaf.
	mu struct {
		sync.Mutex
		status Status
		target ids.NodeID    // who is asked
		giveUp func()        // ends the question that is on its way to target
		next   *endQuestion  // not asked yet; nil where nobody waits for one
		asking bool          // answerQuestions runs, which asks wait for
		over   bool          // nobody is asked any more
		moved  chan struct{} // closed when the status changes
		err    error         // why run is over, nil after Stop
	}
}

// NewObserver returns an observer that has not asked anybody yet.
func NewObserver(cfg ObserverConfig, state StateMachine) *Observer {
	o := &Observer{cfg: cfg, state: state, members: firstMembership(nil), stopped: make(chan struct{})}
	o.ctx, o.cancel = context.WithCancel(context.Background())
	o.mu.moved, o.mu.status.Leader, o.mu.status.Epoch = make(chan struct{}), ids.NoNode, ids.NoLeaderEpoch
	o.mu.target, o.mu.giveUp = cfg.Controllers[0], func() {}
	return o
}

// Start begins to follow.
func (o *Observer) Start() {
	o.started = true
	o.pursuit = newPursuit(o.cfg.Self, o.cfg.Controllers)
	o.patience = observeMax
	go o.run()
}

// Stop ends following. It returns when nothing of the observer runs any more.
func (o *Observer) Stop() {
	o.cancel()
	o.mu.Lock()
	o.mu.over = true
	o.mu.Unlock()
	if !o.started {
		o.started = true
		close(o.stopped)
	}
	<-o.stopped
	o.asks.Wait()
}

// Done is closed when the observer has stopped or failed.
func (o *Observer) Done() <-chan struct{} { return o.stopped }

// Err returns why the observer has failed; nil while it runs and after Stop.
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

// Describe returns what this node knows of the quorum: who its members are, only the leader can say.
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
	o.mu.status.Leader, o.mu.err = ids.NoNode, err
	o.mu.Unlock()
	o.cancel()
	close(o.stopped)
}

// step asks once and takes in what was answered.
func (o *Observer) step() error {
	p := o.pursuit
	asked := p.target()
	began := time.Now()
	ctx, cancel := context.WithTimeout(o.ctx, o.patience)
	resp, err := o.cfg.Ask(ctx, asked, p.next())
	cancel()
	if errors.Is(err, context.DeadlineExceeded) {
		o.patience = min(2*o.patience, observePatience)
	}
	var n news
	if err == nil {
		n, err = p.hear(resp)
	} else {
		err = fmt.Errorf("%w: %w", errAnswer, err)
	}
	switch {
	case o.ctx.Err() != nil:
		return nil
	case errors.Is(err, errAnswer):
		o.tell(asked, err)
		p.lost()
		n.idle = true
	case err != nil:
		return err
	default:
		if o.told = ""; time.Since(began) < observeMax && !n.idle && !p.missing() {
			o.patience = observeMax
		}
	}
	if err := o.takeIn(n); err != nil {
		return err
	}
	if p.leader != ids.NoNode && err == nil {
		o.cfg.LeaderFound(p.leader, n.leaderAt, n.answered)
	}
	o.publish()
	if n.idle {
		select {
		case <-time.After(observePause):
		case <-o.ctx.Done():
		}
	}
	return nil
}

// tell logs what is new of a problem. That a node is not reached at all is in the log already.
func (o *Observer) tell(asked ids.NodeID, err error) {
	if problem := err.Error(); problem != o.told && !errors.Is(err, context.DeadlineExceeded) {
		o.cfg.Logger.Debug("metadata fetch failed; trying another controller", "node", asked, "error", err)
		o.told = problem
	}
}

// takeIn gives the state machine what has come.
func (o *Observer) takeIn(n news) error {
	if s := n.snapshot; s != nil {
		if err := o.state.Restore(ids.Offset(s.Index), ids.LeaderEpoch(s.Term), s.data); err != nil {
			return fmt.Errorf("restoring the metadata snapshot at %d: %w", s.Index, err)
		}
		o.members = s.members
		o.followVoters()
	}
	for _, e := range n.entries {
		switch c := committedEntry(e); c.Kind {
		case kindOpening:
		case kindFounding, kindAdmission, kindConfiguration:
			if err := o.members.apply(&c); err != nil {
				return fmt.Errorf("following the members of the metadata quorum: %w", err)
			}
			o.followVoters()
		case kindDecision:
			if err := o.state.Apply(ids.Offset(c.Index), ids.LeaderEpoch(c.Term), c.Data); err != nil {
				return fmt.Errorf("applying metadata entry %d: %w", c.Index, err)
			}
		default:
			return fmt.Errorf("metadata entry %d has kind %d, which this release does not support", c.Index, c.Kind)
		}
	}
	return nil
}

// followVoters adds the committed voters to the controllers that may be asked, so that the observer
// still finds the quorum when all of the configured ones have left it.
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
	o.pursuit.controllers, o.pursuit.at = controllers, o.pursuit.at%len(controllers)
}

// publish shows what is taken in.
func (o *Observer) publish() {
	p := o.pursuit
	o.mu.Lock()
	defer o.mu.Unlock()
	s := Status{Leader: p.leader, Epoch: p.epoch, HighWatermark: p.end, LogEnd: ids.Offset(p.taken.Index + 1)}
	if to := p.target(); to != o.mu.target {
		o.mu.target = to
		o.mu.giveUp()
	}
	if s != o.mu.status {
		o.mu.status = s
		close(o.mu.moved)
		o.mu.moved = make(chan struct{})
	}
}

// ReadIndex returns once the state machine has everything that had been decided anywhere when it was called.
func (o *Observer) ReadIndex(ctx context.Context) error {
	for {
		if o.ctx.Err() != nil {
			return ErrStopped
		}
		q := o.question()
		select {
		case <-q.answered:
		case <-o.stopped:
			return ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
		if q.err == nil {
			return o.await(ctx, q.end)
		}
		select {
		case <-time.After(observePause):
		case <-o.stopped:
			return ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// endQuestion is a question for the end of what is decided, whose answer those share who came before it was asked.
type endQuestion struct {
	answered chan struct{} // closed once end or err is set
	end      ids.Offset
	err      error
}

// question returns the question that will be asked next: what the one on its way is told may be older than who comes now.
func (o *Observer) question() *endQuestion {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.next == nil {
		o.mu.next = &endQuestion{answered: make(chan struct{})}
		if !o.mu.asking && !o.mu.over {
			o.mu.asking = true
			o.asks.Go(o.answerQuestions)
		}
	}
	return o.mu.next
}

// answerQuestions asks one after the other for as long as somebody waits.
func (o *Observer) answerQuestions() {
	for {
		o.mu.Lock()
		q := o.mu.next
		o.mu.next, o.mu.asking = nil, q != nil
		o.mu.Unlock()
		if q == nil {
			return
		}
		q.end, q.err = o.askEnd()
		close(q.answered)
	}
}

// askEnd asks how far the log is decided, for as long as the same node is to be asked: where the quorum is slow, the leader would have another question
// wait for the round that it has begun for this one.
func (o *Observer) askEnd() (ids.Offset, error) {
	ctx, cancel := context.WithTimeout(o.ctx, fetchWaitMax)
	defer cancel()
	o.mu.Lock()
	to, at := o.mu.target, o.mu.status.LogEnd
	o.mu.giveUp = cancel
	o.mu.Unlock()
	resp, err := o.cfg.AskNow(ctx, to, fetchRequest(o.cfg.Self, Position{Index: uint64(max(at, 1) - 1)}, int32(fetchWaitMax.Milliseconds()), 0))
	if err != nil {
		return 0, err
	}
	r, ok := resp.(*kmsg.FetchResponse)
	if !ok {
		return 0, errAnswer
	}
	a, err := fetched(r)
	if err == nil {
		err = kerr.ErrorForCode(a.ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	return ids.Offset(a.HighWatermark), nil
}

// await returns once everything below an offset is taken in.
func (o *Observer) await(ctx context.Context, end ids.Offset) error {
	for {
		o.mu.Lock()
		there, moved := o.mu.status.LogEnd >= end, o.mu.moved
		o.mu.Unlock()
		if there {
			return nil
		}
		select {
		case <-moved:
		case <-o.stopped:
			return ErrStopped
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
