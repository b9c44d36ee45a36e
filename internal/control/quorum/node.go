package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// queueBytesMax bounds the proposals that wait to be written.
const queueBytesMax = 32 << 20

// Node runs a controller's Member in production. It supplies the goroutine, the clock and the
// transport, and offers an API that is safe for concurrent use, except for Start and Stop. Java:
// KafkaRaftClient and its driver.
//
// One goroutine, run, owns the Member, and makes all disk writes and all calls of the StateMachine.
// Other goroutines never touch the Member. They queue requests under mu and wake run, which takes
// everything that has accumulated, so that one sync serves many proposals and one read index round
// serves many reads. After each step, run publishes the status and a view of the committed log
// under mu. Status, Fetch and FetchSnapshot use only those, so they do not wait for a slow write.
//
// A node stops for good after any error except a full disk, which it retries; see Done and Err.
type Node struct {
	cfg          Config
	transport    Transport        // nil in a single-node cluster without a controller listener
	keepAlive    *keepAliveSender // nil if transport is nil
	member       *Member          // owned by Open, then by run
	changeResult chan<- error     // receives the outcome of the pending change; owned by run

	wake    chan struct{} // signals that mu has queued requests; holds one token
	stop    chan struct{} // closed by Stop
	stopped chan struct{} // closed when run has exited
	started bool          // owned by the caller of Start and Stop

	// mu is a leaf.
	mu struct {
		sync.Mutex
		queue      [][]byte // the proposals for epoch, oldest first
		queueBytes int
		epoch      ids.LeaderEpoch // the epoch that this node leads, or NoLeaderEpoch
		stopped    bool            // no more requests are accepted
		err        error           // why run exited; nil after Stop
		status     Status
		leaderLost time.Time     // when status last lost its leader, or zero
		election   time.Duration // see LastElection
		committed  committedView
		// statusChanged is closed when the leader or the high watermark changes. It is nil while
		// nobody waits.
		statusChanged chan struct{}
		observers     map[Identity]observerProgress // tracked only by the leader
		readers       []chan<- struct{}             // reads that wait for the next round
		// caughtUp is closed once this node has applied what was committed while its disk was full.
		// It is nil if the disk has never been full.
		caughtUp   <-chan struct{}
		describers []chan<- Description
		changes    []changeRequest // not yet passed to the member
	}
}

// Open reads this node's quorum state, and restores the state machine from the latest snapshot if
// there is one. The error wraps ErrDamaged or ErrForeign if the directory is unfit to vote.
// transport may be nil for a quorum of one voter.
func Open(cfg Config, state StateMachine, transport Transport) (*Node, error) {
	n := &Node{
		cfg:       cfg,
		transport: transport,
		wake:      make(chan struct{}, 1),
		stop:      make(chan struct{}),
		stopped:   make(chan struct{}),
	}
	if transport != nil {
		n.keepAlive = newKeepAliveSender(transport.Send)
	}
	member, err := OpenMember(cfg, leaderTracker{StateMachine: state, node: n}, n.send)
	if err != nil {
		return nil, err
	}
	if transport == nil && member.needsPeers {
		return nil, errors.Join(fmt.Errorf("%w: %s belongs to a quorum of several voters, but node %d is configured as a single-node cluster; "+
			"set controller.listener.enable=true, so that it opens its controller listener", ErrForeign, member.dir, cfg.NodeID), member.Close())
	}
	n.cfg = member.cfg
	n.member = member
	n.mu.epoch = ids.NoLeaderEpoch
	n.mu.status = member.Status()
	n.mu.committed = member.committedView()
	return n, nil
}

// leaderTracker wraps a StateMachine so that the Node learns of a leader change first.
type leaderTracker struct {
	StateMachine
	node *Node
}

// LeaderChanged implements StateMachine.
func (s leaderTracker) LeaderChanged(leading bool, epoch ids.LeaderEpoch) {
	s.node.leaderChanged(leading, epoch)
	s.StateMachine.LeaderChanged(leading, epoch)
}

func (n *Node) send(m Message) {
	if n.transport != nil {
		n.transport.Send(m)
	}
}

// received returns the channel of incoming messages, or nil, which blocks forever, if there is no
// transport.
func (n *Node) received() <-chan Message {
	if n.transport == nil {
		return nil
	}
	return n.transport.Received()
}

// Start starts the node's goroutine. The only voter of a quorum becomes the leader immediately.
func (n *Node) Start() {
	n.started = true
	go n.run()
}

// Stop stops the node and closes the log. It returns once the node's goroutine has exited.
func (n *Node) Stop() {
	select {
	case <-n.stop:
	default:
		close(n.stop)
	}
	if !n.started {
		n.started = true
		n.end(nil)
	}
	<-n.stopped
}

// Done is closed when the node has stopped or failed.
func (n *Node) Done() <-chan struct{} { return n.stopped }

// Err returns why the node has failed. It is nil while the node runs, and after Stop.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.err
}

// MayBeStale reports whether the disk is full, or was and the node has not yet applied everything
// that was committed meanwhile. Other brokers may have taken over its partitions without its
// knowledge.
func (n *Node) MayBeStale() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.caughtUp == nil {
		return false
	}
	select {
	case <-n.mu.caughtUp:
		return false
	default:
		return true
	}
}

// Status returns what this node knows of the quorum.
func (n *Node) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.status
}

// LastElection returns how long this node was without a leader before it found the latest one, or 0
// if it has never lost a leader.
func (n *Node) LastElection() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.election
}

// Propose queues data as the next entry of the given leader epoch, and returns without waiting. The
// state machine applies the entry once it is committed. Entries of one epoch are applied in the
// order of their proposals, and may be dropped if leadership ends. The caller must not modify data
// afterwards.
func (n *Node) Propose(epoch ids.LeaderEpoch, data []byte) error {
	if len(data) == 0 || len(data) > EntryBytesMax {
		return fmt.Errorf("%w: it has %d bytes, and must have between 1 and %d", ErrTooLarge, len(data), EntryBytesMax)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.mu.stopped:
		return ErrStopped
	case epoch != n.mu.epoch || epoch < 0:
		return ErrNotLeader
	case n.mu.queueBytes+len(data) > queueBytesMax:
		return ErrOverloaded
	}
	n.mu.queue = append(n.mu.queue, data)
	n.mu.queueBytes += len(data)
	n.wakeUp()
	return nil
}

// ReadIndex waits until the state machine has applied everything that was committed when it was
// called. A read of the state is then linearizable.
func (n *Node) ReadIndex(ctx context.Context) error {
	done := make(chan struct{})
	n.mu.Lock()
	switch {
	case n.mu.stopped:
		n.mu.Unlock()
		return ErrStopped
	case len(n.mu.readers) >= readersMax:
		n.mu.Unlock()
		return ErrOverloaded
	}
	n.mu.readers = append(n.mu.readers, done)
	n.wakeUp()
	n.mu.Unlock()
	select {
	case <-done:
		return nil
	case <-n.stopped:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *Node) wakeUp() {
	select {
	case n.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}
