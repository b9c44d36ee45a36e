package metrics

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// A coordinator has the committed offsets, and the leaders have the logs. For each scrape it sends
// one ListOffsets to each leader, for the high watermarks and the timestamps of the records at the
// committed offsets. It keeps the results for the next scrape: a group that does not move then costs
// few reads, and its lag stays known while a leader is away.

const (
	// leaderTimeout leaves the collector time to finish without a leader that does not respond.
	leaderTimeout = collectTimeout * 2 / 3
	// timestampLifetime is how long the timestamp at an offset is used without asking again. It
	// changes only if that record is deleted.
	timestampLifetime = time.Minute

	listOffsetsVersion = 7
)

// logEnds has what is known of the partitions that groups have committed offsets of, by topic.
type logEnds map[string]*topicEnds

type topicEnds struct {
	topic *metadata.Topic
	ends  []*logEnd // by partition; nil for those that no group has an offset of
}

type logEnd struct {
	highWatermark ids.Offset     // NoOffset if it was never known
	start         ids.Offset     // 0 if it was never known, as from an older leader
	detail        *wire.LogStart // filled in if it is not nil
	fresh         bool           // highWatermark is of this scrape
	times         recordTimes
	asked         []int64 // offsets whose timestamps this scrape asks for
}

// at returns nil for a partition that is not wanted.
func (t *topicEnds) at(partition int32) *logEnd {
	if t == nil || partition < 0 || int(partition) >= len(t.ends) {
		return nil
	}
	return t.ends[partition]
}

// recordTimes is a map by offset that allocates nothing for its first entry, which is often the only one.
type recordTimes struct {
	used   bool
	offset ids.Offset
	first  recordTime
	others map[ids.Offset]recordTime
}

func (r *recordTimes) get(offset ids.Offset) (recordTime, bool) {
	if r.used && r.offset == offset {
		return r.first, true
	}
	t, ok := r.others[offset]
	return t, ok
}

func (r *recordTimes) set(offset ids.Offset, t recordTime) {
	switch {
	case !r.used || r.offset == offset:
		r.used, r.offset, r.first = true, offset, t
	case r.others == nil:
		r.others = map[ids.Offset]recordTime{offset: t}
	default:
		r.others[offset] = t
	}
}

// recordTime is the timestamp of the first record at or after a committed offset.
type recordTime struct {
	ms    int64     // or wire.NoRecordTime
	read  time.Time // zero if it was never known
	fresh bool      // it was read in this scrape, or need not be
}

// measure asks the leaders of the groups' partitions. What it does not learn is taken from before.
func measure(ctx context.Context, b Broker, all []group.Summary, before logEnds) logEnds {
	ends, img, now := logEnds{}, b.Image(), time.Now()
	for _, summary := range all {
		for _, c := range summary.Commits {
			ends.want(img, c, before, now)
		}
	}
	ends.ask(ctx, b, ends.requests().forLagOnly(), now)
	return ends
}

// measureEnds is measure for high watermarks alone, for which no leader reads from disk.
func measureEnds(ctx context.Context, b Broker, all []group.Summary) logEnds {
	ends, img := logEnds{}, b.Image()
	for _, summary := range all {
		for _, c := range summary.Commits {
			ends.wantEnd(img, c)
		}
	}
	ends.ask(ctx, b, ends.requests().forLagOnly(), time.Now())
	return ends
}

func (e logEnds) ask(ctx context.Context, b Broker, requests offsetRequests, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for leader, req := range requests {
		asking.Go(func() {
			if resp, err := b.ListOffsets(ctx, leader, req); err == nil {
				e.take(leader, resp, now)
			}
		})
	}
	asking.Wait()
}

// wantEnd notes that the end of a partition is needed. It returns nil if there is no such partition.
func (e logEnds) wantEnd(img *metadata.Image, c group.Commit) *logEnd {
	t := e[c.Topic]
	if t == nil {
		topic, exists := img.Topic(c.Topic)
		if !exists {
			return nil
		}
		t = &topicEnds{topic: topic, ends: make([]*logEnd, len(topic.Partitions))}
		e[c.Topic] = t
	}
	if int(c.Partition) < len(t.ends) && t.ends[c.Partition] == nil {
		t.ends[c.Partition] = &logEnd{highWatermark: ids.NoOffset}
	}
	return t.at(c.Partition)
}

