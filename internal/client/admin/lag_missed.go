package admin

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// MissedOffsets are offsets of a partition whose records a consumer group has missed.
type MissedOffsets struct {
	TopicPartition
	Reason  string `json:"reason" doc:"deleted before the group committed them; beyond_end of the log when it had committed them; passed after its offset had expired; or skipped at the start of an added partition or a re-created topic."`
	First   int64  `json:"first_offset"`
	Last    int64  `json:"last_offset"`
	FoundMs *int64 `json:"found_ms" doc:"When the coordinator found them; null if it has not."`
	Current bool   `json:"current" doc:"The committed offset is still outside the log."`
	Problem
}

// findMissed joins the gaps that the coordinator has found with those that the offsets show now,
// which are all that Apache Kafka gives.
func (g *Group) findMissed() {
	g.Missed = []MissedOffsets{}
	if g.IsQueue() {
		return
	}
	stored := make(map[TopicPartition][]wire.Gap)
	for _, gap := range g.gaps {
		at := TopicPartition{gap.Topic, gap.Partition}
		stored[at] = append(stored[at], gap.Gap)
	}
	for _, p := range g.Partitions {
		gaps, current := stored[p.TopicPartition], -1
		if gap, ok := p.outOfRange(); ok && (len(g.Members) == 0 || p.MemberID != "") { // not a topic that it has left
			gaps, current = widen(gaps, gap)
		}
		for i, gap := range gaps {
			g.Missed = append(g.Missed, g.explainGap(p.TopicPartition, gap, i == current))
		}
	}
}

// outOfRange returns the offsets between the committed one and the log, if it is outside.
func (p *PartitionLag) outOfRange() (wire.Gap, bool) {
	switch {
	case p.Committed == nil || p.Start == nil:
	case *p.Committed < *p.Start:
		return wire.Gap{Reason: wire.GapDeleted, From: *p.Committed, To: *p.Start}, true
	case *p.Committed > *p.End:
		return wire.Gap{Reason: wire.GapBeyondEnd, From: *p.End, To: *p.Committed}, true
	}
	return wire.Gap{}, false
}

// widen merges a gap into the one that it touches, or adds it, and returns its index.
func widen(gaps []wire.Gap, gap wire.Gap) ([]wire.Gap, int) {
	i := slices.IndexFunc(gaps, gap.Touches)
	if i < 0 {
		return append(gaps, gap), len(gaps)
	}
	gaps[i].From, gaps[i].To = min(gaps[i].From, gap.From), max(gaps[i].To, gap.To)
	return gaps, i
}

func (g *Group) explainGap(at TopicPartition, gap wire.Gap, current bool) MissedOffsets {
	m := MissedOffsets{TopicPartition: at, Reason: gap.Reason.String(), First: gap.From, Last: gap.To - 1, Current: current}
	if gap.TimeMs > 0 {
		m.FoundMs = &gap.TimeMs
	}
	offsets := fmt.Sprintf("offsets %d to %d of %s", m.First, m.Last, at)
	reset := fmt.Sprintf("stop its consumers and run moldau group reset %s %s:%d --yes --to", prose.ShellWord(g.Name), at.Topic, at.Partition)
	switch gap.Reason {
	case wire.GapBeyondEnd:
		m.What = fmt.Sprintf("group %q has committed %s, which the log did not have, so it may skip the records that get them", g.Name, offsets)
		m.Do = fmt.Sprintf("the log has lost its end, or the offset is of another log; to read those records, %s %d", reset, m.First)
	case wire.GapExpired:
		m.What = fmt.Sprintf("group %q came back after its committed offset had expired, and may have skipped %s", g.Name, offsets)
		m.Do = fmt.Sprintf("raise offsets.retention.minutes; if its auto.offset.reset is latest, %s %d", reset, m.First)
	case wire.GapSkipped:
		m.What = fmt.Sprintf("group %q has skipped %s: the partition was added, or its topic created again, and the group began at its end", g.Name, offsets)
		m.Do = fmt.Sprintf("set auto.offset.reset=earliest in its consumers; to read those records, %s %d", reset, m.First)
	default:
		m.What = fmt.Sprintf("group %q has missed %s, which were deleted before it committed them", g.Name, offsets)
		m.Do = fmt.Sprintf("keep the topic's records longer, or consume faster; auto.offset.reset=latest also skips the records that are left: to read them, %s %d", reset, gap.To)
	}
	return m
}

// judgeMissed gives a group one problem for the offsets that are outside their logs, and one warning
// for the gaps that it has passed.
func (h *Health) judgeMissed(g *Group) {
	for _, severity := range []string{CheckProblem, CheckWarning} {
		missed := slices.DeleteFunc(slices.Clone(g.Missed), func(m MissedOffsets) bool { return m.Current != (severity == CheckProblem) })
		if len(missed) == 0 {
			continue
		}
		found := missed[0].Problem
		if more := len(missed) - 1; more > 0 {
			found.What += fmt.Sprintf("; moldau group describe %s lists %s", prose.ShellWord(g.Name), prose.Count(more, "more gap"))
		}
		h.report(severity, g.subject(), found)
	}
}
