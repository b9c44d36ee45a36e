package replica

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A PositionFunc returns a partition's position, or false if it is no longer a follower in that epoch.
type PositionFunc func(PartitionKey, ids.LeaderEpoch) (partition.Position, bool)

// Request returns the next request. If there is nothing to fetch, it returns nil and the time at
// which to try again; the zero time means after the next Follow.
func (f *Fetcher) Request(now time.Time, brokerEpoch int64, position PositionFunc) (req *kmsg.FetchRequest, wait time.Time) {
	if now.Before(f.retryAt) {
		return nil, f.retryAt
	}
	if brokerEpoch != f.brokerEpoch {
		// The leader records a follower's broker epoch when it reads a partition, and in a session
		// it reads only the changed ones. Start a new session, or idle partitions would keep the
		// old epoch.
		f.brokerEpoch = brokerEpoch
		f.sessionEpoch = initialSessionEpoch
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
		pos := partition.Position{}
		ok := false
		if !p.removed {
			pos, ok = position(p.key, p.epoch)
		}
		b.add(p, pos, ok)
	}
	if b.dropped {
		f.order = slices.DeleteFunc(f.order, func(p *fetchState) bool { return p.removed })
	}
	if f.sessionSize == 0 {
		f.sessionEpoch = initialSessionEpoch // start a new session later, instead of emptying this one
		return nil, b.wait
	}
	return b.request(brokerEpoch), time.Time{}
}

// fetchBuilder builds one request.
type fetchBuilder struct {
	*Fetcher
	now       time.Time
	wait      time.Time // the earliest time at which an excluded partition may be fetched, or zero
	dropped   bool
	topics    []kmsg.FetchRequestTopic
	forgotten []kmsg.FetchRequestForgottenTopic
}

func (b *fetchBuilder) add(p *fetchState, pos partition.Position, ok bool) {
	switch {
	case !ok:
		b.exclude(p)
		p.removed = true
		b.dropped = true
		delete(b.partitions, p.key)
	case b.now.Before(p.retryAt):
		b.exclude(p)
		b.retryLater(p, p.retryAt)
	case pos.Restoring:
		p.backOff(b.now, b.cfg.Backoff)
		b.exclude(p)
		b.retryLater(p, p.retryAt)
	case pos.ThrottleDelay > 0:
		b.exclude(p)
		b.retryLater(p, b.now.Add(pos.ThrottleDelay))
	case !pos.Ready:
		b.exclude(p)
		b.retryLater(p, b.now.Add(backoffFirst))
	default:
		b.include(p, sentFetch{
			epoch:     p.epoch,
			end:       pos.End,
			lastEpoch: pos.LastEpoch,
			start:     pos.Start,
			maxBytes:  b.maxBytes(pos),
		})
		if pos.SaveStart { // DeleteRecords may be waiting for the new offset
			b.retryLater(p, b.now.Add(backoffFirst))
		}
	}
}

// maxBytes returns the fetch size for a partition. A follower with a full disk still fetches, with
// the minimum size, to show that it is alive and to learn the high watermark and log start offset.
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
		i = len(b.forgotten)
		b.forgotten = append(b.forgotten, t)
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
	// Partitions of the same topic are usually adjacent.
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
	req.ReplicaState.ID = int32(b.cfg.Node)
	req.ReplicaState.Epoch = brokerEpoch
	req.MinBytes = b.cfg.MinBytes
	req.MaxBytes = b.cfg.MaxBytes
	wait := b.cfg.MaxWait
	// Do not let an excluded partition wait for the other partitions' records.
	if !b.wait.IsZero() {
		wait = min(wait, b.wait.Sub(b.now))
	}
	req.MaxWaitMillis = int32(max(wait.Milliseconds(), 1))
	req.SessionID = b.session
	req.SessionEpoch = b.sessionEpoch
	req.Topics = b.topics
	req.ForgottenTopics = b.forgotten
	return req
}