// want notes that the lag of a committed offset is needed.
func (e logEnds) want(img *metadata.Image, c group.Commit, before logEnds, now time.Time) {
	end := e.wantEnd(img, c)
	if end == nil {
		return
	}
	if _, wanted := end.times.get(c.Offset); wanted {
		return
	}
	var known recordTime
	earlier := before[c.Topic]
	if old := earlier.at(c.Partition); old != nil && earlier.topic.ID == e[c.Topic].topic.ID {
		end.highWatermark, end.start = old.highWatermark, old.start
		known, _ = old.times.get(c.Offset)
	}
	known.fresh = known.ms != wire.NoRecordTime && now.Sub(known.read) < timestampLifetime
	end.times.set(c.Offset, known)
	if !known.fresh {
		end.asked = append(end.asked, int64(c.Offset))
	}
}

// offsetRequests has a request for each leader.
type offsetRequests map[ids.NodeID]*kmsg.ListOffsetsRequest

// requests takes the topics in the map's random order, and begins each at a random partition, so that
// the same ones are not left out every time that a leader runs out of time.
func (e logEnds) requests() offsetRequests {
	requests := offsetRequests{}
	for name, t := range e {
		first := rand.IntN(len(t.ends) + 1)
		for i := range t.ends {
			number := (first + i) % len(t.ends)
			if end := t.ends[number]; end != nil {
				requests.add(t.topic.Partitions[number].Leader, name, int32(number), end.asked)
			}
		}
	}
	return requests
}

// forLagOnly spares the leaders the details of a wire.LogStart, which cost more than all the rest.
func (r offsetRequests) forLagOnly() offsetRequests {
	for _, req := range r {
		wire.AskStartOnly(&req.UnknownTags)
	}
	return r
}

// add must get the partitions of a topic one after the other.
func (r offsetRequests) add(leader ids.NodeID, topic string, number int32, timed []int64) {
	if leader == ids.NoNode {
		return
	}
	req := r[leader]
	if req == nil {
		req = kmsg.NewPtrListOffsetsRequest()
		req.Version = listOffsetsVersion
		r[leader] = req
	}
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != topic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic})
	}
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = number, partition.TimestampLatest
	if len(timed) > 0 {
		wire.SetRecordTimes(&p.UnknownTags, timed)
	}
	last := &req.Topics[len(req.Topics)-1]
	last.Partitions = append(last.Partitions, p)
}

// take changes only the entries of one leader, so it may run for several at once.
func (e logEnds) take(leader ids.NodeID, resp *kmsg.ListOffsetsResponse, now time.Time) {
	for _, listed := range resp.Topics {
		t := e[listed.Topic]
		for i := range listed.Partitions {
			p := &listed.Partitions[i]
			if end := t.at(p.Partition); end != nil && t.topic.Partitions[p.Partition].Leader == leader && p.ErrorCode == 0 {
				end.take(p, now)
			}
		}
	}
}

func (e *logEnd) take(p *kmsg.ListOffsetsResponseTopicPartition, now time.Time) {
	e.highWatermark, e.fresh = ids.Offset(p.Offset), true
	if p.Timestamp >= 0 { // see wire.AskStartOnly
		e.start = ids.Offset(p.Timestamp)
	} else if start, ok := wire.AttachedLogStart(&p.UnknownTags); ok {
		e.start = ids.Offset(start.Offset)
		if e.detail != nil {
			*e.detail = start
		}
	}
	if len(e.asked) == 0 {
		return
	}
	times := wire.RecordTimes(&p.UnknownTags)
	for i := range min(len(times), len(e.asked)) {
		e.times.set(ids.Offset(e.asked[i]), recordTime{ms: times[i], read: now, fresh: true})
	}
}

// lag returns NaN for what is not known. fresh is false if a value is missing or of an earlier scrape.
func (e logEnds) lag(c group.Commit, now time.Time) (records, seconds float64, fresh bool) {
	end := e[c.Topic].at(c.Partition)
	switch {
	case end == nil || end.highWatermark == ids.NoOffset:
		return math.NaN(), math.NaN(), false
	case end.next(c) >= end.highWatermark:
		return 0, 0, end.fresh
	}
	records = float64(end.highWatermark - end.next(c))
	first, _ := end.times.get(c.Offset)
	switch {
	case first.read.IsZero():
		seconds = math.NaN()
	case first.ms >= 0:
		seconds = float64(max(0, now.UnixMilli()-first.ms)) / 1e3
	}
	return records, seconds, end.fresh && first.fresh
}

// next returns the first offset that a group can still read.
func (e *logEnd) next(c group.Commit) ids.Offset { return max(c.Offset, e.start) }
