package queue

import (
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// The session epochs that have a meaning of their own.
const (
	OpenEpoch  int32 = 0
	CloseEpoch int32 = -1
)

// PartitionID names a partition.
type PartitionID struct {
	Topic     ids.TopicID
	Partition int32
}

type sessionKey struct{ group, member string }

// Session is one member's use of this broker (Java: ShareSession). Records are acquired by the
// member, so they outlive a session that the member replaces, but not one that is closed.
type Session struct {
	table  *Table
	key    sessionKey
	policy policyCache
	epoch  int32         // of the next request; guarded by Table.mu
	closed chan struct{} // closed under mu

	mu struct {
		sync.Mutex
		fetched  []PartitionID // replaced, never changed
		turns    int           // which of fetched is read first
		attached map[PartitionID]*sharePartition
		unwatch  func() bool
	}
}

// Open begins a session, in place of any that the member has. watch has a function called when the
// member's connection closes, unless the function that it returns is called first.
func (t *Table) Open(group, member string, watch func(func()) func() bool) (*Session, error) {
	s := &Session{table: t, key: sessionKey{group, member}, epoch: OpenEpoch + 1, closed: make(chan struct{})}
	s.mu.attached = make(map[PartitionID]*sharePartition)
	t.mu.Lock()
	old := t.mu.sessions[s.key]
	if old == nil && len(t.mu.sessions) >= t.deps.SessionsMax {
		t.mu.Unlock()
		return nil, fmt.Errorf("this broker has %d share sessions; raise group.share.max.share.sessions: %w", t.deps.SessionsMax, kerr.ShareSessionLimitReached)
	}
	t.mu.sessions[s.key] = s
	t.mu.Unlock()
	if old != nil {
		old.close(false)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isClosed() { // else another request has replaced it already
		s.mu.unwatch = watch(s.Close)
	}
	return s, nil
}

// Resume returns the member's session for a request with an epoch other than OpenEpoch.
func (t *Table) Resume(group, member string, epoch int32) (*Session, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.mu.sessions[sessionKey{group, member}]
	switch {
	case s == nil:
		return nil, fmt.Errorf("the member has no share session on this broker: %w", kerr.ShareSessionNotFound)
	case epoch == CloseEpoch:
	case epoch != s.epoch:
		return nil, fmt.Errorf("share session epoch %d is not the expected one, %d: %w", epoch, s.epoch, kerr.InvalidShareSessionEpoch)
	default:
		s.epoch = s.epoch%math.MaxInt32 + 1
	}
	return s, nil
}

// Close ends the session, and releases the member's records.
func (s *Session) Close() {
	t := s.table
	t.mu.Lock()
	if t.mu.sessions[s.key] == s {
		delete(t.mu.sessions, s.key)
	}
	t.mu.Unlock()
	s.close(true)
}

func (s *Session) close(gone bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed() {
		return
	}
	close(s.closed)
	s.table.fetched.Add(-int64(len(s.mu.fetched)))
	if s.mu.unwatch != nil {
		s.mu.unwatch()
	}
	for _, p := range s.mu.attached {
		p.detach(s.key.member, gone)
	}
}

func (s *Session) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}

// Policy returns the configuration of the session's group.
func (s *Session) Policy() *Policy { return s.policy.get(&s.table.deps, s.key.group) }

// The partitions of a session need not exist, so they are bounded: for one session, and for all.
const (
	sessionPartitionsMax = 100_000
	tablePartitionsMax   = 1_000_000
)

// Update adds partitions to those that the session fetches, and removes others.
func (s *Session) Update(added, forgotten []PartitionID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed() || len(forgotten) == 0 && (len(added) == 0 || len(added) == 1 && slices.Contains(s.mu.fetched, added[0])) {
		return nil
	}
	seen := make(map[PartitionID]bool, len(s.mu.fetched))
	for _, id := range forgotten {
		seen[id] = true
	}
	fetched := slices.DeleteFunc(slices.Concat(s.mu.fetched, added), func(id PartitionID) bool {
		again := seen[id]
		seen[id] = true
		return again
	})
	if len(fetched) > sessionPartitionsMax {
		return fmt.Errorf("a share session may have at most %d partitions: %w", sessionPartitionsMax, kerr.InvalidRequest)
	}
	more := int64(len(fetched) - len(s.mu.fetched))
	if s.table.fetched.Add(more) > tablePartitionsMax && more > 0 {
		s.table.fetched.Add(-more)
		return fmt.Errorf("the share sessions of a broker may have at most %d partitions in all: %w", tablePartitionsMax, kerr.ShareSessionLimitReached)
	}
	s.mu.fetched = slices.Clone(fetched) // without the room that duplicates took
	return nil
}

// partition returns a share partition, which stays attached until the session ends: the member may
// hold records of one that it no longer fetches.
func (s *Session) partition(id PartitionID) (*sharePartition, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.mu.attached[id]; p != nil && p.evicted() == nil {
		return p, nil
	}
	delete(s.mu.attached, id)
	if s.isClosed() {
		return nil, fmt.Errorf("the share session has ended: %w", kerr.NotLeaderForPartition)
	}
	p, err := s.table.attach(s.key.group, id)
	if err == nil {
		s.mu.attached[id] = p
	}
	return p, err
}

// Acknowledge applies acknowledgements, which are in order and not empty.
func (s *Session) Acknowledge(id PartitionID, acks []Ack) (*Commit, error) {
	p, err := s.partition(id)
	if err != nil {
		return nil, err
	}
	return p.acknowledge(s.key.member, acks)
}
