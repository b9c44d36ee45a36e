package handler

import (
	"container/list"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Fetch sessions (KIP-227): a consumer names its partitions once, then only changes;
// the broker answers only with partitions that have news.

const (
	noSession    int32 = 0
	finalEpoch   int32 = -1 // closes the session, or asks for none
	initialEpoch int32 = 0  // makes a session

	// sessionIdleEviction is how long a session must be unused before a new one may
	// take its place (min.incremental.fetch.session.eviction.ms), and before it watches its partitions no more.
	sessionIdleEviction = 2 * time.Minute

	// sessionPartitionsMax bounds the partitions of all clients' sessions together. A low memory limit lowers it.
	sessionPartitionsMax  = 1_000_000
	sessionPartitionBytes = 256

	// smallerSearchInterval is how often a full cache is searched for a smaller session: who has none asks for one at every fetch.
	smallerSearchInterval = 100 * time.Millisecond
)

// fetchSessions is the broker's cache of sessions.
type fetchSessions struct {
	slots         int // for clients; followers, of which there are few, always have sessions
	partitionsMax int // likewise

	mu struct {
		sync.Mutex
		byID      map[int32]*list.Element      // of *fetchSession
		clients   list.List                    // least recently used first
		followers list.List                    // likewise
		size      int                          // partitions of clients' sessions, as of their last requests
		users     map[ids.Principal]sessionUse // of clients' sessions
		idleTimer *time.Timer                  // for rest; nil once stopped
		searched  time.Time                    // for a smaller session
	}
}

// listLocked is where the cache has a session.
func (fs *fetchSessions) listLocked(s *fetchSession) *list.List {
	if s.follower == ids.NoNode {
		return &fs.mu.clients
	}
	return &fs.mu.followers
}

func newFetchSessions(slots int) *fetchSessions {
	fs := &fetchSessions{slots: slots, partitionsMax: int(min(sessionPartitionsMax, budget.Memory.Size()/2/sessionPartitionBytes))}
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

// suspendIdle has sessions that were unused for long watch nothing, as whoever moves a high watermark goes through all that watch: most
// often they are those of clients that were killed.
func (fs *fetchSessions) suspendIdle() {
	for _, s := range fs.idle() {
		fs.mu.Lock()
		if s.busy || s.closed {
			fs.mu.Unlock()
			continue
		}
		s.suspended = true
		s.unwatching.Lock() // before anybody else can take the session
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

// idle lists the sessions that were unused for long and do not rest yet.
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

// partitionKey names a partition in a session, which uses either names or ids.
type partitionKey struct {
	topic     string
	topicID   ids.TopicID
	partition int32
}

// sessionPartition is one partition of a session and what the client last heard of it.
type sessionPartition struct {
	partitionKey
	key int32 // in the session's Watch

	from             ids.Offset
	maxBytes         int32
	start            ids.Offset // of a follower's log
	currentEpoch     ids.LeaderEpoch
	lastFetchedEpoch ids.LeaderEpoch

	part    *partition.Partition // nil until it is found, and after a read failed
	watched bool
	queued  bool

	sentHighWatermark, sentLogStart ids.Offset
}

func (p *sessionPartition) sameTopic(o *sessionPartition) bool {
	return p.topic == o.topic && p.topicID == o.topicID
}

// mustRespond tells whether an incremental answer has to name the partition.
func (p *sessionPartition) mustRespond(r *fetchResult) bool {
	return r.err != nil || r.res.Slice.Len() > 0 || r.res.Diverging != nil || r.redirected ||
		r.res.HighWatermark != p.sentHighWatermark || r.res.LogStart != p.sentLogStart
}

// startMoved tells whether the log start is another than the one that was last sent. A follower is told at once: whoever deletes
// records waits for it.
func (p *sessionPartition) startMoved(r *fetchResult) bool {
	return p.sentLogStart != ids.NoOffset && r.res.LogStart != p.sentLogStart
}

// recordSent notes what the client hears of the partition with this answer.
func (p *sessionPartition) recordSent(r *fetchResult) {
	p.sentHighWatermark, p.sentLogStart = r.res.HighWatermark, r.res.LogStart
	if r.err != nil {
		p.sentHighWatermark = ids.NoOffset // so that the end of the error is news
	}
}

// readAgain tells whether the next fetch has to read the partition even if it does not
// move: after an error, where data is left, and where nobody would tell that it moved. A follower asks for more than what is
// committed, and names the partition anew once it has what it was sent.
func (s *fetchSession) readAgain(p *sessionPartition, r *fetchResult) bool {
	if r.err != nil || !p.watched || r.res.HighWatermark > p.from {
		return true
	}
	return s.follower != ids.NoNode && p.part.Log().EndOffset() > p.from
}

// fetchSession belongs to one fetch at a time: whoever got it from open, until done.
// A session that is not in the cache (id 0) lives for one request.
type fetchSession struct {
	id          int32
	user        ids.Principal // who has opened it
	usesIDs     bool
	follower    ids.NodeID // the replica that fetches, NoNode for a client
	incremental bool       // this request's answer names only what has news
	checked     sessionAccess

	// These are guarded by fetchSessions.mu.
	busy    bool
	closed  bool  // out of the cache; the fetch that has it cleans up
	epoch   int32 // of the next request
	created time.Time
	used    time.Time
	size    int // weight after the last request

	suspended  bool       // it watches nothing, or is about to; of fetchSessions.mu, and of the fetch that has the session
	unwatching sync.Mutex // held by whoever ends its watching

	partitions map[partitionKey]*sessionPartition
	nameWeight int                 // see weight
	byKey      []*sessionPartition // by Watch key; nil where forgotten
	freeKeys   []int32             // of byKey that are nil
	watch      *partition.Watch    // nil until partitions are watched
	queue      []*sessionPartition // what to read, least recently served first
}

// open finds or makes the session of a request and brings it up to date. A session that
// is left without partitions ends.
// follower is the replica that fetches, NoNode for a client.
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
		return nil, fmt.Errorf("fetch session %d is at epoch %d, not %d: %w", id, s.epoch, epoch, kerr.InvalidFetchSessionEpoch)
	}
	if s.usesIDs != usesIDs {
		return nil, fmt.Errorf("fetch session %d: %w", id, kerr.FetchSessionTopicIDError)
	}
	s.busy = true
	s.epoch = nextEpoch(epoch)
	fs.listLocked(s).MoveToBack(e)
	return s, nil
}

// nextEpoch wraps to 1: 0 makes a session.
func nextEpoch(epoch int32) int32 {
	if epoch == 1<<31-1 {
		return 1
	}
	return epoch + 1
}

// insert caches a new session where there is room, or idle sessions or a smaller one to evict.
// Without one the session keeps id 0, which tells the client that there is none.
func (fs *fetchSessions) insert(s *fetchSession) {
	fs.mu.Lock()
	s.created, s.size = time.Now(), s.weight()
	evicted := fs.evictLocked(s)
	if fs.hasCapacityLocked(s) {
		fs.countLocked(s, 1, s.size)
		for s.id == noSession || fs.mu.byID[s.id] != nil {
			s.id = rand.Int32()
		}
		s.epoch, s.busy = 1, true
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

// evictLocked evicts what it takes for s to have room, as far as it may, and returns the sessions that the caller has to clean up.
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

// staleLocked finds the session that was unused for longest, if that is long enough.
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

// smallerLocked finds the client's session with the fewest partitions that has fewer than s and is not new (Java:
// FetchSessionCacheShard.tryEvict).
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

// removeLocked takes a session out of the cache and returns it where the caller has to
// clean up, nil where the fetch that has it will.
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

// done gives the session back after its answer.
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
		s.used, s.size = time.Now(), s.weight()
		if s.follower == ids.NoNode && fs.mu.size > fs.partitionsMax {
			fs.removeLocked(fs.mu.byID[s.id]) // the client goes on without
		}
	}
	closed := s.closed
	fs.mu.Unlock()
	if closed {
		s.unwatchAll()
	}
}

func newFetchSession(usesIDs bool, follower ids.NodeID) *fetchSession {
	return &fetchSession{usesIDs: usesIDs, follower: follower, partitions: map[partitionKey]*sessionPartition{}}
}

// update adds, changes and forgets the partitions that the request names.
func (s *fetchSession) update(h *Handlers, req *kmsg.FetchRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			s.set(h, partitionKey{t.Topic, t.TopicID, t.Partitions[j].Partition}, &t.Partitions[j])
		}
	}
	for i := range req.ForgottenTopics {
		t := &req.ForgottenTopics[i]
		for _, p := range t.Partitions {
			s.forget(partitionKey{t.Topic, t.TopicID, p})
		}
	}
	if len(req.ForgottenTopics) > 0 {
		s.queue = slices.DeleteFunc(s.queue, func(p *sessionPartition) bool { return !p.queued })
	}
}

