package whole

import (
	"fmt"
	"maps"
	"slices"
)

// judge compares every reading with the model, once all writers have ended.
func (m *model) judge() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.topics {
		if err := judgeTopic(t); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return nil
}

// topicJudge judges the readings of one topic.
type topicJudge struct {
	*tieredTopic
	histories map[era]logHistory
	offsets   map[era][]int64 // of each history, sorted
	byKey     map[string][]*written
	// uploaded has the records that were seen in the bucket, with the first era in which they were.
	uploaded map[*written]era
	outcomes map[*written]txnOutcome
	// shown is whether read_committed has returned the records of transactions with an unknown outcome.
	shown map[*modelTxn]bool
	// purged has the tombstones that readings have found removed, by key.
	purged map[string][]purge
}

type purge struct {
	offset int64
	read   *reading
}

func judgeTopic(t *tieredTopic) error {
	histories, err := t.histories()
	if err != nil {
		return err
	}
	j := newTopicJudge(t, histories)
	start := t.trimAsked
	for _, read := range t.reads {
		if err := j.judgeReading(read); err != nil {
			return fmt.Errorf("%v: %w", read, err)
		}
		start = max(start, read.start)
	}
	for _, h := range histories {
		if err := h.checkOrder(start); err != nil {
			return err
		}
	}
	return t.checkStarts()
}

func newTopicJudge(t *tieredTopic, histories map[era]logHistory) *topicJudge {
	j := &topicJudge{
		tieredTopic: t,
		histories:   histories,
		offsets:     map[era][]int64{},
		byKey:       map[string][]*written{},
		uploaded:    map[*written]era{},
		outcomes:    map[*written]txnOutcome{},
		shown:       map[*modelTxn]bool{},
		purged:      map[string][]purge{},
	}
	for e, h := range histories {
		j.offsets[e] = slices.Sorted(maps.Keys(h))
	}
	for _, read := range slices.Backward(t.reads) {
		for _, p := range read.records {
			if t.lasts(read) {
				j.uploaded[p.written] = read.last
			}
			if read.committed && p.txn != nil {
				j.shown[p.txn] = true
			}
		}
	}
	for _, r := range t.written {
		j.byKey[r.key] = append(j.byKey[r.key], r)
		j.outcomes[r] = j.outcome(r)
	}
	return j
}

// outcome returns what has become of a record's transaction in this partition.
func (j *topicJudge) outcome(r *written) txnOutcome {
	switch {
	case r.txn == nil:
		return txnCommitted
	case j.markerAtRisk(r):
		return txnUnknown
	case r.txn.outcome == txnUnknown && j.shown[r.txn]:
		return txnCommitted
	}
	return r.txn.outcome
}

// markerAtRisk reports whether an unclean election may have lost the marker of a record's transaction.
// It has not if a later transaction of the same writer was in the bucket by then.
func (j *topicJudge) markerAtRisk(r *written) bool {
	if r.first == era(j.era.Load()) {
		return false
	}
	return r.first%2 == 1 || !slices.ContainsFunc(j.written[r.number:], func(later *written) bool {
		seen, ok := j.uploaded[later]
		return ok && seen == r.first && later.writer == r.writer && later.txn != r.txn
	})
}

func (j *topicJudge) judgeReading(read *reading) error {
	for _, p := range read.records {
		if read.committed && j.outcomes[p.written] == txnAborted {
			return fmt.Errorf("aborted read: offset %d has %v", p.offset, p.written)
		}
	}
	e := read.last
	if j.lasts(read) {
		e = era(j.era.Load()) &^ 1
	} else if !j.within(read) {
		return nil
	}
	if read.final && read.node > 0 && read.start < j.trimDone {
		return fmt.Errorf("the deletion of the records below %d was undone", j.trimDone)
	}
	if r := j.histories[e][read.to]; read.found && r != nil && r.timestamp < read.since {
		return fmt.Errorf("the lookup by time has found %v, which is older", r)
	}
	if err := j.checkGaps(read, e); err != nil {
		return err
	}
	return j.checkTombstones(read)
}

