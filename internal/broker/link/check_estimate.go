package link

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// The rate is measured with fetches of rateFetchBytes, for rateTime or until they have rateBytesMax.
	rateTime       = time.Second
	rateFetchBytes = 4 << 20
	rateBytesMax   = 64 << 20
	// growthFrom is the time of a copy from which it is worth a rateTime to see how fast the source grows.
	growthFrom = time.Minute
)

var expiring = findingKind{more: "with a retention that is shorter than the copy takes"}

// A scale turns offsets into bytes.
type scale struct {
	byTopic map[*pair.SourceTopic]sample
	all     sample
}

func newScale(logs []*sourceLog) scale {
	s := scale{byTopic: make(map[*pair.SourceTopic]sample)}
	for _, l := range logs {
		topic := s.byTopic[l.source]
		for _, sum := range []*sample{&topic, &s.all} {
			sum.bytes += l.sample.bytes
			sum.offsets += l.sample.offsets
		}
		s.byTopic[l.source] = topic
	}
	return s
}

// bytes returns the size of a number of offsets of a log, or -1.
func (s scale) bytes(l *sourceLog, offsets ids.Offset) int64 {
	if offsets <= 0 {
		return 0
	}
	for _, known := range []sample{{bytes: l.diskBytes, offsets: int64(l.end - l.local)}, l.sample, s.byTopic[l.source], s.all} {
		if known.bytes > 0 && known.offsets > 0 {
			return int64(float64(known.bytes) * float64(offsets) / float64(known.offsets))
		}
	}
	return -1
}

// remaining returns how many offsets on the source's disk are not copied yet.
func (l *sourceLog) remaining() ids.Offset { return l.end - max(l.from, l.local) }

// estimate sets the numbers of a check, and makes the findings that depend on them.
func (in *inspection) estimate(ctx context.Context, logs []*sourceLog, checked *linkapi.Checked) {
	checked.Partitions = len(logs)
	checked.Topics = len(slices.CompactFunc(slices.Clone(logs), func(a, b *sourceLog) bool { return a.source == b.source }))
	sizes := newScale(logs)
	bytes, replicated := in.sumSizes(logs, sizes)
	checked.Bytes = bytes
	logs = readable(logs)
	in.step(ctx, func(ctx context.Context) { checked.BytesPerSecond = in.measureRate(ctx, logs, sizes) })
	if bytes == 0 {
		checked.EstimateMs = 0
	}
	if bytes <= 0 {
		return
	}
	in.step(ctx, func(ctx context.Context) { in.checkDisks(ctx, replicated) })
	rate := checked.BytesPerSecond
	if rate <= 0 {
		return
	}
	if float64(bytes)/float64(rate) >= growthFrom.Seconds() {
		in.step(ctx, func(ctx context.Context) { rate -= in.measureGrowth(ctx, logs, sizes) })
	}
	if rate <= 0 {
		in.warn("the source's topics grow by %s/s now, and the link copies about %s/s, so it may never catch up; raise its throttle or its connections",
			prose.Bytes(checked.BytesPerSecond-rate), prose.Bytes(checked.BytesPerSecond))
		return
	}
	checked.EstimateMs = max(1, int64(1000*float64(bytes)/float64(rate)))
	in.checkRetention(logs, checked.EstimateMs)
}

// sumSizes returns what remains to be copied, or -1, and what that takes here with all replicas.
func (in *inspection) sumSizes(logs []*sourceLog, sizes scale) (bytes, replicated int64) {
	var sampled, unknown, replicas int
	for i, l := range logs {
		if i == 0 || l.source != logs[i-1].source {
			replicas = in.replicasOf(l.copied)
		}
		size := sizes.bytes(l, l.remaining())
		if l.err != nil || size < 0 {
			unknown++
			continue
		}
		if size > 0 && l.diskBytes < 0 {
			sampled++
		}
		bytes += size
		replicated += size * int64(replicas)
	}
	if sampled > 0 {
		in.remark("The size of %s is estimated from samples; with Describe on the source's cluster, the link's user can read it.", prose.Count(sampled, "partition"))
	}
	if unknown > 0 && bytes == 0 {
		return -1, 0
	}
	if unknown > 0 {
		in.remark("The size and the time leave out %s that could not be read.", prose.Count(unknown, "partition"))
	}
	return bytes, replicated
}

