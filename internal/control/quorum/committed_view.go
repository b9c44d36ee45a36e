package quorum

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Tail is the committed part of the log from a requested index on.
type Tail struct {
	Batches  []byte // whole batches from that index on; empty if there is nothing new
	Snapshot []byte // the latest snapshot, if the log starts after that index
	Commit   uint64 // the commit index
}

// committedView is the committed part of the log at one moment. Other goroutines may read through
// it, because committed entries never change. A newer snapshot may delete a prefix of them.
type committedView struct {
	fs           vfs.FS
	dir          string
	log          *entryLog
	commit       uint64
	lastSnapshot Position
}

func (m *Member) committedView() committedView {
	return committedView{fs: m.cfg.FS, dir: m.dir, log: m.log, commit: m.hard.Commit, lastSnapshot: m.lastSnapshot}
}

// inSnapshotOnly reports whether an entry has been deleted from the log and is covered by the
// snapshot.
func (r committedView) inSnapshotOnly(index uint64) bool {
	return index <= r.lastSnapshot.Index && index < r.log.first()
}

// batches returns about bytesMax of committed entries, starting at from. It never returns
// uncommitted entries, which may still be truncated.
func (r committedView) batches(from uint64, bytesMax int32) ([]byte, error) {
	b, err := r.log.read(from, r.commit+1, bytesMax)
	if err != nil {
		return nil, fmt.Errorf("reading committed metadata from entry %d on: %w", from, err)
	}
	return b, nil
}

// read returns the committed log starting at from.
func (r committedView) read(from uint64) (*Tail, error) {
	t := &Tail{Commit: r.commit}
	var err error
	switch {
	case r.inSnapshotOnly(from):
		t.Snapshot, err = readSnapshot(r.fs, r.dir, r.lastSnapshot)
	case from <= r.commit:
		t.Batches, err = r.batches(from, readBytes)
	}
	return t, err
}

// watch returns the current status, and a channel that is closed when the leader or the high
// watermark changes.
func (n *Node) watch() (Status, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.statusChanged == nil {
		n.mu.statusChanged = make(chan struct{})
	}
	return n.mu.status, n.mu.statusChanged
}

// setStatusLocked publishes a status and wakes the watchers.
func (n *Node) setStatusLocked(s Status) {
	switch had, has := n.mu.status.Leader != ids.NoNode, s.Leader != ids.NoNode; {
	case had && !has:
		n.mu.leaderLost = time.Now()
	case !had && has && !n.mu.leaderLost.IsZero():
		n.mu.election = time.Since(n.mu.leaderLost)
	}
	moved := s.Leader != n.mu.status.Leader || s.HighWatermark != n.mu.status.HighWatermark
	n.mu.status = s
	if moved && n.mu.statusChanged != nil {
		close(n.mu.statusChanged)
		n.mu.statusChanged = nil
	}
}

func (n *Node) committedView() committedView {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.committed
}
