package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// queueBytesMax bounds the proposals that wait to be written.
const queueBytesMax = 32 << 20

// Node is this node's member of the metadata quorum.
type Node struct {
	cfg       Config
	transport Transport    // nil on a node that has no connections to others
	presence  *presence    // likewise
	member    *Member      // of the goroutine of run, and before Start of Open
	changed   chan<- error // of run: gets the outcome of the member's pending change of voters

	wake    chan struct{} // one token: mu.queue or mu.readers has something
	stop    chan struct{} // closed by Stop
	stopped chan struct{} // closed when run is over
	started bool          // of the goroutine that calls Start and Stop

	// mu is a leaf.
	mu struct {
		sync.Mutex
		queue      [][]byte // proposals of epoch, oldest first
		queueBytes int
		epoch      ids.LeaderEpoch // that this node leads in, NoLeaderEpoch while it does not
		over       bool            // nothing is taken any more
		err        error           // why run is over, nil after Stop
		status     Status
		leaderLost time.Time     // when status last lost its leader; zero before it had one
		election   time.Duration // see LastElection
		readable   readable
		moved      chan struct{}         // closed when leader or high watermark of status change; nil while nobody watches
		observers  map[Identity]observed // of a leader
		readers    []chan<- struct{}     // whose read has not been asked for
		heard      <-chan struct{}       // closed once this node knows what was decided while its disk was full; nil where it never was
		curious    []chan<- Description
		changes    []changeRequest // that the member has not been given yet
	}
}

// Open reads what this node knows of the quorum and gives the newest snapshot, if there is one, to the
// state machine. The error wraps ErrDamaged or ErrForeign where the directory is unfit to vote. A quorum
// of one voter needs no transport.
func Open(cfg Config, state StateMachine, transport Transport) (*Node, error) {
	n := &Node{
		cfg: cfg, transport: transport,
		wake: make(chan struct{}, 1), stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	if transport != nil {
		n.presence = newPresence(transport.Send)
	}
	member, err := OpenMember(cfg, leaderNoted{state, n}, n.send)
	if err != nil {
		return nil, err
	}
	if transport == nil && member.needsPeers {
		return nil, errors.Join(fmt.Errorf("%w: %s belongs to a quorum of several voters, but node %d is configured as a single-node cluster; "+
			"set controller.listener.enable=true, so that it opens its controller listener", ErrForeign, member.dir, cfg.NodeID), member.Close())
	}
	n.cfg, n.member = member.cfg, member
	n.mu.epoch, n.mu.status, n.mu.readable = ids.NoLeaderEpoch, member.Status(), member.readable()
	return n, nil
}

// Misplaced returns the directory of a metadata log in one of others where dir has none, and "" otherwise: a log that is begun in dir then is another cluster's.
func Misplaced(fsys vfs.FS, dir string, others []string) (string, error) {
	name := metadataLog.String()
	if _, err := fsys.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for _, other := range others {
		if _, err := fsys.Stat(filepath.Join(other, name)); err == nil { // a disk that fails is not known to have one
			return filepath.Join(other, name), nil
		}
	}
	return "", nil
}

// Check tells whether Open would find the directory fit to vote, with the same errors. A node that
// never voted is fit. It changes what Open would, a torn tail of the metadata log, and makes nothing.
func Check(cfg Config) error {
	if cfg.DirectoryID.IsZero() && !cfg.foundsAlone() {
		return nil // a directory without an id is a new one
	}
	dir := filepath.Join(cfg.Dir, metadataLog.String())
	if _, err := cfg.FS.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return (&Member{cfg: cfg, dir: dir}).checkNew()
	}
	m, err := OpenMember(cfg, nobody{}, nil)
	if err != nil {
		return err
	}
	return m.Close()
}

// nobody is the state machine of a Check.
type nobody struct{ StateMachine }

func (nobody) Restore(ids.Offset, ids.LeaderEpoch, []byte) error { return nil }

// leaderNoted has the node know who leads before the state machine does.
type leaderNoted struct {
	StateMachine
	node *Node
}

// LeaderChanged implements StateMachine.
func (s leaderNoted) LeaderChanged(leading bool, epoch ids.LeaderEpoch) {
	s.node.leaderChanged(leading, epoch)
	s.StateMachine.LeaderChanged(leading, epoch)
}

func (n *Node) send(m Message) {
	if n.transport != nil {
		n.transport.Send(m)
	}
}

// received returns the messages of other nodes; without a transport, a channel that blocks for ever.
func (n *Node) received() <-chan Message {
	if n.transport == nil {
		return nil
	}
	return n.transport.Received()
}

// Start begins to take part. The only voter leads at once.
func (n *Node) Start() {
	n.started = true
	go n.run()
}

// Stop ends taking part and closes the log. It returns when nothing of the node runs any more.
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

// Err returns why the node has failed; nil while it runs and after Stop.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.err
}

// Deaf tells that the disk is full, or was and the node has not heard yet of everything that was decided meanwhile: others may lead what it
// leads.
func (n *Node) Deaf() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.heard == nil {
		return false
	}
	select {
	case <-n.mu.heard:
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

// LastElection returns for how long this node knew no leader before it found the latest one; 0 if it
// has never lost one.
func (n *Node) LastElection() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.election
}

// Propose offers data as the next entry, on behalf of the leader of epoch. It does not wait: the
// entry is applied by the state machine once it is committed, entries of one epoch in the order
// of their proposals, or not at all if leadership ends. Nobody may change data from now on.
func (n *Node) Propose(epoch ids.LeaderEpoch, data []byte) error {
	if len(data) == 0 || len(data) > EntryBytesMax {
		return fmt.Errorf("%w: it has %d bytes, and must have between 1 and %d", ErrTooLarge, len(data), EntryBytesMax)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.mu.over:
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

// ReadIndex returns once the state machine has everything that had been decided anywhere when it
// was called: a read of the state is linearizable from then on.
func (n *Node) ReadIndex(ctx context.Context) error {
	done := make(chan struct{})
	n.mu.Lock()
	switch {
	case n.mu.over:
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
	default: // there is a token already
	}
}