// checkGaps requires a reason for every record that a reading lacks, or that lies below its log start.
func (j *topicJudge) checkGaps(read *reading, e era) error {
	got := read.records
	for _, offset := range j.offsets[e] {
		if offset >= read.to {
			break
		}
		for len(got) > 0 && got[0].offset < offset {
			got = got[1:]
		}
		p := placed{offset: offset, written: j.histories[e][offset]}
		switch {
		case offset < read.start && !j.mayBeDeleted(p, read) && !j.mayBeCompacted(p, read, e):
			return fmt.Errorf("the log start has passed offset %d without a reason: %v", offset, p.written)
		case offset < read.from || len(got) > 0 && got[0].offset == offset || p.timestamp < read.since:
		case read.committed && j.outcomes[p.written] != txnCommitted:
		case !j.mayBeCompacted(p, read, e):
			return fmt.Errorf("lost record: offset %d lacks %v", offset, p.written)
		}
	}
	return nil
}

func (j *topicJudge) mayBeDeleted(p placed, read *reading) bool {
	expired := j.retention > 0 && read.ended.UnixMilli()-p.timestamp > j.retention.Milliseconds()
	return expired || p.offset < j.trimAsked || p.began.Before(j.disabledUntil)
}

// mayBeCompacted reports whether compaction explains a missing record, and notes it if that is a
// tombstone with no successor.
func (j *topicJudge) mayBeCompacted(p placed, read *reading, e era) bool {
	if !j.compacted {
		return false
	}
	if j.outcomes[p.written] != txnCommitted || j.superseded(p, read, e) {
		return true
	}
	if p.value != nil || read.ended.Sub(p.began) < deleteRetention {
		return false
	}
	if read.node > 0 && read.since == 0 && p.offset >= read.from {
		j.purged[p.key] = append(j.purged[p.key], purge{offset: p.offset, read: read})
	}
	return true
}

// superseded reports whether a later record has the key of p. The end is judged exactly. Before it, a
// record counts whose place in the era is not known.
func (j *topicJudge) superseded(p placed, read *reading, e era) bool {
	exact := j.era.Load() == 0 || read.final && j.alwaysTiered()
	replaces := func(r *written) bool {
		return r.key == p.key && j.outcomes[r] != txnAborted && !r.began.After(read.ended)
	}
	if !exact && slices.ContainsFunc(j.byKey[p.key], func(r *written) bool {
		return r != p.written && replaces(r) && (r.offset > p.offset || r.offset < 0 || !r.stable())
	}) {
		return true
	}
	after, _ := slices.BinarySearch(j.offsets[e], p.offset+1)
	return slices.ContainsFunc(j.offsets[e][after:], func(offset int64) bool { return replaces(j.histories[e][offset]) })
}

// checkTombstones requires that a leader which has removed a tombstone serves no older value of its key.
func (j *topicJudge) checkTombstones(read *reading) error {
	for _, p := range read.records {
		if p.value == nil || j.outcomes[p.written] != txnCommitted {
			continue
		}
		for _, gone := range j.purged[p.key] {
			after := gone.read == read || gone.read.ended.Before(read.began)
			if after && p.offset < gone.offset && gone.read.node == read.node && gone.read.epoch == read.epoch {
				return fmt.Errorf("deleted key is back: offset %d has %v, but the tombstone at %d was gone in %v", p.offset, p.written, gone.offset, gone.read)
			}
		}
	}
	return nil
}

// checkStarts requires that the log start offset never falls while only commits raise it. A deposed
// leader may still report an old one.
func (t *tieredTopic) checkStarts() error {
	var highest *reading
	for _, read := range t.reads {
		switch {
		case read.node == 0 || !t.alwaysTiered():
		case highest == nil || read.start > highest.start:
			highest = read
		case read.start < highest.start && read.epoch >= highest.epoch && read.began.After(highest.ended):
			return fmt.Errorf("the log start has fallen between %v and %v", highest, read)
		}
	}
	return nil
}
