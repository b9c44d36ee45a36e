package slips

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// duty is what the cluster owes for an acknowledged record. It never grows.
type duty int

const (
	owesNothing duty = iota
	owesCopy         // a copy on some disk; and if the record is not served, a report that it is set aside
	owesService      // every in-sync replica serves it
)

// entry is a record that was sent.
type entry struct {
	partition partitionID
	key       string // empty unless the topic is compacted
	value     string // unique, and the record's name even if it is a tombstone
	tombstone bool
	aborted   bool // its transaction never commits

	acked     bool
	offset    int64
	duty      duty
	destroyed bool // by a slip
}

func (e *entry) String() string {
	return fmt.Sprintf("%s (%v, offset %d)", e.value, e.partition, e.offset)
}

// ledger has every record that was sent, and what the cluster owes for it. It is pure.
type ledger struct {
	entries  []*entry
	wentBack bool // the metadata has, so that a deleted topic may have returned
}

func (l *ledger) add(p partitionID, key string, tombstone bool) *entry {
	e := &entry{partition: p, key: key, value: fmt.Sprint("record-", len(l.entries)), tombstone: tombstone, offset: -1}
	l.entries = append(l.entries, e)
	return e
}

// acknowledge makes a record the cluster's duty, in place of earlier values of its key.
func (l *ledger) acknowledge(e *entry, offset int64) {
	if e.key != "" {
		l.limit(owesNothing, func(other *entry) bool { return other.key == e.key })
	}
	e.acked = true
	e.offset = offset
	e.duty = owesService
}

func (l *ledger) limit(most duty, applies func(*entry) bool) {
	for _, e := range l.entries {
		if applies(e) {
			e.duty = min(e.duty, most)
		}
	}
}

func (l *ledger) topicDeleted(id ids.TopicID) {
	l.limit(owesNothing, func(e *entry) bool { return e.partition.topicID == id })
}

// metadataGoesBack notes that the cluster may forget where the records are.
func (l *ledger) metadataGoesBack() {
	l.wentBack = true
	l.limit(owesCopy, func(*entry) bool { return true })
}

// replaced notes that a replica which was not in sync may take the place of a partition.
func (l *ledger) replaced(p partitionID) {
	l.limit(owesCopy, func(e *entry) bool { return e.partition == p })
}

// tampered excuses what the operator did to the disks, given their records before and after. A record
// that was already gone is not excused.
func (l *ledger) tampered(before, after copies) {
	for _, e := range l.entries {
		was, is := before[e.value], after[e.value]
		switch {
		case e.duty == owesNothing || is >= was:
		case is == nowhere:
			e.duty = owesNothing
			e.destroyed = true
		default:
			e.duty = owesCopy
		}
	}
}

// doubts returns the writes of a key that were not acknowledged. Each may take effect at any time.
func (l *ledger) doubts(key string) []*entry {
	return slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool { return key == "" || e.key != key || e.acked || e.aborted })
}

// gone returns the records of which a copy is owed, and none exists. Compaction may remove a
// tombstone, and a value that a write in doubt has replaced.
func (l *ledger) gone(found copies) []*entry {
	var gone []*entry
	for _, e := range l.entries {
		if e.duty >= owesCopy && found[e.value] == nowhere && !e.tombstone && len(l.doubts(e.key)) == 0 {
			gone = append(gone, e)
		}
	}
	return gone
}

func (l *ledger) counts() (acked, destroyed int) {
	for _, e := range l.entries {
		if e.acked {
			acked++
		}
		if e.destroyed {
			destroyed++
		}
	}
	return acked, destroyed
}
