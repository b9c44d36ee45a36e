package controller

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quota"
	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Quorum is the log that decisions go to.
type Quorum interface {
	// Propose puts data at the end of the log as one entry, behind those of every
	// earlier call, and returns before it is durable. An error says that the entry is
	// not in the log and never will be: this node does not lead in epoch any more, or
	// cannot take more now. It must not wait for Applied or LeaderChanged to return, and
	// must not change data, which the controller keeps until it is applied.
	Propose(epoch ids.LeaderEpoch, data []byte) error
}

// Config is what a Controller is made of.
type Config struct {
	CoreConfig
	// Founding is asked, by the loop, what goes into the first entry of a new cluster.
	Founding func() (clusterID string, voters []metadata.Voter)
	// Restored has the entries with which a restored cluster begins, or is empty. All but the last must be
	// safe to replay twice, since a controller may fail before it has founded the cluster.
	Restored [][]metadata.Record
}

// Deps are what a Controller works with.
type Deps struct {
	Quorum Quorum
	Schema ConfigSchema
	Quotas *quota.Accounts
	// Voters asks the other voters of the quorum what they support; nil where there are none.
	Voters func(context.Context) ([]VoterFeatures, error)
	// IsVoter reports whether a node is a voter of the quorum; nil where none is a broker.
	IsVoter func(context.Context, ids.NodeID) (bool, error)
	// Committed, if not nil, is told of each entry of this controller once it is applied. It must not block.
	Committed func(EntryStats)
	Logger    *slog.Logger
}

// Controller decides while this node leads the quorum, and answers NOT_CONTROLLER
// while it does not. Do and AdoptTopic block until the decision is committed and applied
// on this node, or the context ends (REQUEST_TIMED_OUT; a decision that was made by
// then stands). They are safe for concurrent use.
//
// The strings of a request go into the metadata, so they must not share memory with a
// buffer that is used again. The rest of the request is not looked at after the return.
type Controller struct {
	deps       Deps
	config     Config
	requests   chan *operation
	reports    chan *operation
	heartbeats chan *operation
	wake       chan struct{} // has an element while mu.events has some
	stopping   chan struct{} // closed by Stop
	stopped    chan struct{} // closed when loop has returned
	stopOnce   sync.Once

	mu struct {
		sync.Mutex
		events []event       // what the quorum told, in order; the loop takes all at once
		ready  chan struct{} // closed while decisions can be made
	}

	loopState // loop's
}

// New returns a Controller that does not lead and knows no metadata.
func New(config Config, deps Deps) *Controller {
	c := &Controller{
		deps:       deps,
		config:     config,
		requests:   make(chan *operation),
		reports:    make(chan *operation),
		heartbeats: make(chan *operation),
		wake:       make(chan struct{}, 1),
		stopping:   make(chan struct{}),
		stopped:    make(chan struct{}),
	}
	c.moreSilent = make(chan struct{}, 1)
	c.changed = make(map[ids.NodeID]ids.Offset)
	c.mu.ready = make(chan struct{})
	c.core = NewCore(config.CoreConfig, deps.Schema, ids.NewUUID)
	c.core.beside = c.runBeside
	return c
}

// Start starts the loop. It is called once, before anything else.
func (c *Controller) Start() { go c.loop() }

// Stop ends the loop; requests that wait, and later ones, get NOT_CONTROLLER.
func (c *Controller) Stop() {
	c.stopOnce.Do(func() { close(c.stopping) })
	<-c.stopped
}

// Applied tells that this node's image is now img, the one after the entry of
// img.Offset, whose envelope data is, or after a snapshot, with data nil. Every entry
// that has an envelope is told, in order and after whoever else follows the metadata
// on this node has seen it. deleted is the topics that it has removed. It does not block.
func (c *Controller) Applied(img *metadata.Image, data []byte, deleted []*metadata.Topic) {
	c.tell(event{image: img, data: data, deleted: deleted})
}

// LeaderChanged tells that this node leads in epoch and has been told by Applied of
// everything that was committed in earlier ones, which it knows once the first entry
// of its own epoch is committed; or that it does not lead any more. It does not block.
func (c *Controller) LeaderChanged(leader bool, epoch ids.LeaderEpoch) {
	c.tell(event{leader: leader, epoch: epoch})
}