func (s *fetchSession) set(h *Handlers, k partitionKey, asked *kmsg.FetchRequestTopicPartition) {
	p := s.partitions[k]
	if p == nil {
		p = &sessionPartition{partitionKey: k, key: s.newKey(), sentHighWatermark: ids.NoOffset, sentLogStart: ids.NoOffset}
		s.partitions[k], s.byKey[p.key] = p, p
		s.nameWeight += len(k.topic) / sessionPartitionBytes
	}
	p.from = ids.Offset(asked.FetchOffset)
	p.start = ids.Offset(asked.LogStartOffset)
	p.maxBytes = asked.PartitionMaxBytes
	p.currentEpoch = max(ids.LeaderEpoch(asked.CurrentLeaderEpoch), ids.NoLeaderEpoch)
	p.lastFetchedEpoch = max(ids.LeaderEpoch(asked.LastFetchedEpoch), ids.NoLeaderEpoch)
	s.enqueue(p)
}

// newKey returns a key that no partition has. News under a key that was another's costs
// one read for nothing.
func (s *fetchSession) newKey() int32 {
	if last := len(s.freeKeys) - 1; last >= 0 {
		key := s.freeKeys[last]
		s.freeKeys = s.freeKeys[:last]
		return key
	}
	s.byKey = append(s.byKey, nil)
	return int32(len(s.byKey) - 1)
}

