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

// Fetch sessions (KIP-227): a fetcher names all its partitions once, and then only changes. The
// broker responds only with the partitions that have changed.

const (
	noSession    int32 = 0
	finalEpoch   int32 = -1 // closes the session, or requests none
	initialEpoch int32 = 0  // creates a session

	// sessionIdleEviction is how long a session must be unused before it is suspended, and before a
	// new one may evict it (min.incremental.fetch.session.eviction.ms).
	sessionIdleEviction = 2 * time.Minute

	// sessionPartitionsMax bounds the partitions of all clients' sessions together. A low memory limit lowers it.
	sessionPartitionsMax  = 1_000_000
	sessionPartitionBytes = 256

	// smallerSearchInterval limits how often a full cache is searched for a smaller session. A
	// client without a session requests one with every fetch.
	smallerSearchInterval = 100 * time.Millisecond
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

// partitionKey identifies a partition in a session, by topic name or by topic id.
type partitionKey struct {
	topic     string
	topicID   ids.TopicID
	partition int32
}

// sessionPartition is one partition of a session, with the offsets last sent to the fetcher.
type sessionPartition struct {
	partitionKey
	key int32 // in the session's Watch

	from             ids.Offset
	maxBytes         int32
	start            ids.Offset // a follower's log start offset
	currentEpoch     ids.LeaderEpoch
	lastFetchedEpoch ids.LeaderEpoch

	part    *partition.Partition // nil until it is looked up, and after a failed read
	watched bool
	queued  bool

	sentHighWatermark, sentLogStart ids.Offset
}

func (p *sessionPartition) sameTopic(o *sessionPartition) bool {
	return p.topic == o.topic && p.topicID == o.topicID
}

// mustRespond reports whether an incremental response must include the partition.
func (p *sessionPartition) mustRespond(r *fetchResult) bool {
	return r.err != nil || r.res.Slice.Len() > 0 || r.res.Diverging != nil || r.redirected ||
		r.res.HighWatermark != p.sentHighWatermark || r.res.LogStart != p.sentLogStart
}

// startMoved reports whether the log start offset has changed since it was last sent. A follower
// must get it at once, because DeleteRecords waits for the followers.
func (p *sessionPartition) startMoved(r *fetchResult) bool {
	return p.sentLogStart != ids.NoOffset && r.res.LogStart != p.sentLogStart
}

// recordSent records the offsets that this response sends.
func (p *sessionPartition) recordSent(r *fetchResult) {
	p.sentHighWatermark = r.res.HighWatermark
	p.sentLogStart = r.res.LogStart
	if r.err != nil {
		p.sentHighWatermark = ids.NoOffset // so that the recovery from the error is sent too
	}
}

// readAgain reports whether the next fetch must read the partition even if it does not change:
// after an error, if it is not watched, or if records remain. For a follower that includes
// uncommitted records.
func (s *fetchSession) readAgain(p *sessionPartition, r *fetchResult) bool {
	if r.err != nil || !p.watched || r.res.HighWatermark > p.from {
		return true
	}
	return s.follower != ids.NoNode && p.part.Log().EndOffset() > p.from
}

// A fetchSession is the set of partitions of one fetcher, with their fetch offsets. Its queue lists
// the partitions that the next read must visit, and its Watch adds those that change, so idle
// partitions cost nothing.
//
// A session belongs to one fetch at a time, from fetchSessions.open until fetchSessions.done. A
// fetch without a session gets a temporary one with id 0, which is not in the cache.
type fetchSession struct {
	id          int32
	user        ids.Principal // the principal that created it
	usesIDs     bool
	follower    ids.NodeID // NoNode for a consumer
	incremental bool       // the current response includes only changed partitions
	checked     sessionAccess

	// These are guarded by fetchSessions.mu.
	busy    bool
	closed  bool  // removed from the cache; if busy, its fetch cleans up
	epoch   int32 // of the next request
	created time.Time
	used    time.Time
	size    int // weight after the last request

	// suspended is set while the session watches nothing. It is guarded by fetchSessions.mu, or
	// owned by the fetch that has the session.
	suspended  bool
	unwatching sync.Mutex // held while the watches are removed

	partitions map[partitionKey]*sessionPartition
	nameWeight int                 // see weight
	byKey      []*sessionPartition // by Watch key; nil for removed partitions
	freeKeys   []int32             // the nil entries of byKey
	watch      *partition.Watch    // nil until partitions are watched
	queue      []*sessionPartition // the partitions to read, least recently served first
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

func newFetchSession(usesIDs bool, follower ids.NodeID) *fetchSession {
	return &fetchSession{usesIDs: usesIDs, follower: follower, partitions: map[partitionKey]*sessionPartition{}}
}

// update adds, updates and removes the partitions that the request names.
func (s *fetchSession) update(h *Handlers, req *kmsg.FetchRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			s.set(h, partitionKey{
				topic:     t.Topic,
				topicID:   t.TopicID,
				partition: t.Partitions[j].Partition,
			}, &t.Partitions[j])
		}
	}
	for i := range req.ForgottenTopics {
		t := &req.ForgottenTopics[i]
		for _, p := range t.Partitions {
			s.forget(partitionKey{topic: t.Topic, topicID: t.TopicID, partition: p})
		}
	}
	if len(req.ForgottenTopics) > 0 {
		s.queue = slices.DeleteFunc(s.queue, func(p *sessionPartition) bool { return !p.queued })
	}
}

