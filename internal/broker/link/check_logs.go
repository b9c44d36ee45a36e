package link

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// localStart asks for the first offset that is not only in tiered storage.
	localStart pair.Bound = -4
	// One fetch samples sampleBytes of a partition, or its first batch. All samples together end at samplesMax,
	// or once they have sampledBytesMax.
	sampleBytes     = 32 << 10
	samplesMax      = 2000
	sampledBytesMax = 64 << 20
	// samplers is how many samples are under way at once.
	samplers = 16
)

var (
	unreadable = findingKind{blocks: true, more: "with partitions that cannot be read"}
	oldFormat  = findingKind{blocks: true, more: "with an old message format"}
	tiered     = findingKind{more: "with records that are only in the source's tiered storage"}

	errNoLeader = errors.New("it has no leader on the source that this broker can reach")
)

// A sourceLog is what a check knows of one partition of the source.
type sourceLog struct {
	copied
	partition int32
	err       error // why it cannot be read

	// The source's disk has the offsets from local up to end. The copy goes on at from.
	start, local, from, end ids.Offset
	diskBytes               int64 // -1 if unknown
	sample                  sample
}

// A sample is the whole batches that one fetch has returned.
type sample struct {
	bytes, offsets int64
	old            bool // they begin with message format v0 or v1
}

func (l *sourceLog) leader() int32 { return l.source.Partitions[l.partition].Leader }

func (l *sourceLog) name() ids.TopicPartition {
	return ids.TopicPartition{Topic: l.source.Name, Partition: l.partition}
}

func readable(logs []*sourceLog) []*sourceLog {
	return slices.DeleteFunc(slices.Clone(logs), func(l *sourceLog) bool { return l.err != nil })
}

// readLogs returns the partitions of the topics, in their order.
func (in *inspection) readLogs(ctx context.Context, copies []copied) (logs []*sourceLog) {
	for _, c := range copies {
		for i, p := range c.source.Partitions {
			l := &sourceLog{copied: c, partition: int32(i), diskBytes: -1}
			if p.Leader < 0 || in.unreachable[p.Leader] {
				l.err = errNoLeader
			}
			logs = append(logs, l)
		}
	}
	for _, step := range []func(context.Context, []*sourceLog){in.readBounds, in.readProgress, in.readRights, in.readSizes, in.readSamples} {
		in.step(ctx, func(ctx context.Context) { step(ctx, readable(logs)) })
	}
	in.checkLogs(logs)
	return logs
}

// listOffsets returns the offset of each log, in their order.
func (in *inspection) listOffsets(ctx context.Context, logs []*sourceLog, bound pair.Bound) []pair.Listed {
	names := make([]ids.TopicPartition, len(logs))
	for i, l := range logs {
		names[i] = l.name()
	}
	byName := pair.ListOffsets(ctx, in.pair.Source, names, bound)
	listed := make([]pair.Listed, len(logs))
	for i, name := range names {
		listed[i] = byName[name]
	}
	return listed
}

func (in *inspection) readBounds(ctx context.Context, logs []*sourceLog) {
	starts := in.listOffsets(ctx, logs, pair.Start)
	ends := in.listOffsets(ctx, logs, pair.End)
	var inTiers []*sourceLog
	for i, l := range logs {
		l.err = cmp.Or(starts[i].Err, ends[i].Err)
		l.start = starts[i].Offset
		l.local = l.start
		l.from = l.start
		l.end = ends[i].Offset
		if l.err == nil && l.source.Config("remote.storage.enable") == "true" {
			inTiers = append(inTiers, l)
		}
	}
	var failed error
	for i, local := range in.listOffsets(ctx, inTiers, localStart) {
		failed = cmp.Or(failed, local.Err)
		inTiers[i].local = max(inTiers[i].start, local.Offset)
	}
	if failed != nil {
		in.unchecked("how much is only in the source's tiered storage", failed)
	}
}

// readProgress leaves out what has been copied. A partition whose leader here does not respond counts whole.
func (in *inspection) readProgress(ctx context.Context, logs []*sourceLog) {
	logs = slices.DeleteFunc(logs, func(l *sourceLog) bool { return l.target == nil || int(l.partition) >= len(l.target.Partitions) })
	var topics []ids.TopicID
	for _, l := range logs {
		topics = append(topics, l.target.ID)
	}
	g := in.gather(ctx, in.send, inquiry{Topics: slices.Compact(topics)})
	for _, l := range logs {
		if leader, err := g.leader(l.target, int(l.partition)); err == nil {
			l.from = min(max(l.from, leader.End), l.end)
		}
	}
}

// askLeaders calls ask for all leaders at once, each with its logs.
func askLeaders(logs []*sourceLog, ask func(leader int32, led []*sourceLog)) {
	byLeader := make(map[int32][]*sourceLog)
	for _, l := range logs {
		byLeader[l.leader()] = append(byLeader[l.leader()], l)
	}
	var asking sync.WaitGroup
	for leader, led := range byLeader {
		asking.Go(func() { ask(leader, led) })
	}
	asking.Wait()
}

// addToFetch asks for up to size bytes of the log. The request must not have its topic yet.
func (l *sourceLog) addToFetch(req *kmsg.FetchRequest, offset ids.Offset, size int32) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = l.partition
	p.FetchOffset = int64(offset)
	p.PartitionMaxBytes = size
	req.MaxBytes = size
	req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: l.source.Name, TopicID: l.source.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}})
}