// forget leaves the partition in the queue, for update to take it out with all others.
func (s *fetchSession) forget(k partitionKey) {
	p := s.partitions[k]
	if p == nil {
		return
	}
	s.forgetReplica(p)
	delete(s.partitions, k)
	s.byKey[p.key] = nil
	s.freeKeys = append(s.freeKeys, p.key)
	p.queued = false
}

// resolve finds this broker's replica of the partition, and watches it where the session does.
func (s *fetchSession) resolve(h *Handlers, p *sessionPartition) error {
	var err error
	if s.usesIDs {
		p.part, err = h.Partitions.ByID(p.topicID, p.partition)
	} else {
		p.part, err = h.Partitions.ByName([]byte(p.topic), p.partition)
	}
	if err != nil {
		p.part = nil
		return err
	}
	if s.watch != nil {
		s.watchOne(p)
	}
	return nil
}

// hasLocalPartition tells whether any of the partitions is on this broker.
func (s *fetchSession) hasLocalPartition() bool {
	for _, p := range s.partitions {
		if p.part != nil {
			return true
		}
	}
	return false
}

// forgetReplica lets go of a replica that could not be read, or is not asked for any more.
func (s *fetchSession) forgetReplica(p *sessionPartition) {
	if p.watched && s.follower == ids.NoNode {
		p.part.Unwatch(s.watch, p.key)
	} else if p.watched {
		p.part.UnwatchAsFollower(s.watch, p.key)
	}
	p.part, p.watched = nil, false
}

// watchOne begins to watch a partition: a follower's fetch waits for what is appended, a client's for what is committed.
func (s *fetchSession) watchOne(p *sessionPartition) {
	if s.follower == ids.NoNode {
		p.part.Watch(s.watch, p.key)
	} else {
		p.part.WatchAsFollower(s.watch, p.key)
	}
	p.watched = true
}

// watchAll begins to watch what a session of one request has found, and tells whether that is anything. One in the cache
// watches each partition from when it is found: a follower of thousands does not go through them at every fetch.
func (s *fetchSession) watchAll() (began bool) {
	if s.watch != nil {
		return false
	}
	s.watch = partition.NewWatch()
	for _, p := range s.partitions {
		if p.part != nil {
			s.watchOne(p)
			s.enqueue(p)
			began = true
		}
	}
	return began
}

// resume has the session read all partitions, as nobody has told it which have news.
func (s *fetchSession) resume() {
	s.unwatching.Lock()
	defer s.unwatching.Unlock()
	s.suspended = false
	for _, p := range s.byKey {
		if p != nil {
			s.enqueue(p)
		}
	}
}

func (s *fetchSession) unwatchAll() {
	s.unwatching.Lock()
	defer s.unwatching.Unlock()
	s.unwatchAllLocked()
}

func (s *fetchSession) unwatchAllLocked() {
	for _, p := range s.partitions {
		s.forgetReplica(p)
	}
}

func (s *fetchSession) enqueue(p *sessionPartition) {
	if !p.queued {
		p.queued = true
		s.queue = append(s.queue, p)
	}
}

func (s *fetchSession) enqueueKeys(keys []int32) {
	for _, k := range keys {
		if p := s.byKey[k]; p != nil {
			s.enqueue(p)
		}
	}
}

// park drops from the queue what has no news and nothing left to read; it comes back when it moves.
func (s *fetchSession) park(results []fetchResult) {
	s.queue = s.queue[:0]
	for i := range results {
		r := &results[i]
		r.p.queued = false
		if r.p.mustRespond(r) || s.readAgain(r.p, r) {
			s.enqueue(r.p)
		}
	}
}

// requeue makes the queue of the next request. What got data goes last, so that the
// others have their turn when an answer cannot hold all.
func (s *fetchSession) requeue(results []fetchResult) {
	s.queue = s.queue[:0]
	for i := range results {
		results[i].p.queued = false
	}
	for _, served := range []bool{false, true} {
		for i := range results {
			r := &results[i]
			if (r.res.Slice.Len() > 0) == served && s.readAgain(r.p, r) {
				s.enqueue(r.p)
			}
		}
	}
}
