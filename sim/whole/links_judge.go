package whole

import (
	"fmt"
	"slices"
)

// A linksJudge compares a ledger with the logs at the end.
type linksJudge struct {
	*ledger
	final     logs
	committed map[*journalTxn]bool // those of which a record was visible
}

// judge must be called after all loads have ended, and the final logs and the saved records were seen.
func (l *ledger) judge(final logs) error {
	j := &linksJudge{ledger: l, final: final, committed: map[*journalTxn]bool{}}
	for _, e := range l.entries {
		offset, found := l.found[e]
		switch {
		case !found:
			continue
		case !e.acked.IsZero() && offset != e.at.offset:
			return fmt.Errorf("moved: %v is at offset %d", e, offset)
		case l.visible[e] && e.txn != nil && e.txn.outcome == txnAborted:
			return fmt.Errorf("aborted read: %v was visible or saved, but its transaction was not committed", e)
		}
		e.at.offset = offset
		j.committed[e.txn] = j.committed[e.txn] || l.visible[e]
	}
	for _, e := range l.entries {
		if err := j.judgeEntry(e); err != nil {
			return err
		}
	}
	return nil
}

// isPromised reports whether a record was acknowledged and committed, or a consumer could have acted on it.
func (j *linksJudge) isPromised(e *entry) bool {
	if e.txn != nil {
		return e.txn.outcome == txnCommitted || j.committed[e.txn]
	}
	return !e.acked.IsZero() || j.visible[e]
}

func (j *linksJudge) isKept(e *entry) bool {
	v := j.final[e.at.partitionName]
	return v != nil && v.committed[e.at.offset].value == string(e.value)
}

// judgeEntry follows a record from its term through the handovers.
func (j *linksJudge) judgeEntry(e *entry) error {
	if !j.isPromised(e) {
		return nil
	}
	if j.isKept(e) {
		if slices.ContainsFunc(j.terms, func(t *term) bool { return t.saved[e] }) {
			return fmt.Errorf("duplicate: %v is saved, and still in the log", e)
		}
		return nil
	}
	for i, t := range j.terms[e.term:] {
		switch {
		case t.saved[e] && t.mayLose(e):
			return nil
		case t.saved[e]:
			return fmt.Errorf("lost in silence: %v is saved, but term %d has ended with %s", e, e.term+i, t.describe(e))
		case e.topic.name == trimmedTopic.name && e.at.offset < t.trimmed:
			return nil
		case j.isSuperseded(e, func(later *entry) bool { return t.saved[later] }):
			return nil
		case t.ends != nil && e.at.offset >= t.ends[e.at.partitionName].End:
			return fmt.Errorf("not saved: %v is missing, and term %d has ended with %s", e, e.term+i, t.describe(e))
		}
	}
	if j.isSuperseded(e, j.isKept) {
		return nil
	}
	return fmt.Errorf("lost: %v is neither in the log nor saved; its term %d has ended with %s", e, e.term, j.terms[e.term].describe(e))
}

// isSuperseded reports whether compaction may have removed a record in favor of one that remains.
func (j *linksJudge) isSuperseded(e *entry, remains func(*entry) bool) bool {
	return e.topic.compacted && slices.ContainsFunc(j.entries, func(later *entry) bool {
		return later.at.partitionName == e.at.partitionName && later.key == e.key && later.at.offset > e.at.offset && remains(later)
	})
}

// mayLose reports whether a handover has said that a record may be missing. A promotion may only miss what producers
// that have stayed behind were still writing.
func (h *handover) mayLose(e *entry) bool {
	if h.ends == nil {
		return e.acked.IsZero() || !e.acked.Before(h.promoted)
	}
	ended := h.ends[e.at.partitionName]
	return e.at.offset >= ended.End || e.txn != nil && ended.Aborted > 0 && e.at.offset >= ended.StableEnd
}

func (h *handover) describe(e *entry) string {
	switch {
	case h.from == nil:
		return "the world"
	case h.ends == nil:
		return "a promotion"
	}
	ended := h.ends[e.at.partitionName]
	return fmt.Sprintf("a failover at offset %d that aborted %d transactions from %d on", ended.End, ended.Aborted, ended.StableEnd)
}
