package replica

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// fetchVersion is that of the fetches between replicas: topics by id, sessions, the broker epoch (KIP-516, KIP-227, KIP-903).
const fetchVersion = 17

// What a session id and epoch say in a request (KIP-227).
const (
	noSession           int32 = 0
	initialSessionEpoch int32 = 0 // makes a session, and closes the one that is named
	firstSessionEpoch   int32 = 1
)

// PartitionKey names a partition by the life of its topic.
type PartitionKey struct {
	Topic     ids.TopicID
	Partition int32
}

// FetcherConfig says how a Fetcher asks.
type FetcherConfig struct {
	Node           ids.NodeID    // that follows
	MaxBytes       int32         // replica.fetch.response.max.bytes
	PartitionBytes int32         // replica.fetch.max.bytes
	MinBytes       int32         // replica.fetch.min.bytes
	MaxWait        time.Duration // replica.fetch.wait.max.ms
	Backoff        time.Duration // replica.fetch.backoff.ms: the longest between two tries of what fails
}

// backoffFirst is the pause after the first failure; each further one doubles it. Most failures are those of an election,
// of which one node has heard before the other.
const backoffFirst = 10 * time.Millisecond

// Fetcher is the pure part of following one leader: which partitions to ask it for and from where, and what its answers
// mean. One request is on its way at a time: Request, then Response or Failed; after Response, Backoff for each answer that
// could not be followed. Java: AbstractFetcherThread and FetchSessionHandler.
type Fetcher struct {
	cfg FetcherConfig

	partitions map[PartitionKey]*fetchState
	order      []*fetchState // who has not been served for longest comes first, where each request names all
	changed    []*fetchState // whose part of the session may have to be another than at the last request; each once

	session      int32 // the last that the leader gave; noSession for none
	sessionEpoch int32 // of the next request
	sessionSize  int   // partitions
	brokerEpoch  int64 // that the last request named

	failures int       // of whole requests, in a row
	retryAt  time.Time // nothing is asked before
}

// fetchState is one partition.
type fetchState struct {
	key     PartitionKey
	epoch   ids.LeaderEpoch
	removed bool // not followed any more, and to be taken out of the session

	inSession bool // the session, or the request that is on its way
	sent      sentFetch
	marked    bool // in changed

	failures    int       // in a row
	applyFailed bool      // the last answer was fine and could not be followed
	retryAt     time.Time // it is not asked for before
}

// sentFetch is what the leader knows of a partition from the last request that named it.
type sentFetch struct {
	epoch     ids.LeaderEpoch
	end       ids.Offset
	lastEpoch ids.LeaderEpoch
	start     ids.Offset
	maxBytes  int32
}

// PartitionResponse is what a leader's answer says of one partition: one of an error, another beginning, a divergence and records, or none.
type PartitionResponse struct {
	Key PartitionKey
	partition.FetchedRecords
	Diverging *partition.DivergingEpoch
	Restart   bool // the leader has nothing at From; its log begins at LogStart
	Refetch   bool // with Restart: the leader has From, but the follower has missed tombstones or markers
	Err       error
}

// NewFetcher returns a fetcher of nothing.
func NewFetcher(cfg FetcherConfig) *Fetcher {
	return &Fetcher{cfg: cfg, partitions: map[PartitionKey]*fetchState{}}
}

// Follow has a partition fetched from the leader in its epoch.
func (f *Fetcher) Follow(key PartitionKey, epoch ids.LeaderEpoch) {
	p := f.partitions[key]
	if p == nil {
		p = &fetchState{key: key}
		f.partitions[key] = p
		f.order = append(f.order, p)
	}
	p.epoch, p.removed = epoch, false
	p.failures, p.applyFailed, p.retryAt = 0, false, time.Time{}
	f.markChanged(p)
}

// Unfollow has a partition not fetched any more.
func (f *Fetcher) Unfollow(key PartitionKey) {
	if p := f.partitions[key]; p != nil {
		p.removed = true
		f.markChanged(p)
	}
}

func (f *Fetcher) markChanged(p *fetchState) {
	if !p.marked {
		p.marked = true
		f.changed = append(f.changed, p)
	}
}