func (s *fetchSession) set(h *Handlers, k partitionKey, asked *kmsg.FetchRequestTopicPartition) {
	p := s.partitions[k]
	if p == nil {
		p = &sessionPartition{
			partitionKey:      k,
			key:               s.newKey(),
			sentHighWatermark: ids.NoOffset,
			sentLogStart:      ids.NoOffset,
		}
		s.partitions[k] = p
		s.byKey[p.key] = p
		s.nameWeight += len(k.topic) / sessionPartitionBytes
	}
	p.from = ids.Offset(asked.FetchOffset)
	p.start = ids.Offset(asked.LogStartOffset)
	p.maxBytes = asked.PartitionMaxBytes
	p.currentEpoch = max(ids.LeaderEpoch(asked.CurrentLeaderEpoch), ids.NoLeaderEpoch)
	p.lastFetchedEpoch = max(ids.LeaderEpoch(asked.LastFetchedEpoch), ids.NoLeaderEpoch)
	s.enqueue(p)
}

// newKey returns an unused Watch key. A leftover mark from the key's previous partition only causes
// one needless read.
func (s *fetchSession) newKey() int32 {
	if last := len(s.freeKeys) - 1; last >= 0 {
		key := s.freeKeys[last]
		s.freeKeys = s.freeKeys[:last]
		return key
	}
	s.byKey = append(s.byKey, nil)
	return int32(len(s.byKey) - 1)
}

// forget removes a partition, but leaves it in the queue. update then filters the queue in one
// pass.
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

// resolve looks up this broker's replica of the partition, and watches it if the session has a
// Watch.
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

// hasLocalPartition reports whether any of the session's partitions is on this broker.
func (s *fetchSession) hasLocalPartition() bool {
	for _, p := range s.partitions {
		if p.part != nil {
			return true
		}
	}
	return false
}

// forgetReplica drops the reference to a replica that could not be read, or is no longer fetched.
func (s *fetchSession) forgetReplica(p *sessionPartition) {
	if p.watched && s.follower == ids.NoNode {
		p.part.Unwatch(s.watch, p.key)
	} else if p.watched {
		p.part.UnwatchAsFollower(s.watch, p.key)
	}
	p.part = nil
	p.watched = false
}

// watchOne starts watching a partition: for appends if the fetcher is a follower, and for commits
// otherwise.
func (s *fetchSession) watchOne(p *sessionPartition) {
	if s.follower == ids.NoNode {
		p.part.Watch(s.watch, p.key)
	} else {
		p.part.WatchAsFollower(s.watch, p.key)
	}
	p.watched = true
}

// watchAll makes a temporary session watch the partitions that it has found, and reports whether
// there were any. A cached session already watches each partition from when it is found, so a
// follower with thousands does not visit them all on every fetch.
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

// resume queues all partitions of a suspended session, since it has missed their changes.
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

// park removes from the queue the partitions that have nothing to return and nothing left to read.
// The Watch queues them again when they change.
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

// requeue builds the queue for the next request. Partitions that returned records go last, so that
// the others are served when a response cannot hold them all.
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
