package handler

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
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

func (s *fetchSession) set(h *Handlers, k partitionKey, requested *kmsg.FetchRequestTopicPartition) {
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
	p.from = ids.Offset(requested.FetchOffset)
	p.start = ids.Offset(requested.LogStartOffset)
	p.maxBytes = requested.PartitionMaxBytes
	if s.follower != ids.NoNode && ids.LeaderEpoch(requested.CurrentLeaderEpoch) > p.currentEpoch {
		p.sentHighWatermark = ids.NoOffset // a follower drops a response of the epoch before
	}
	p.currentEpoch = max(ids.LeaderEpoch(requested.CurrentLeaderEpoch), ids.NoLeaderEpoch)
	p.lastFetchedEpoch = max(ids.LeaderEpoch(requested.LastFetchedEpoch), ids.NoLeaderEpoch)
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
