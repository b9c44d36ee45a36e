package group

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// gapLifetime is how long a gap is reported after it last grew. It spans a weekend.
	gapLifetime = 72 * time.Hour
	// commitPatience is how long a group with members may stay below the log start before that is a
	// gap. Its members may have read the deleted records, and be about to commit them.
	commitPatience = time.Minute
	// expiredMax is how many expired offsets a shard remembers.
	expiredMax = 2000
)

// LogRanges tells a shard what the leaders hold of the partitions that groups have offsets of. It has no reply.
type LogRanges struct {
	Asked, Received time.Time // the leaders responded between these
	Ranges          map[ids.TopicPartition]LogRange
}

// timeOf returns between which times something happened whose age, rounded down, a leader has reported.
func (l *LogRanges) timeOf(ageMs int64) (earliestMs, latestMs int64) {
	return l.Asked.UnixMilli() - ageMs - 1, l.Received.UnixMilli() - ageMs
}

// LogRange is a partition of LogRanges.
type LogRange struct {
	wire.LogStart
	End int64 // the high watermark
}

// gapFinder is the soft state with which a shard finds the records that groups have missed. The gaps
// themselves are stored with the committed offsets, and every commit carries them on.
//
// Committed offsets and log ranges alone cannot tell a group that skipped deleted records from one
// that read them just before. So the leaders report the fetches that they rejected, and trails tell
// which groups stood before the gap at that time. Likewise they report where their logs ended when they
// took over, and trails tell which groups stood beyond that.
type gapFinder struct {
	trails  map[groupPartition]trail
	belowMs map[groupPartition]int64  // since when an offset has been seen below the log start
	unsaved map[groupPartition]string // gaps that no replayed record has yet, encoded
	expired map[groupPartition]expiredOffset
	// expiredOrder has the keys of expired, the oldest first, and may have some that are gone.
	expiredOrder []groupPartition

	lost       lostTopics
	beginnings map[groupPartition]*beginning
}

type expiredOffset struct {
	topicID ids.TopicID
	offset  int64
}

func newGapFinder() gapFinder {
	return gapFinder{
		belowMs: make(map[groupPartition]int64),
		trails:  make(map[groupPartition]trail),
		unsaved: make(map[groupPartition]string),
		expired: make(map[groupPartition]expiredOffset),

		beginnings: make(map[groupPartition]*beginning),
	}
}

func (s *Shard) offsetAt(key groupPartition) *committedOffset {
	return s.offsets.get(key.group, key.tp.Topic, key.tp.Partition)
}

// storeOffset makes a replayed offset the committed one.
func (s *Shard) storeOffset(key groupPartition, c committedOffset) {
	old := s.offsetAt(key)
	if old != nil && !sameTopic(old.topicID, c.topicID) {
		s.gaps.forget(key)
		old = nil
	}
	if s.loaded {
		s.gaps.trails[key] = s.gaps.trails[key].extend(old, &c)
		s.logNewGaps(key, old, &c)
	}
	if s.gaps.unsaved[key] == c.gaps.String() {
		delete(s.gaps.unsaved, key)
	}
	if b := s.gaps.beginnings[key]; b != nil {
		b.noteCommit(&c)
	}
	s.gaps.lost.remove(key.group, key.tp.Topic)
	delete(s.gaps.expired, key)
	s.offsets.put(key.group, key.tp.Topic, key.tp.Partition, c)
}

// removeOffset applies a tombstone. A tombstone does not say why it was written, so that of an
// offset which is old enough counts as its expiry.
func (s *Shard) removeOffset(key groupPartition, timestampMs int64) {
	rule := offsetExpiry{nowMs: timestampMs, retentionMs: s.cfg().OffsetsRetentionMs}
	if c := s.offsetAt(key); c != nil && c.offset >= 0 && rule.expired(c, offsetRetention{}) && !s.follows(c) {
		s.gaps.noteExpiry(key, expiredOffset{topicID: c.topicID, offset: c.offset})
		if s.loaded {
			s.logger.Info("committed offset expired; the group's next consumer starts as auto.offset.reset says",
				"group", key.group, "topic_partition", key.tp.String(), "offset", c.offset)
		}
	}
	if c := s.offsetAt(key); c != nil && !c.isOf(presentID(s.image(), key.tp.Topic)) && !isParked(key.tp.Topic) {
		s.gaps.lost.add(key.group, key.tp.Topic)
	}
	s.gaps.forget(key)
	s.offsets.remove(key.group, key.tp.Topic, key.tp.Partition)
}

