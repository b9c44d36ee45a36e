package handler

import (
	"container/list"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// fetchSessions is the broker's fetch session cache. Java: FetchSessionCache.
type fetchSessions struct {
	slots         int // the limit on clients' sessions; followers always get one
	partitionsMax int // the limit on their partitions

	mu struct {
		sync.Mutex
		byID      map[int32]*list.Element      // of *fetchSession
		clients   list.List                    // least recently used first
		followers list.List                    // likewise
		size      int                          // total weight of clients' sessions, as of their last requests
		users     map[ids.Principal]sessionUse // of clients' sessions
		idleTimer *time.Timer                  // runs suspendIdle; nil once stopped
		searched  time.Time                    // the last search for a smaller session
	}
}

// listLocked returns the LRU list for a session.
func (fs *fetchSessions) listLocked(s *fetchSession) *list.List {
	if s.follower == ids.NoNode {
		return &fs.mu.clients
	}
	return &fs.mu.followers
}

func newFetchSessions(slots int) *fetchSessions {
	fs := &fetchSessions{
		slots:         slots,
		partitionsMax: int(min(sessionPartitionsMax, budget.Memory.Size()/2/sessionPartitionBytes)),
	}
	fs.mu.users = map[ids.Principal]sessionUse{}
	fs.mu.byID = map[int32]*list.Element{}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.mu.idleTimer = time.AfterFunc(sessionIdleEviction, fs.suspendIdle)
	return fs
}

func (fs *fetchSessions) stop() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.mu.idleTimer.Stop()
	fs.mu.idleTimer = nil
}

// suspendIdle makes idle sessions stop watching their partitions, because every advance of a high
// watermark visits all watchers. Most idle sessions belong to clients that were killed.
func (fs *fetchSessions) suspendIdle() {
	for _, s := range fs.idle() {
		fs.mu.Lock()
		if s.busy || s.closed {
			fs.mu.Unlock()
			continue
		}
		s.suspended = true
		s.unwatching.Lock() // before a fetch can take the session
		fs.mu.Unlock()
		s.unwatchAllLocked()
		s.unwatching.Unlock()
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.mu.idleTimer != nil {
		fs.mu.idleTimer.Reset(sessionIdleEviction)
	}
}

// idle returns the sessions that have been unused for sessionIdleEviction, and are not suspended
// yet.
func (fs *fetchSessions) idle() (idle []*fetchSession) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, e := range fs.mu.byID {
		if s := e.Value.(*fetchSession); !s.busy && !s.suspended && time.Since(s.used) >= sessionIdleEviction {
			idle = append(idle, s)
		}
	}
	return idle
}

// open finds or creates the session for a request, and applies the request's changes to it. A
// session that is left without partitions is closed. follower is NoNode for a consumer.
func (fs *fetchSessions) open(h *Handlers, conn *server.Conn, req *kmsg.FetchRequest, follower ids.NodeID) (*fetchSession, error) {
	usesIDs := req.Version >= 13
	switch {
	case req.Version < 7 || req.SessionEpoch == finalEpoch || req.SessionEpoch == initialEpoch:
		if req.SessionID != noSession {
			fs.close(req.SessionID)
		}
		s := newFetchSession(usesIDs, follower)
		s.update(h, req)
		if req.Version >= 7 && req.SessionEpoch == initialEpoch {
			s.user = conn.Identity().Principal
			fs.insert(s)
		}
		return s, nil
	}
	s, err := fs.take(req.SessionID, req.SessionEpoch, usesIDs, follower)
	if err != nil {
		return nil, err
	}
	s.incremental = true
	if s.suspended {
		s.resume()
	}
	s.update(h, req)
	if len(s.partitions) == 0 {
		fs.close(s.id)
		return newFetchSession(usesIDs, follower), nil
	}
	s.enqueueKeys(s.watch.Take(nil))
	return s, nil
}

// take reserves a session for the request with the given epoch.
func (fs *fetchSessions) take(id, epoch int32, usesIDs bool, follower ids.NodeID) (*fetchSession, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	e := fs.mu.byID[id]
	if e == nil || e.Value.(*fetchSession).follower != follower {
		return nil, fmt.Errorf("fetch session %d: %w", id, kerr.FetchSessionIDNotFound)
	}
	s := e.Value.(*fetchSession)
	if s.busy || s.epoch != epoch {
		return nil, fmt.Errorf("fetch session %d is at epoch %d, not %d: %w",
			id, s.epoch, epoch, kerr.InvalidFetchSessionEpoch)
	}
	if s.usesIDs != usesIDs {
		return nil, fmt.Errorf("fetch session %d: %w", id, kerr.FetchSessionTopicIDError)
	}
	s.busy = true
	s.epoch = nextEpoch(epoch)
	fs.listLocked(s).MoveToBack(e)
	return s, nil
}

