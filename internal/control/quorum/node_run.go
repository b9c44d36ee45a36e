package quorum

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// diskFullRetry is the interval between write attempts on a full disk. By the first retry, the
	// others have elected a new leader.
	diskFullRetry = time.Second

	electionTimeout = 500 * time.Millisecond
	tickInterval    = electionTimeout / electionTicks

	receiveBatchMax = 64   // about how many messages are processed between two writes
	readersMax      = 1000 // the limit of each queue of waiting requests

	// readRetry is the number of ticks after which a read index request is repeated, since messages
	// may be lost.
	readRetry = 2 * heartbeatTicks
)

// readRound is one read index request, shared by all ReadIndex calls that were waiting when it
// began.
type readRound struct {
	number  uint64 // of the current or last round
	waiters []chan<- struct{}
	ticks   int // since the round began
}

// run is the node's goroutine.
func (n *Node) run() { n.end(n.loop()) }

// end rejects further requests, closes the member and signals Done.
func (n *Node) end(err error) {
	n.mu.Lock()
	n.mu.stopped = true
	n.mu.epoch = ids.NoLeaderEpoch
	n.mu.queue = nil
	n.mu.queueBytes = 0
	n.mu.readers = nil
	n.mu.describers = nil
	s := n.mu.status
	s.Leader = ids.NoNode
	n.setStatusLocked(s)
	n.mu.Unlock()
	err = errors.Join(err, n.member.Close())
	n.mu.Lock()
	n.mu.err = err
	n.mu.Unlock()
	close(n.stopped)
}

// errStopping ends the loop without a failure.
var errStopping = errors.New("stopping")

func (n *Node) loop() error {
	err := n.serve()
	if errors.Is(err, errStopping) {
		return nil
	}
	return err
}

func (n *Node) serve() error {
	// A response to a read of the previous process may still arrive, and carries an index that is
	// too old for a read of this one. A random first number keeps the two from matching.
	r := readRound{number: rand.Uint64()}
	if err := n.work(&r); err != nil { // replays the committed entries
		return err
	}
	if n.member.onlyVoter() {
		if err := n.member.Campaign(); err != nil {
			return err
		}
		n.wakeUp()
	}
	ticks := newTicker()
	defer ticks.timer.Stop()
	for {
		if n.transport != nil {
			ticks.sleepFor(n.member.MaxTickBatch())
		} else {
			ticks.sleepForever() // a sole voter has no timeouts
		}
		select {
		case <-n.wake:
			n.tick(ticks.take(), &r)
		case <-ticks.timer.C:
			n.tick(ticks.take(), &r)
		case msg := <-n.received():
			n.tick(ticks.take(), &r) // these ticks passed before the message arrived
			if err := n.receive(msg); err != nil {
				return err
			}
		case <-n.stop:
			return errStopping
		}
		if err := n.work(&r); err != nil {
			return err
		}
	}
}

func (n *Node) tick(ticks int, r *readRound) {
	for range ticks {
		n.member.Tick()
		n.retryRead(r)
	}
}

// receive processes msg and the messages queued behind it, so that one sync covers them all.
func (n *Node) receive(msg Message) error {
	for range receiveBatchMax {
		if err := n.receiveOne(msg); err != nil {
			return err
		}
		select {
		case msg = <-n.transport.Received():
		default:
			return nil
		}
	}
	return n.receiveOne(msg)
}

// receiveOne sends keep-alives during a learner's fetch, which may read a whole snapshot.
func (n *Node) receiveOne(msg Message) error {
	if msg.Probe != nil && msg.Probe.Next > 0 && n.member.core != nil {
		n.keepAlive.begin(n.member.keepAliveMessages())
		defer n.keepAlive.end()
	}
	return n.member.Receive(msg)
}

// work executes pending work until none is left. Proposals that arrive during one sync share the
// next.
func (n *Node) work(r *readRound) error {
	for {
		select {
		case <-n.stop:
			return errStopping
		default:
		}
		if err := n.takeProposals(); err != nil {
			return err
		}
		n.takeReaders(r)
		n.takeChanges()
		worked, err := n.workRetryingFullDisk()
		if err != nil {
			return err
		}
		n.publishStatus()
		n.completeReads(r)
		n.completeChange()
		n.completeDescribes()
		if !worked {
			return nil
		}
	}
}