// measureRate reads the largest log of each leader for a moment. It returns bytes per second, or -1.
func (in *inspection) measureRate(ctx context.Context, logs []*sourceLog, sizes scale) int64 {
	budget := in.throttled(rateBytesMax)
	var bytes atomic.Int64
	began := time.Now()
	askLeaders(logs, func(_ int32, led []*sourceLog) {
		l := slices.MaxFunc(led, func(a, b *sourceLog) int {
			return cmp.Compare(sizes.bytes(a, a.remaining()), sizes.bytes(b, b.remaining()))
		})
		for offset := l.end - l.remaining(); offset < l.end && bytes.Load() < budget && time.Since(began) < rateTime; {
			s := in.fetchSample(ctx, l, offset, int32(min(rateFetchBytes, budget)))
			if s.offsets <= 0 {
				return
			}
			bytes.Add(s.bytes)
			offset += ids.Offset(s.offsets)
		}
	})
	if bytes.Load() == 0 {
		return -1
	}
	elapsed := max(time.Since(began), time.Microsecond) // a coarse clock may not have moved
	rate := max(1, int64(float64(bytes.Load())/elapsed.Seconds()))
	return min(rate, cmp.Or(in.pair.Spec.BytesPerSecond, rate))
}

// measureGrowth returns the bytes per second that are written to the logs.
func (in *inspection) measureGrowth(ctx context.Context, logs []*sourceLog, sizes scale) int64 {
	began := time.Now()
	before := in.listOffsets(ctx, logs, pair.End)
	kclient.Sleep(ctx, rateTime)
	elapsed := time.Since(began)
	var bytes int64
	for i, after := range in.listOffsets(ctx, logs, pair.End) {
		if before[i].Err == nil && after.Err == nil {
			bytes += max(0, sizes.bytes(logs[i], after.Offset-before[i].Offset))
		}
	}
	return int64(float64(bytes) / elapsed.Seconds())
}

func (in *inspection) checkRetention(logs []*sourceLog, estimateMs int64) {
	logs = slices.DeleteFunc(slices.Clone(logs), func(l *sourceLog) bool { return l.from >= l.end })
	takes := prose.Duration(time.Duration(min(estimateMs, 1<<40)) * time.Millisecond)
	for _, l := range slices.CompactFunc(logs, func(a, b *sourceLog) bool { return a.source == b.source }) {
		for _, limit := range []struct{ policy, config, lost string }{
			{policy: "delete", config: "retention.ms", lost: "records"},
			{policy: "compact", config: "delete.retention.ms", lost: "tombstones"},
		} {
			ms, err := strconv.ParseInt(l.source.Config(limit.config), 10, 64)
			if err == nil && ms >= 0 && ms < estimateMs && strings.Contains(l.source.Config("cleanup.policy"), limit.policy) {
				in.about(in.pair.Spec.TargetName(l.source.Name), expiring, "the copy takes about %s, and with %s=%d the source may remove %s "+
					"before they are copied; raise it there until the link has caught up", takes, limit.config, ms, limit.lost)
			}
		}
	}
}

// checkDisks compares what the copies take with the room on all brokers together.
func (in *inspection) checkDisks(ctx context.Context, needed int64) {
	if in.pair.Spec.TopicConfigs["remote.storage.enable"] == "true" {
		return
	}
	var usable int64
	for b := range in.cfg.Image().Brokers() {
		if !b.Active() {
			continue
		}
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Topics = []kmsg.DescribeLogDirsRequestTopic{}
		resp, err := req.RequestWith(ctx, in.pair.Target.Broker(int(b.ID)))
		if err == nil && !slices.ContainsFunc(resp.Dirs, func(d kmsg.DescribeLogDirsResponseDir) bool { return d.UsableBytes >= 0 }) {
			err = errors.New("a broker does not know the room on its disks")
		}
		if err != nil {
			in.unchecked("whether the disks here have room", err)
			return
		}
		for _, dir := range resp.Dirs {
			usable += max(0, dir.UsableBytes)
		}
	}
	if needed > usable {
		in.block("the copies take %s with their replicas, and the disks here have %s free; add disks, select fewer topics, or tier the copies",
			prose.Bytes(needed), prose.Bytes(usable))
	}
}
