//go:build linux

package main

import (
	"fmt"
	"sync"

	"github.com/moldau/moldau/test/harness/history"
)

// offsets has one offset for each partition.
type offsets [partitions]int64

func reached(at, ends offsets) bool {
	for p := range at {
		if at[p] < ends[p] {
			return false
		}
	}
	return true
}

// A transcript is what the readers have got. Whoever reaches a place first writes it, and all others
// must get the same, so one comparison with the writeLedger checks every read. It is safe for
// concurrent use.
type transcript struct {
	mu    sync.Mutex
	reads [partitions][]history.Read
}

// add takes the record that a reader got after index others of the partition.
func (t *transcript) add(index int, got history.Read) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	reads := t.reads[got.Partition]
	switch {
	case index < len(reads) && got != reads[index]:
		return fmt.Errorf("got %+v where an earlier read had %+v", got, reads[index])
	case index < len(reads):
		return nil
	case index > 0 && got.Offset <= reads[index-1].Offset:
		return fmt.Errorf("got %+v after %+v", got, reads[index-1])
	}
	t.reads[got.Partition] = append(reads, got)
	return nil
}

// A fate is what a writer knows of its records.
type fate string

const (
	committed fate = "committed"
	aborted   fate = "aborted"
	inDoubt   fate = "in doubt" // the commit returned an error
)

// writeLedger has the acknowledged records of the writers. It is safe for concurrent use.
type writeLedger struct {
	mu     sync.Mutex
	writes []ledgerWrite
	ends   offsets // after the last committed records
}

// A ledgerWrite is a transaction, or some records outside one.
type ledgerWrite struct {
	records []history.Read
	fate    fate
}

func (l *writeLedger) add(records []history.Read, f fate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, ledgerWrite{records: records, fate: f})
	if f == committed {
		for _, r := range records {
			l.ends[r.Partition] = max(l.ends[r.Partition], r.Offset+1)
		}
	}
}

func (l *writeLedger) committedEnds() offsets {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ends
}

// check compares the ledger with a transcript of the whole topic, when nobody writes or reads any more.
// Each record must be at the offset that was acknowledged, which also rules out duplicates.
func (l *writeLedger) check(t *transcript) (summary string, _ error) {
	unexplained := make(map[history.Read]bool)
	for _, reads := range t.reads {
		for _, r := range reads {
			unexplained[r] = true
		}
	}
	counts := make(map[fate]int)
	for _, w := range l.writes {
		visible := w.fate == committed || w.fate == inDoubt && unexplained[w.records[0]]
		for _, r := range w.records {
			if unexplained[r] != visible {
				return "", fmt.Errorf("%+v is %s; read: %t, expected: %t", r, w.fate, !visible, visible)
			}
			delete(unexplained, r)
		}
		counts[w.fate] += len(w.records)
	}
	for r := range unexplained {
		return "", fmt.Errorf("%d records were read that no writer committed, such as %+v", len(unexplained), r)
	}
	summary = fmt.Sprintf("%d records committed, %d aborted, %d in doubt", counts[committed], counts[aborted], counts[inDoubt])
	if counts[committed] == 0 || counts[aborted] == 0 {
		return "", fmt.Errorf("the run is too short to show anything: %s", summary)
	}
	return summary, nil
}