// Request returns the next request. Where there is nothing to ask for it returns when there may be; the zero time stands for not before
// something is followed. position says where a partition goes on, and false where it is not followed in that epoch any more.
func (f *Fetcher) Request(now time.Time, brokerEpoch int64, position func(PartitionKey, ids.LeaderEpoch) (partition.Position, bool)) (req *kmsg.FetchRequest, wait time.Time) {
	if now.Before(f.retryAt) {
		return nil, f.retryAt
	}
	if brokerEpoch != f.brokerEpoch {
		// A leader counts a follower under the broker epoch of its last read, and of a session it reads what has moved: partitions
		// in which nothing happens would stay those of a broker that is no more.
		f.brokerEpoch, f.sessionEpoch = brokerEpoch, initialSessionEpoch
	}
	candidates := f.changed
	if f.sessionEpoch == initialSessionEpoch {
		candidates = f.order
		for _, p := range f.order {
			p.inSession = false
		}
		f.sessionSize = 0
	}
	f.changed = nil
	for _, p := range candidates {
		p.marked = false
	}
	b := fetchBuilder{Fetcher: f, now: now}
	for _, p := range candidates {
		pos, ok := partition.Position{}, false
		if !p.removed {
			pos, ok = position(p.key, p.epoch)
		}
		b.add(p, pos, ok)
	}
	if b.dropped {
		f.order = slices.DeleteFunc(f.order, func(p *fetchState) bool { return p.removed })
	}
	if f.sessionSize == 0 {
		f.sessionEpoch = initialSessionEpoch // what it still has need not be taken out of it
		return nil, b.wait
	}
	return b.request(brokerEpoch), time.Time{}
}

// fetchBuilder makes one request.
type fetchBuilder struct {
	*Fetcher
	now       time.Time
	wait      time.Time // when the first of those that are left out may be asked for; zero for none
	dropped   bool
	topics    []kmsg.FetchRequestTopic
	forgotten []kmsg.FetchRequestForgottenTopic
}

func (b *fetchBuilder) add(p *fetchState, pos partition.Position, ok bool) {
	switch {
	case !ok:
		b.exclude(p)
		p.removed, b.dropped = true, true
		delete(b.partitions, p.key)
	case b.now.Before(p.retryAt):
		b.exclude(p)
		b.retryLater(p, p.retryAt)
	case pos.ThrottleDelay > 0:
		b.exclude(p)
		b.retryLater(p, b.now.Add(pos.ThrottleDelay))
	case !pos.Ready:
		b.exclude(p)
		b.retryLater(p, b.now.Add(backoffFirst))
	default:
		b.include(p, sentFetch{p.epoch, pos.End, pos.LastEpoch, pos.Start, b.maxBytes(pos)})
	}
}

// maxBytes is how much of a partition is asked for. Without room for it a fetch tells the leader still that this replica is there,
// and brings the high watermark and the log start.
func (b *fetchBuilder) maxBytes(pos partition.Position) int32 {
	if pos.DiskFull {
		return 1
	}
	if pos.BytesMax > 0 {
		return min(pos.BytesMax, b.cfg.PartitionBytes)
	}
	return b.cfg.PartitionBytes
}

func (b *fetchBuilder) retryLater(p *fetchState, at time.Time) {
	b.markChanged(p)
	if b.wait.IsZero() || at.Before(b.wait) {
		b.wait = at
	}
}

func (b *fetchBuilder) exclude(p *fetchState) {
	if !p.inSession {
		return
	}
	p.inSession = false
	b.sessionSize--
	i := slices.IndexFunc(b.forgotten, func(t kmsg.FetchRequestForgottenTopic) bool { return t.TopicID == p.key.Topic })
	if i < 0 {
		t := kmsg.NewFetchRequestForgottenTopic()
		t.TopicID = p.key.Topic
		b.forgotten, i = append(b.forgotten, t), len(b.forgotten)
	}
	b.forgotten[i].Partitions = append(b.forgotten[i].Partitions, p.key.Partition)
}

func (b *fetchBuilder) include(p *fetchState, now sentFetch) {
	if p.inSession && p.sent == now {
		return
	}
	if !p.inSession {
		p.inSession = true
		b.sessionSize++
	}
	p.sent = now
	// Partitions of a topic come together mostly.
	if n := len(b.topics); n == 0 || b.topics[n-1].TopicID != p.key.Topic {
		t := kmsg.NewFetchRequestTopic()
		t.TopicID = p.key.Topic
		b.topics = append(b.topics, t)
	}
	out := kmsg.NewFetchRequestTopicPartition()
	out.Partition = p.key.Partition
	out.CurrentLeaderEpoch = int32(now.epoch)
	out.FetchOffset = int64(now.end)
	out.LastFetchedEpoch = int32(now.lastEpoch)
	out.LogStartOffset = int64(now.start)
	out.PartitionMaxBytes = now.maxBytes
	t := &b.topics[len(b.topics)-1]
	t.Partitions = append(t.Partitions, out)
}