func (f *gapFinder) forget(key groupPartition) {
	delete(f.trails, key)
	delete(f.belowMs, key)
	delete(f.unsaved, key)
}

func (f *gapFinder) noteExpiry(key groupPartition, e expiredOffset) {
	if len(f.expiredOrder) == expiredMax {
		delete(f.expired, f.expiredOrder[0])
		f.expiredOrder = f.expiredOrder[1:]
	}
	f.expired[key] = e
	f.expiredOrder = append(f.expiredOrder, key)
}

func (s *Shard) logNewGaps(key groupPartition, old, c *committedOffset) {
	var known []wire.Gap
	if old != nil {
		if old.gaps == c.gaps {
			return
		}
		known = wire.DecodeGaps(old.gaps.String())
	}
	for _, gap := range wire.DecodeGaps(c.gaps.String()) {
		if !slices.Contains(known, gap) {
			s.logger.Warn("consumer group has missed records; moldau group describe says more",
				"group", key.group, "topic_partition", key.tp.String(), "reason", gap.Reason.String(), "first_offset", gap.From, "last_offset", gap.To-1)
		}
	}
}

// gapsOf returns the gaps of a committed offset, saved or not.
func (s *Shard) gapsOf(key groupPartition, c *committedOffset) []wire.Gap {
	return wire.DecodeGaps(cmp.Or(s.gaps.unsaved[key], c.gaps.String()))
}

// gapsToCarry returns the encoded gaps that a new commit is stored with.
func (s *Shard) gapsToCarry(key groupPartition, next *committedOffset) string {
	if old := s.offsetAt(key); old != nil && sameTopic(old.topicID, next.topicID) {
		return wire.EncodeGaps(RecentGaps(s.gapsOf(key, old), next.commitTimestampMs))
	}
	if e, ok := s.gaps.expired[key]; ok && sameTopic(e.topicID, next.topicID) && next.offset > e.offset {
		return wire.EncodeGaps([]wire.Gap{{Reason: wire.GapExpired, From: e.offset, To: next.offset, TimeMs: next.commitTimestampMs}})
	}
	return ""
}

// RecentGaps removes the gaps that are no longer reported.
func RecentGaps(gaps []wire.Gap, nowMs int64) []wire.Gap {
	return slices.DeleteFunc(gaps, func(g wire.Gap) bool { return nowMs-g.TimeMs > gapLifetime.Milliseconds() })
}

// findGaps compares every committed offset with its log, and returns the records that save new gaps.
func (s *Shard) findGaps(logs *LogRanges, now time.Time) []runtime.Record {
	for group, topics := range s.offsets.groups {
		g := s.groups[group]
		hasMembers := g != nil && !g.isEmpty()
		for topic, partitions := range topics {
			if hasMembers && !readsTopic(g, topic) {
				continue
			}
			for partition, c := range partitions {
				key := groupPartition{group, ids.TopicPartition{Topic: topic, Partition: partition}}
				if s.follows(c) { // the group reads the source, and this offset may be held back to the copy's end
					s.gaps.forget(key)
				} else if log, ok := logs.Ranges[key.tp]; ok && sameTopic(c.topicID, log.TopicID) {
					s.checkOffset(key, c, logs, hasMembers, now.UnixMilli())
				}
			}
		}
	}
	s.checkBeginnings(logs, now.UnixMilli())
	return s.saveGaps()
}

func (s *Shard) checkOffset(key groupPartition, c *committedOffset, logs *LogRanges, hasMembers bool, nowMs int64) {
	log, askedMs := logs.Ranges[key.tp], logs.Asked.UnixMilli()
	trail := s.gaps.trails[key]
	if trail == nil {
		trail = trail.extend(nil, c)
	}
	found := append(gapsAtRejections(trail, log.Rejected, logs), gapsAtTakeovers(trail, log.Takeovers, logs)...)
	found = append(found, gapsAtEpochEnds(trail, log.Epochs)...)
	belowMs := s.gaps.timeBelow(key, c.offset >= 0 && c.offset < log.Offset, nowMs)
	if belowMs >= 0 && (!hasMembers || belowMs >= commitPatience.Milliseconds()) {
		found = append(found, wire.Gap{Reason: wire.GapDeleted, From: c.offset, To: log.Offset})
	}
	if c.offset > log.End && trail[len(trail)-1].sinceMs < askedMs { // a later commit may be of later records
		found = append(found, wire.Gap{Reason: wire.GapBeyondEnd, From: log.End, To: c.offset})
	}
	s.addGaps(key, c, found, nowMs)
	if c.commitTimestampMs < askedMs {
		delete(s.gaps.trails, key)
	} else {
		s.gaps.trails[key] = trail.since(askedMs)
	}
}