// BrokerGone tells that the connection of a broker's process is closed and that it
// cannot be reached any more: it is fenced without waiting for the end of its session.
// It does not block.
func (c *Controller) BrokerGone(node ids.NodeID, epoch int64) {
	c.tell(event{gone: &goneBroker{node, epoch}})
}

// event is what was told: a broker that is gone, else an applied image, else who leads.
type event struct {
	gone    *goneBroker
	image   *metadata.Image
	data    []byte
	deleted []*metadata.Topic
	leader  bool
	epoch   ids.LeaderEpoch
}

type goneBroker struct {
	node  ids.NodeID
	epoch int64
}

func (c *Controller) tell(e event) {
	c.mu.Lock()
	c.mu.events = append(c.mu.events, e)
	c.mu.Unlock()
	signal(c.wake)
}

// signal leaves an element in a channel of capacity 1.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// WaitReady returns once this node leads, so that requests are decided.
func (c *Controller) WaitReady(ctx context.Context) error {
	c.mu.Lock()
	ready := c.mu.ready
	c.mu.Unlock()
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-c.stopping:
		return refuseNotController()
	}
}

// operation is one request on its way through the loop.
type operation struct {
	why string // what is asked, for the log where leaders or in-sync replicas change
	// decide runs on the loop's goroutine, at most once.
	decide func(*Core) []metadata.Record
	// committed, where not nil, runs on the loop's goroutine once the entry of the
	// operation is applied.
	committed func()
	// heartbeatOf is the broker whose heartbeat it is, nil where it is none. However much is in flight a heartbeat is taken, and told as soon as
	// what has changed the broker is committed.
	heartbeatOf *ids.NodeID
	// report marks a broker's request that does not wait for a plan. It must not create or delete a
	// partition, nor change its target: see runBeside.
	report bool

	taken   atomic.Bool   // by the loop, which will decide, or by a caller who went away
	decided chan struct{} // closed when decide has returned
	done    chan error    // capacity 1
}

// Done tells how the wait for the entry of the operation has ended.
func (o *operation) Done(err error) {
	if err == nil && o.committed != nil {
		o.committed()
	}
	o.done <- err
}

// do has the loop decide, and waits for the outcome.
func (c *Controller) do(ctx context.Context, o *operation) *Refusal {
	o.decided, o.done = make(chan struct{}), make(chan error, 1)
	requests := c.requests
	if o.heartbeatOf != nil {
		requests = c.heartbeats
	} else if o.report {
		requests = c.reports
	}
	select {
	case requests <- o:
	case <-ctx.Done():
		return refuseTimedOut()
	case <-c.stopping:
		return refuseNotController()
	}
	select {
	case err := <-o.done:
		return asRefusal(err)
	case <-ctx.Done():
	}
	if !o.taken.CompareAndSwap(false, true) {
		// The loop reads the request right now, or has: it is the caller's again after that.
		select {
		case <-o.decided:
		case err := <-o.done:
			return asRefusal(err)
		}
		c.waiting.RemoveAll(func(w deferred.Waiter) bool { return w == o }) // those who ask again would pile up
	}
	return refuseTimedOut()
}

func asRefusal(err error) *Refusal {
	if err == nil {
		return nil
	}
	if r, ok := err.(*Refusal); ok {
		return r
	}
	return refuse(kerr.UnknownServerError, "%v", err)
}

func refuseTimedOut() *Refusal {
	return refuse(kerr.RequestTimedOut, "the controller did not commit the request in time; it may still take effect")
}

func refuseNotController() *Refusal {
	return refuse(kerr.NotController, "this node is not the active controller; retry the request")
}

// AdoptTopic registers a topic whose files are there already: see Core.AdoptTopic. An
// error is a *Refusal.
func (c *Controller) AdoptTopic(ctx context.Context, a *AdoptTopic) error {
	var refused *Refusal
	refusal := c.do(ctx, &operation{decide: func(core *Core) (recs []metadata.Record) {
		recs, refused = core.AdoptTopic(a)
		return recs
	}})
	if refusal == nil {
		refusal = refused
	}
	if refusal != nil {
		return refusal
	}
	return nil
}
