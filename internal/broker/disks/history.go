package disks

import (
	"maps"
	"time"

	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/storage/log"
)

const (
	// logMemory is how long the peak of a replica is remembered: longer than the cycle of a day.
	logMemory = 25 * time.Hour
	// otherMemory is the same for other files.
	otherMemory = 15 * time.Minute
	// burstBytes is the free space above which a borrowed disk can take the bursts of other programs.
	burstBytes = 5 << 30
	// restTime is how long after a move, an operator's too, a replica does not move to even out disks.
	restTime = 24 * time.Hour
)

// history is what a Keeper remembers of sizes. That of a replica follows it from disk to disk, so a
// move is no growth, and the forecasts of both disks are right as soon as it ends.
type history struct {
	clock    clock
	recorded time.Time                         // when the sizes were last taken
	replicas map[replica.PartitionKey]*tracked // those that are not empty
	others   map[string]*otherFiles            // by the first directory of a disk
}

// otherFiles follows what a disk holds beside records. That includes indexes and snapshots, which stop
// growing when their logs do. So up to one overheadShare of the logs' growth does not count.
type otherFiles struct {
	series
	logsFirst int64 // the bytes of all logs on the disk when it was first seen
	logsGrown int64 // the most by which they have exceeded that
}

const overheadShare = 8

type tracked struct {
	series
	dir         string
	seen, moved time.Time
	// countFrom is when the peak is known, if the log was already in its sawtooth when it was first seen.
	countFrom time.Time
	inSync    bool
}

func keyOf(l *log.Log) replica.PartitionKey {
	return replica.PartitionKey{Topic: l.TopicID(), Partition: l.TopicPartition().Partition}
}

// record adds the sizes of a view. retentionCheck is log.retention.check.interval.ms.
func (h *history) record(v *view, retentionCheck time.Duration, inSync func(replica.PartitionKey) bool) {
	h.recorded = v.at
	scales := h.clock.advance(v.at)
	for _, r := range v.replicas {
		key := keyOf(r.log)
		if r.Bytes == 0 && h.replicas[key] == nil {
			continue
		}
		t := h.track(r, v.at, retentionCheck)
		wasInSync := t.inSync
		t.inSync = inSync(key) // a replica that catches up grows faster than its partition
		t.observe(r.Kept(), wasInSync && t.inSync && !v.at.Before(t.countFrom))
		t.review(v.at, logMemory)
		t.mark(scales)
	}
	maps.DeleteFunc(h.replicas, func(_ replica.PartitionKey, t *tracked) bool { return !t.seen.Equal(v.at) })

	others := make(map[string]*otherFiles, len(v.disks))
	for _, d := range v.disks {
		s, known := h.others[d.name()]
		if !known {
			s = &otherFiles{series: series{foreign: true, peak: d.otherBytes, reviewed: v.at}, logsFirst: d.logBytes()}
		}
		s.logsGrown = max(s.logsGrown, d.logBytes()-s.logsFirst)
		s.observe(d.otherBytes-s.logsGrown/overheadShare, true)
		s.bursty = d.borrowed() && d.Free > burstBytes
		s.review(v.at, otherMemory)
		s.mark(scales)
		others[d.name()] = s
	}
	h.others = others
}

// track returns the entry of a replica, with its place and its retention brought up to date.
func (h *history) track(r *held, now time.Time, retentionCheck time.Duration) *tracked {
	limit := boundOf(r.log.Config(), retentionCheck)
	t := h.replicas[keyOf(r.log)]
	if t == nil {
		t = &tracked{series: series{reviewed: now, bound: limit}, dir: r.dir.Path}
		if r.log.LocalStartOffset() > 0 || r.log.CleanedOffset() > 0 {
			t.peak = r.Kept() + min(r.Kept(), limit.segment)
			t.countFrom = now.Add(2 * retentionCheck)
		}
		h.replicas[keyOf(r.log)] = t
	}
	if t.bound != limit {
		t.bound = limit
		t.peak = r.Kept()
	}
	if t.dir != r.dir.Path {
		t.dir = r.dir.Path
		t.moved = now
	}
	if r.log.LocalStartOffset() > 0 {
		t.trim()
	}
	t.seen = now
	return t
}

func boundOf(cfg log.Config, retentionCheck time.Duration) bound {
	deleteDelay := time.Duration(min(cfg.FileDeleteDelayMs, logMemory.Milliseconds())) * time.Millisecond
	return bound{
		limited: cfg.DeletePolicy,
		bytes:   cfg.RetentionBytes,
		ms:      cfg.RetentionMs,
		segment: int64(cfg.SegmentBytes),
		lag:     retentionCheck + deleteDelay,
	}
}

// project gives a disk and its replicas their growth.
func (h *history) project(d *disk, now time.Time) {
	var all []*series
	var known []*held
	for _, r := range d.replicas {
		if t := h.replicas[keyOf(r.log)]; t != nil {
			r.resting = now.Sub(t.moved) < restTime
			all = append(all, &t.series)
			known = append(known, r)
		}
	}
	if other := h.others[d.name()]; other != nil {
		all = append(all, &other.series)
	}
	trends := h.clock.trends(h.recorded, all, d.Headroom()+d.droppedBytes) // bound.lag allows for those
	d.forecast = forecast(trends)
	chosen := forPlans(trends)
	d.Horizon = chosen.horizon()
	for i := range all {
		d.Growth += chosen.meanRate(i)
	}
	for i, r := range known {
		r.Growth = chosen.meanRate(i)
	}
}
