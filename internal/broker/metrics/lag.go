package metrics

import (
	"context"
	"math"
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

// logEnds has what is known of the partitions that groups have committed offsets of.
type logEnds map[ids.TopicPartition]*logEnd

type logEnd struct {
	topic         ids.TopicID
	leader        ids.NodeID
	highWatermark ids.Offset    // NoOffset if it was never known
	start         wire.LogStart // zero if it was never known, as from an older leader
	fresh         bool          // highWatermark is of this scrape
	times         map[ids.Offset]recordTime
	asked         []int64 // offsets whose timestamps this scrape asks for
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
	ends.ask(ctx, b, now)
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
	ends.ask(ctx, b, time.Now())
	return ends
}

func (e logEnds) ask(ctx context.Context, b Broker, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for leader, req := range e.requests() {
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
	tp := ids.TopicPartition{Topic: c.Topic, Partition: c.Partition}
	end := e[tp]
	if end == nil {
		t, exists := img.Topic(c.Topic)
		if !exists || int(c.Partition) >= len(t.Partitions) {
			return nil
		}
		end = &logEnd{topic: t.ID, leader: t.Partitions[c.Partition].Leader, highWatermark: ids.NoOffset}
		e[tp] = end
	}
	return end
}

// want notes that the lag of a committed offset is needed.
func (e logEnds) want(img *metadata.Image, c group.Commit, before logEnds, now time.Time) {
	end, old := e.wantEnd(img, c), before[ids.TopicPartition{Topic: c.Topic, Partition: c.Partition}]
	if end == nil {
		return
	}
	if end.times == nil {
		end.times = map[ids.Offset]recordTime{}
	}
	if _, wanted := end.times[c.Offset]; wanted {
		return
	}
	var known recordTime
	if old != nil && old.topic == end.topic {
		end.highWatermark, end.start, known = old.highWatermark, old.start, old.times[c.Offset]
	}
	known.fresh = known.ms != wire.NoRecordTime && now.Sub(known.read) < timestampLifetime
	end.times[c.Offset] = known
	if !known.fresh {
		end.asked = append(end.asked, int64(c.Offset))
	}
}

// requests returns the request for each leader. Partitions come in the map's random order, so that
// the same ones are not left out every time that a leader runs out of time.
func (e logEnds) requests() map[ids.NodeID]*kmsg.ListOffsetsRequest {
	type topicAt struct {
		leader ids.NodeID
		topic  string
	}
	requests, index := map[ids.NodeID]*kmsg.ListOffsetsRequest{}, map[topicAt]int{}
	for tp, end := range e {
		if end.leader == ids.NoNode {
			continue
		}
		req := requests[end.leader]
		if req == nil {
			req = kmsg.NewPtrListOffsetsRequest()
			req.Version = listOffsetsVersion
			requests[end.leader] = req
		}
		i, listed := index[topicAt{end.leader, tp.Topic}]
		if !listed {
			i = len(req.Topics)
			index[topicAt{end.leader, tp.Topic}] = i
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = tp.Partition, partition.TimestampLatest
		if len(end.asked) > 0 {
			wire.SetRecordTimes(&p.UnknownTags, end.asked)
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
	}
	return requests
}

// take changes only the entries of one leader, so it may run for several at once.
func (e logEnds) take(leader ids.NodeID, resp *kmsg.ListOffsetsResponse, now time.Time) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			end := e[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
			if end == nil || end.leader != leader || p.ErrorCode != 0 {
				continue
			}
			end.highWatermark, end.fresh = ids.Offset(p.Offset), true
			if start, ok := wire.AttachedLogStart(&p.UnknownTags); ok {
				end.start = start
			}
			times := wire.RecordTimes(&p.UnknownTags)
			for j := range min(len(times), len(end.asked)) {
				end.times[ids.Offset(end.asked[j])] = recordTime{times[j], now, true}
			}
		}
	}
}

// lag returns NaN for what is not known. fresh is false if a value is missing or of an earlier scrape.
func (e logEnds) lag(c group.Commit, now time.Time) (records, seconds float64, fresh bool) {
	end := e[ids.TopicPartition{Topic: c.Topic, Partition: c.Partition}]
	switch {
	case end == nil || end.highWatermark == ids.NoOffset:
		return math.NaN(), math.NaN(), false
	case end.next(c) >= end.highWatermark:
		return 0, 0, end.fresh
	}
	records, first := float64(end.highWatermark-end.next(c)), end.times[c.Offset]
	switch {
	case first.read.IsZero():
		seconds = math.NaN()
	case first.ms >= 0:
		seconds = float64(max(0, now.UnixMilli()-first.ms)) / 1e3
	}
	return records, seconds, end.fresh && first.fresh
}

// next returns the first offset that a group can still read.
func (e *logEnd) next(c group.Commit) ids.Offset { return max(c.Offset, ids.Offset(e.start.Offset)) }