// nextEpoch wraps around to 1, since 0 creates a session.
func nextEpoch(epoch int32) int32 {
	if epoch == 1<<31-1 {
		return 1
	}
	return epoch + 1
}

// insert caches a new session if there is capacity, or other sessions can be evicted. Otherwise the
// session keeps id 0, which means to the client that it has none.
func (fs *fetchSessions) insert(s *fetchSession) {
	fs.mu.Lock()
	s.created = time.Now()
	s.size = s.weight()
	evicted := fs.evictLocked(s)
	if fs.hasCapacityLocked(s) {
		fs.countLocked(s, 1, s.size)
		for s.id == noSession || fs.mu.byID[s.id] != nil {
			s.id = rand.Int32()
		}
		s.epoch = 1
		s.busy = true
		s.watch = partition.NewWatch()
		fs.mu.byID[s.id] = fs.listLocked(s).PushBack(s)
	}
	fs.mu.Unlock()
	for _, other := range evicted {
		other.unwatchAll()
	}
}

func (fs *fetchSessions) hasCapacityLocked(s *fetchSession) bool {
	return s.follower != ids.NoNode || fs.mu.clients.Len() < fs.slots && fs.fitsLocked(s)
}

func (fs *fetchSessions) fitsLocked(s *fetchSession) bool {
	return fs.mu.size+s.size <= fs.partitionsMax
}

// evictLocked evicts sessions until s fits, as far as the rules allow. It returns those that the
// caller must clean up.
func (fs *fetchSessions) evictLocked(s *fetchSession) (evicted []*fetchSession) {
	sessions := fs.listLocked(s)
	evict := func(e *list.Element) {
		if other := fs.removeLocked(e); other != nil {
			evicted = append(evicted, other)
		}
	}
	for s.follower != ids.NoNode || !fs.hasCapacityLocked(s) {
		stale := staleLocked(sessions)
		if stale == nil {
			break
		}
		evict(stale)
	}
	for !fs.hasCapacityLocked(s) {
		excess := fs.excessLocked(s)
		if excess == nil {
			break
		}
		evict(excess)
	}
	if !fs.hasCapacityLocked(s) && fs.fitsLocked(s) {
		if smaller := fs.smallerLocked(s); smaller != nil {
			evict(smaller)
		}
	}
	return evicted
}

// staleLocked returns the least recently used session, if it has been idle long enough to be
// evicted.
func staleLocked(sessions *list.List) *list.Element {
	front := sessions.Front()
	if front == nil {
		return nil
	}
	if oldest := front.Value.(*fetchSession); oldest.busy || time.Since(oldest.used) < sessionIdleEviction {
		return nil
	}
	return front
}

// smallerLocked returns the smallest client session that is smaller than s and not recently
// created. Java: FetchSessionCacheShard.tryEvict.
func (fs *fetchSessions) smallerLocked(s *fetchSession) (smallest *list.Element) {
	if s.created.Sub(fs.mu.searched) < smallerSearchInterval {
		return nil
	}
	fs.mu.searched = s.created
	size := s.size
	for e := fs.mu.clients.Front(); e != nil; e = e.Next() {
		if other := e.Value.(*fetchSession); other.size < size && s.created.Sub(other.created) >= sessionIdleEviction {
			smallest, size = e, other.size
		}
	}
	return smallest
}

// removeLocked removes a session from the cache. It returns the session if the caller must clean it
// up, or nil if a fetch is using it and will do so.
func (fs *fetchSessions) removeLocked(e *list.Element) *fetchSession {
	s := e.Value.(*fetchSession)
	fs.listLocked(s).Remove(e)
	delete(fs.mu.byID, s.id)
	fs.countLocked(s, -1, -s.size)
	s.closed = true
	if s.busy {
		return nil
	}
	return s
}

func (fs *fetchSessions) close(id int32) {
	fs.mu.Lock()
	var s *fetchSession
	if e := fs.mu.byID[id]; e != nil {
		s = fs.removeLocked(e)
	}
	fs.mu.Unlock()
	if s != nil {
		s.unwatchAll()
	}
}

// done releases a session after the response.
func (fs *fetchSessions) done(s *fetchSession) {
	if s.id == noSession {
		s.unwatchAll()
		return
	}
	fs.mu.Lock()
	s.busy = false
	if !s.closed {
		if grown := s.weight() - s.size; grown != 0 {
			fs.countLocked(s, 0, grown)
		}
		s.used = time.Now()
		s.size = s.weight()
		if s.follower == ids.NoNode && fs.mu.size > fs.partitionsMax {
			fs.removeLocked(fs.mu.byID[s.id]) // the client continues without a session
		}
	}
	closed := s.closed
	fs.mu.Unlock()
	if closed {
		s.unwatchAll()
	}
}
