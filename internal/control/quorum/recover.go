package quorum

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// A recovered log continues far beyond any offset and term that the lost quorum can have reached.
// A node that has seen more than the survivor is therefore behind, not diverged: it is sent the
// recovery's snapshot in place of what it has.
const (
	recoveryIndexGap = 1_000_000_000
	recoveryTermGap  = 1_000
)

// Survivor is the metadata of a stopped controller, from which a lost quorum can be rebuilt.
type Survivor struct {
	Voters      []ids.NodeID // as far as this log knows, sorted
	LogEnd      ids.Offset   // exclusive; anything that the quorum committed beyond it is lost
	Uncommitted int          // entries that are kept although they are not known to be committed
	LastWrite   time.Time    // of the last entry; zero if only a snapshot is left

	member *Member
}

// OpenSurvivor applies every entry of a controller's log to the state machine, committed or not: any
// of them may have been acknowledged. It changes nothing that Open would not. The caller closes it.
func OpenSurvivor(cfg Config, state StateMachine) (*Survivor, error) {
	dir := filepath.Join(cfg.Dir, metadataLog.String())
	if _, err := cfg.FS.Stat(dir); err != nil {
		return nil, fmt.Errorf("this node has no metadata log to recover from: %w", err)
	}
	m, err := OpenMember(cfg, state, nil)
	if err != nil {
		return nil, err
	}
	s := &Survivor{member: m, LogEnd: ids.Offset(m.log.last() + 1), Uncommitted: int(m.log.last() - m.hard.Commit)}
	if err := s.replay(); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return s, nil
}

func (s *Survivor) replay() error {
	m := s.member
	entries, err := m.log.entries(max(m.lastSnapshot.Index+1, m.log.first()))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := m.apply(new(committedEntry(e))); err != nil {
			return err
		}
	}
	switch {
	case !m.needsPeers:
		return fmt.Errorf("node %d is the only voter of its quorum, so there is nothing to recover; start it", m.cfg.NodeID)
	case !m.members.founded():
		return fmt.Errorf("%s does not name the voters of a quorum yet; recover from another controller", m.dir)
	}
	s.Voters = m.members.allVoters()
	if len(entries) == 0 {
		return nil
	}
	batches, err := m.log.read(m.log.last(), m.log.last()+1, readBytes)
	if err != nil {
		return err
	}
	last, _, err := record.First(batches)
	if err != nil {
		return fmt.Errorf("reading the last metadata entry: %w", err)
	}
	s.LastWrite = time.UnixMilli(last.MaxTimestamp())
	return nil
}

// Recover makes this node the only voter, under a new Raft id. Like a snapshot from a leader, it
// takes effect with one write of quorum-state, so a crash leaves either the old quorum or the new
// one.
func (s *Survivor) Recover() error {
	m := s.member
	data, err := m.state.Snapshot()
	if err != nil {
		return fmt.Errorf("taking a metadata snapshot: %w", err)
	}
	at := Position{Index: m.applied.Index + recoveryIndexGap, Term: m.hard.Term + recoveryTermGap}
	id := admittedID(at.Index)
	members := Membership{
		ClusterID: m.members.ClusterID,
		Peers:     map[uint64]Peer{id: {Identity: m.cfg.self(), Endpoint: m.cfg.Endpoint}},
		Conf:      &raftpb.ConfState{Voters: []uint64{id}},
	}
	snap := snapshot{Position: at, members: members, data: data}
	content, err := snap.encode()
	if err != nil {
		return err
	}
	if err := writeReceived(m.cfg.FS, m.dir, at, content); err != nil {
		return err
	}
	if err := m.persistCommit(at); err != nil {
		return err
	}
	return m.install(snap)
}

// Close closes the log.
func (s *Survivor) Close() error { return s.member.Close() }