func (n *Node) takeProposals() error {
	if n.member.handingOver() {
		return nil // each tick comes back here
	}
	n.mu.Lock()
	queue := n.mu.queue
	n.mu.queue = nil
	n.mu.queueBytes = 0
	n.mu.Unlock()
	for _, data := range queue {
		// A proposal is dropped if leadership has ended. LeaderChanged reports that.
		if err := n.member.Propose(data); err != nil && !errors.Is(err, ErrNotLeader) {
			return fmt.Errorf("proposing a metadata change: %w", err)
		}
	}
	return nil
}

// takeReaders starts a read round if none is in progress. A node without a transport is never
// ticked and so never retries. It therefore waits until it is the leader, since Raft would drop an
// earlier request.
func (n *Node) takeReaders(r *readRound) {
	if r.waiters != nil || n.transport == nil && n.member.leadingTerm == 0 {
		return
	}
	n.mu.Lock()
	r.waiters = n.mu.readers
	n.mu.readers = nil
	n.mu.Unlock()
	if r.waiters != nil {
		r.number++
		r.ticks = 0
		n.member.ReadIndex(r.number)
	}
}

func (n *Node) retryRead(r *readRound) {
	r.ticks++
	if r.waiters != nil && r.ticks%readRetry == 0 {
		n.member.ReadIndex(r.number)
	}
}

func (n *Node) completeReads(r *readRound) {
	for _, number := range n.member.ReadsDone() {
		if number != r.number || r.waiters == nil {
			continue // a duplicate result, from a retry
		}
		for _, done := range r.waiters {
			close(done)
		}
		r.waiters = nil
		n.wakeUp() // start a round for readers that arrived meanwhile
	}
}

func (n *Node) leaderChanged(leading bool, epoch ids.LeaderEpoch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.queue = nil
	n.mu.queueBytes = 0 // proposals of another epoch
	n.mu.observers = nil
	s := n.mu.status
	n.mu.epoch = ids.NoLeaderEpoch
	s.Leader = ids.NoNode
	s.LeaderAddress = ""
	if leading && !n.mu.stopped {
		// Observers fetch from the new leader, and may already have everything that is committed.
		s.HighWatermark = n.member.Status().HighWatermark
		n.mu.epoch = epoch
		s.Leader = n.cfg.NodeID
		s.LeaderAddress = n.cfg.Endpoint
	}
	n.setStatusLocked(s)
}

// publishStatus publishes the member's status and committed log to other goroutines.
func (n *Node) publishStatus() {
	s := n.member.Status()
	r := n.member.committedView()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.committed = r // before the watchers wake up
	n.setStatusLocked(s)
}

// workWithKeepAlives calls Work, and sends keep-alives for as long as it waits for the disk.
func (n *Node) workWithKeepAlives() (bool, error) {
	messages := n.member.KeepAlives()
	if len(messages) == 0 {
		return n.member.Work()
	}
	n.keepAlive.begin(messages)
	worked, err := n.member.Work()
	if took := n.keepAlive.end(); took > electionTimeout {
		n.cfg.Logger.Warn("slow disk write to the metadata log", "seconds", took.Seconds())
	}
	return worked, err
}

// workRetryingFullDisk calls Work. If the disk is full, it retries until there is space or the node
// is stopped.
func (n *Node) workRetryingFullDisk() (bool, error) {
	worked, err := n.workWithKeepAlives()
	if !DiskFull(err) {
		return worked, err
	}
	n.cfg.Logger.Error("the disk of the metadata log is full; metadata changes are blocked until space is freed", "error", err)
	caughtUp := make(chan struct{})
	n.mu.Lock()
	n.mu.caughtUp = caughtUp
	n.mu.Unlock()
	worked, err = n.awaitDiskSpace()
	if err == nil {
		n.cfg.Logger.Info("disk space is available again; metadata changes have resumed")
		n.mu.Lock()
		n.mu.readers = append(n.mu.readers, caughtUp)
		n.mu.Unlock()
	}
	return worked, err
}

// awaitDiskSpace retries Work periodically, and keeps track of the leader meanwhile.
func (n *Node) awaitDiskSpace() (bool, error) {
	retry := time.NewTicker(diskFullRetry)
	defer retry.Stop()
	for {
		select {
		case <-n.stop:
			return true, errStopping
		case msg := <-n.received():
			if err := n.member.ReceiveLeaderChange(msg); err != nil {
				return true, err
			}
		case <-retry.C:
			if worked, err := n.member.Work(); !DiskFull(err) {
				return worked, err
			}
			if err := n.member.StepDown(); err != nil {
				return true, err
			}
		}
		n.publishStatus()
		n.completeDescribes()
	}
}