// readRights fetches one byte from the end of one partition of each topic.
func (in *inspection) readRights(ctx context.Context, logs []*sourceLog) {
	var denied sync.Map // of *pair.SourceTopic
	firsts := slices.CompactFunc(slices.Clone(logs), func(a, b *sourceLog) bool { return a.source == b.source })
	askLeaders(firsts, func(leader int32, led []*sourceLog) {
		req := kmsg.NewPtrFetchRequest()
		asked := make(map[any]*pair.SourceTopic) // by name and by id, of which a response has one
		for _, l := range led {
			l.addToFetch(req, l.end, 1)
			asked[l.source.Name] = l.source
			asked[l.source.ID] = l.source
		}
		resp, err := req.RequestWith(ctx, in.pair.Source.Broker(int(leader)))
		if err == nil && len(resp.Topics) == 0 {
			err = cmp.Or(kerr.ErrorForCode(resp.ErrorCode), error(kerr.ThrottlingQuotaExceeded))
		}
		if err != nil {
			in.unchecked("whether the link's user may read every topic", err)
			return
		}
		for _, t := range resp.Topics {
			if len(t.Partitions) > 0 && t.Partitions[0].ErrorCode == kerr.TopicAuthorizationFailed.Code {
				denied.Store(cmp.Or(asked[t.Topic], asked[ids.TopicID(t.TopicID)]), true)
			}
		}
	})
	for _, l := range logs {
		if _, ok := denied.Load(l.source); ok {
			l.err = pair.ExplainTopicError(kerr.TopicAuthorizationFailed.Code, "Read")
		}
	}
}

// readSizes leaves diskBytes unknown where the source does not tell it.
func (in *inspection) readSizes(ctx context.Context, logs []*sourceLog) {
	askLeaders(logs, func(leader int32, led []*sourceLog) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		asked := make(map[ids.TopicPartition]*sourceLog)
		for i, l := range led {
			if i == 0 || l.source != led[i-1].source {
				req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: l.source.Name})
			}
			last := &req.Topics[len(req.Topics)-1]
			last.Partitions = append(last.Partitions, l.partition)
			asked[l.name()] = l
		}
		resp, err := req.RequestWith(ctx, in.pair.Source.Broker(int(leader)))
		if err != nil {
			return
		}
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					// Hosted services report 0 for logs that have records.
					if l := asked[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}]; l != nil && !p.IsFuture && p.Size > 0 {
						l.diskBytes = p.Size
					}
				}
			}
		}
	})
}

// readSamples fetches from where the copy goes on: first in one partition of each topic, then in the next.
func (in *inspection) readSamples(ctx context.Context, logs []*sourceLog) {
	logs = slices.DeleteFunc(logs, func(l *sourceLog) bool { return l.from >= l.end })
	slices.SortStableFunc(logs, func(a, b *sourceLog) int { return cmp.Compare(a.partition, b.partition) })
	budget := in.throttled(sampledBytesMax)
	var next, bytes, sampled atomic.Int64
	var sampling sync.WaitGroup
	for range samplers {
		sampling.Go(func() {
			for i := next.Add(1) - 1; i < int64(min(len(logs), samplesMax)) && bytes.Load() < budget; i = next.Add(1) - 1 {
				l := logs[i]
				l.sample = in.fetchSample(ctx, l, l.from, sampleBytes)
				bytes.Add(l.sample.bytes)
				if l.sample != (sample{}) {
					sampled.Add(1)
				}
			}
		})
	}
	sampling.Wait()
	if int(sampled.Load()) < len(logs) {
		in.remark("The message format was checked in %d of the %d partitions that have records to copy.", sampled.Load(), len(logs))
	}
}

// throttled bounds what a step fetches by what the link may fetch in a second, but allows for a large batch.
func (in *inspection) throttled(bytes int64) int64 {
	if throttle := in.pair.Spec.BytesPerSecond; throttle > 0 {
		return min(bytes, max(throttle, 1<<20))
	}
	return bytes
}

// fetchSample returns the zero sample if the fetch fails.
func (in *inspection) fetchSample(ctx context.Context, l *sourceLog, offset ids.Offset, size int32) (s sample) {
	req := kmsg.NewPtrFetchRequest()
	l.addToFetch(req, offset, size)
	resp, err := req.RequestWith(ctx, in.pair.Source.Broker(int(l.leader())))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return s
	}
	p := &resp.Topics[0].Partitions[0]
	if _, s.old = record.OldFormat(p.RecordBatches); s.old {
		return s
	}
	for b := range kclient.Split(p, false, true).All() {
		s.bytes += int64(len(b))
		s.offsets = int64(b.NextOffset() - offset)
	}
	return s
}

// checkLogs makes one finding of each kind for a topic.
func (in *inspection) checkLogs(logs []*sourceLog) {
	type reported struct {
		topic *pair.SourceTopic
		kind  findingKind
	}
	seen := make(map[reported]bool)
	for _, l := range logs {
		report := func(kind findingKind, format string, args ...any) {
			if key := (reported{topic: l.source, kind: kind}); !seen[key] {
				seen[key] = true
				in.about(in.pair.Spec.TargetName(l.source.Name), kind, format, args...)
			}
		}
		switch {
		case l.err != nil:
			report(unreadable, "partition %d cannot be read: %v", l.partition, l.err)
		case l.sample.old:
			report(oldFormat, "partition %d has message format v0 or v1 at offset %d, and a link copies only v2; "+
				"use the mirror connector for this topic, or wait until those records have expired", l.partition, l.from)
		case l.from < l.local:
			report(tiered, "the offsets %d to %d of partition %d are only in the source's tiered storage; "+
				"they are copied, but are not in the size and the time", l.from, l.local-1, l.partition)
		}
	}
}