func gapsAtRejections(t trail, rejected []wire.RejectedFetch, logs *LogRanges) (found []wire.Gap) {
	for _, fetch := range rejected {
		for offset := range t.during(logs.timeOf(fetch.AgeMs)) {
			if offset <= fetch.Offset && fetch.Offset < fetch.Start {
				found = append(found, wire.Gap{Reason: wire.GapDeleted, From: fetch.Offset, To: fetch.Start})
			} else if fetch.End < offset && offset <= fetch.Offset {
				found = append(found, wire.Gap{Reason: wire.GapBeyondEnd, From: fetch.End, To: offset})
			}
		}
	}
	return found
}

// gapsAtTakeovers finds the offsets that were committed before a leader took over with a shorter log.
func gapsAtTakeovers(t trail, takeovers []wire.Takeover, logs *LogRanges) (found []wire.Gap) {
	for _, takeover := range takeovers {
		beforeMs, _ := logs.timeOf(takeover.AgeMs) // a later commit may be of the new leader's records
		for offset := range t.during(beforeMs, beforeMs) {
			if offset > takeover.End {
				found = append(found, wire.Gap{Reason: wire.GapBeyondEnd, From: takeover.End, To: offset})
			}
		}
	}
	return found
}

// timeBelow returns for how many milliseconds an offset has been below the log start, or -1 if it is not.
func (f *gapFinder) timeBelow(key groupPartition, below bool, nowMs int64) int64 {
	if !below {
		delete(f.belowMs, key)
		return -1
	}
	if _, known := f.belowMs[key]; !known {
		f.belowMs[key] = nowMs
	}
	return max(0, nowMs-f.belowMs[key])
}

func (s *Shard) addGaps(key groupPartition, c *committedOffset, found []wire.Gap, nowMs int64) {
	if len(found) == 0 {
		return
	}
	gaps := s.gapsOf(key, c)
	for _, gap := range found {
		gap.TimeMs = nowMs
		gaps = mergeGap(gaps, gap)
	}
	if encoded := wire.EncodeGaps(gaps); encoded != c.gaps.String() {
		s.gaps.unsaved[key] = encoded
	}
}

// mergeGap adds a gap, or widens one that it touches. The oldest gives way if there are too many.
func mergeGap(gaps []wire.Gap, gap wire.Gap) []wire.Gap {
	i := slices.IndexFunc(gaps, gap.Touches)
	if i < 0 {
		return append(gaps[max(0, len(gaps)+1-wire.GapsMax):], gap)
	}
	if old := gaps[i]; gap.From < old.From || gap.To > old.To {
		gap.From, gap.To = min(gap.From, old.From), max(gap.To, old.To)
		gaps[i] = gap
	}
	return gaps
}

// saveGaps writes committed offsets again with their new gaps, as many as fit a batch. It leaves those
// that a transaction is changing to the next commit or check: the record would cancel that change.
func (s *Shard) saveGaps() []runtime.Record {
	records := offsetRecords{limit: s.expiryBytes() / 2}
	for _, key := range slices.SortedFunc(maps.Keys(s.gaps.unsaved), groupPartition.compare) {
		if records.full() {
			break
		}
		if !s.pending.has(key.group, key.tp.Topic, key.tp.Partition) {
			c := *s.offsetAt(key)
			c.gaps = storeGaps(s.gaps.unsaved[key])
			records.add(offsetRecord(key.group, key.tp.Topic, key.tp.Partition, c))
		}
	}
	return records.list
}

func (a groupPartition) compare(b groupPartition) int {
	return cmp.Or(strings.Compare(a.group, b.group), a.tp.Compare(b.tp))
}

// listGaps returns the recent gaps of a group in the topics that shows allows, sorted by partition.
func (s *Shard) listGaps(group string, shows func(group, topic string) bool, now time.Time) (gaps []wire.PartitionGap) {
	for topic, partitions := range s.offsets.groups[group] {
		for partition, c := range partitions {
			if c.gaps.String() == "" || !c.isOf(presentID(s.image(), topic)) || !shows(group, topic) {
				continue
			}
			for _, gap := range RecentGaps(wire.DecodeGaps(c.gaps.String()), now.UnixMilli()) {
				gaps = append(gaps, wire.PartitionGap{Topic: topic, Partition: partition, Gap: gap})
			}
		}
	}
	slices.SortStableFunc(gaps, func(a, b wire.PartitionGap) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return gaps
}
