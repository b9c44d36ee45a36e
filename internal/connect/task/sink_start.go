package task

import (
	"cmp"
	"fmt"
)

// unknown stands for an offset or a leader epoch that is not known.
const unknown = -1

// partitionFacts are what decides where a sink starts in a partition. Any offset can be unknown.
type partitionFacts struct {
	// The positions of the group, of the plugin, and of the worker's mark.
	committed, resumed, marked int64
	// recreated says that the mark is of an earlier topic of this name, and added that the partition
	// is younger than the sink, which is thus owed all of its records.
	recreated, added bool
	// The range of the log. visibleEnd is where auto.offset.reset=latest starts.
	start, end, visibleEnd int64
	// diverged is where the log stops being the one that the sink has read, if it was truncated.
	diverged int64
	// cut is where the log ended after a restore, if there has been one since the sink last had it.
	cut      int64
	restored bool
	latest   bool // auto.offset.reset
}

// A start is where a sink begins in a partition, and what the user must know about that.
type start struct {
	at int64 // unknown if that is left to the client
	// gap says why the sink cannot go on from its position. Starting at at accepts that.
	gap    string
	missed int64 // the offsets that the gap has
	// pluginAhead says that the plugin's own position is in the way, so the worker cannot go on.
	pluginAhead bool
	notice      string // of something that needs no decision
}

func (f partitionFacts) decide() start {
	var s start
	if f.recreated {
		if f.resumed > 0 {
			gap := fmt.Sprintf("the topic was deleted and created again, but the sink still has offset %d of the earlier one", f.resumed)
			return start{at: max(f.start, 0), gap: gap, pluginAhead: true}
		}
		s.notice = fmt.Sprintf("the topic was deleted and created again, so the sink starts over; it had reached offset %d of the earlier one", f.marked)
		f.committed, f.marked, f.diverged, f.added = unknown, unknown, unknown, true
	}
	// The sink has all records before written. A plugin's position can be lower than the group's,
	// because it does not pass transaction markers and records that were left out.
	written := max(f.committed, f.resumed, f.marked)
	if written == unknown && f.added {
		written = 0
	}
	s.at = f.position(written)
	if f.resumed == unknown && f.committed == unknown && f.marked > max(f.start, 0) {
		s.notice = f.lostOffsetNotice(s.at)
	}
	if f.diverged == unknown && f.restored && f.resumed > f.cut {
		if f.committed != unknown || f.marked != unknown {
			f.diverged = f.cut
		} else { // the position may just as well be from after the restore
			s.notice = fmt.Sprintf("the topic was restored up to offset %d, and only the other system knows the sink's position, %d; "+
				"if that is from before the restore, the sink misses offsets %[1]d to %[3]d", f.cut, f.resumed, f.resumed-1)
		}
	}
	if f.diverged == unknown && f.end != unknown && s.at > f.end {
		f.diverged = f.end
	}
	switch {
	case f.diverged != unknown && s.at > f.diverged:
		gap := fmt.Sprintf("the sink is at offset %d, but the log was cut back to %d, as by an unclean election or a restore; "+
			"the sink has records that the topic has lost, and would miss those that take their offsets", s.at, f.diverged)
		return start{at: max(f.diverged, f.start), gap: gap, missed: s.at - f.diverged, pluginAhead: f.resumed > f.diverged}
	case written != unknown && written < f.start:
		gap := fmt.Sprintf("offsets %d to %d were deleted before the sink had written them", written, f.start-1)
		return start{at: f.start, gap: gap, missed: f.start - written, notice: s.notice}
	case f.resumed != unknown && f.resumed < f.start-1: // one offset is a transaction marker
		s.notice = fmt.Sprintf("offsets %d to %d are deleted, and the position in the other system is before them; "+
			"the sink has passed them earlier, but if that system was restored from a backup, it lacks them", f.resumed, f.start-1)
	}
	s.at = max(s.at, f.start)
	return s
}

// position returns where the sink would start if the log had all offsets.
func (f partitionFacts) position(written int64) int64 {
	switch {
	case f.resumed != unknown:
		return f.resumed
	case f.committed != unknown:
		return f.committed
	case f.latest && written == unknown:
		return f.visibleEnd
	case f.latest || f.start == unknown:
		return written
	}
	return f.start // users delete a sink's group to make it start over
}

func (f partitionFacts) lostOffsetNotice(at int64) string {
	action := ""
	if at < f.marked {
		action = fmt.Sprintf("writes offsets %d to %d again", at, f.marked-1)
	}
	return "the group's offset has expired or was deleted, so the sink " + cmp.Or(action, fmt.Sprintf("goes on at offset %d, which the worker has kept", at))
}