func (b *fetchBuilder) request(brokerEpoch int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = fetchVersion
	req.ReplicaState.ID, req.ReplicaState.Epoch = int32(b.cfg.Node), brokerEpoch
	req.MinBytes, req.MaxBytes = b.cfg.MinBytes, b.cfg.MaxBytes
	wait := b.cfg.MaxWait
	if !b.wait.IsZero() { // somebody must not wait for the others' records
		wait = min(wait, b.wait.Sub(b.now))
	}
	req.MaxWaitMillis = int32(max(wait.Milliseconds(), 1))
	req.SessionID, req.SessionEpoch = b.session, b.sessionEpoch
	req.Topics, req.ForgottenTopics = b.topics, b.forgotten
	return req
}

// Response returns what the leader answered to the last request. Its batches alias the response.
func (f *Fetcher) Response(now time.Time, resp *kmsg.FetchResponse) []PartitionResponse {
	if resp.ErrorCode != 0 {
		// Of the session mostly, which begins anew at once; if that does not help, with pauses.
		f.failed(now, f.failures)
		return nil
	}
	f.failures = 0
	var out []PartitionResponse
	served := false
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := f.partitions[PartitionKey{t.TopicID, t.Partitions[j].Partition}]
			if p == nil || p.removed || !p.inSession || p.sent.epoch != p.epoch {
				continue
			}
			f.markChanged(p)
			result := p.parseResponse(&t.Partitions[j])
			if result.Err != nil {
				p.backOff(now, f.cfg.Backoff)
			} else if !p.applyFailed {
				p.failures = 0
			}
			p.applyFailed = false
			served = served || len(result.Batches) > 0
			out = append(out, result)
		}
	}
	f.nextInSession(resp.SessionID)
	if served && f.sessionEpoch == initialSessionEpoch {
		f.rotate(out)
	}
	return out
}

// nextInSession prepares the next request in the session that the leader named, which may be none.
func (f *Fetcher) nextInSession(id int32) {
	f.session = id
	switch {
	case id == noSession:
		f.sessionEpoch = initialSessionEpoch
	case f.sessionEpoch == math.MaxInt32:
		f.sessionEpoch = firstSessionEpoch
	default:
		f.sessionEpoch++
	}
}

// rotate puts those that were served behind the others: the next answer has room for these first.
func (f *Fetcher) rotate(results []PartitionResponse) {
	served := make(map[PartitionKey]bool, len(results))
	for i := range results {
		served[results[i].Key] = len(results[i].Batches) > 0
	}
	slices.SortStableFunc(f.order, func(a, b *fetchState) int {
		switch {
		case served[a.key] == served[b.key]:
			return 0
		case served[a.key]:
			return 1
		}
		return -1
	})
}

// parseResponse says what one partition of a response means.
func (p *fetchState) parseResponse(in *kmsg.FetchResponseTopicPartition) PartitionResponse {
	a := PartitionResponse{Key: p.key}
	a.Epoch, a.From = p.sent.epoch, p.sent.end
	a.LogStart = ids.Offset(in.LogStartOffset)
	switch err := kerr.ErrorForCode(in.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange) && in.LogStartOffset >= 0:
		a.Restart = true
		a.Refetch = in.HighWatermark >= 0
	case err != nil:
		a.Err = err
	case in.DivergingEpoch.EndOffset >= 0:
		a.Diverging = &partition.DivergingEpoch{Epoch: ids.LeaderEpoch(in.DivergingEpoch.Epoch), End: ids.Offset(in.DivergingEpoch.EndOffset)}
	default:
		a.Batches, a.HighWatermark = in.RecordBatches, ids.Offset(in.HighWatermark)
	}
	return a
}

// Failed says that there is no answer to the last request. What the leader made of it is not known, so its session begins anew.
func (f *Fetcher) Failed(now time.Time) { f.failed(now, f.failures+1) }

func (f *Fetcher) failed(now time.Time, pauses int) {
	f.failures++
	f.sessionEpoch = initialSessionEpoch
	if pauses > 0 {
		f.retryAt = now.Add(backoff(pauses, f.cfg.Backoff))
	}
}

// Backoff says that an answer of a partition could not be followed: it rests. first tells that the one before could.
func (f *Fetcher) Backoff(key PartitionKey, now time.Time) (first bool) {
	p := f.partitions[key]
	if p == nil || p.removed { // deleted while the answer was carried out
		return false
	}
	p.applyFailed = true
	p.backOff(now, f.cfg.Backoff)
	f.markChanged(p)
	return p.failures == 1
}

func (p *fetchState) backOff(now time.Time, longest time.Duration) {
	p.failures++
	p.retryAt = now.Add(backoff(p.failures, longest))
}

func backoff(failures int, longest time.Duration) time.Duration {
	return min(longest, backoffFirst<<min(failures-1, 20))
}
