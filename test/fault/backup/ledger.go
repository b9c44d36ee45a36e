//go:build linux

package main

import (
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// promises is what a cluster has acknowledged. Its slices only grow, so a copy keeps its meaning.
type promises struct {
	records   []*kgo.Record // those of a transaction once it is committed
	transfers []transferID  // committed
	accepted  []position    // jobs
	schemas   []event
}

type ledger struct {
	mu struct {
		sync.Mutex
		promises
	}
}

func (l *ledger) note(add func(*promises)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	add(&l.mu.promises)
}

func (l *ledger) noteRecord(r *kgo.Record) {
	l.note(func(p *promises) { p.records = append(p.records, r) })
}

func (l *ledger) snapshot() promises {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.promises
}

// A mark is a call of moldau backup now, with what was acknowledged before it began.
type mark struct {
	promises
	offsets kadm.OffsetResponses // of the application
	round   int                  // the users up to auditor(round) exist
	point   int64
}

// checkRecords checks that no acknowledged record is missing.
func (m mark) checkRecords(committed logs) error {
	restored := committed.byPosition()
	for _, want := range m.records {
		if got := restored[positionOf(want)]; got == nil || !sameRecord(got, want) {
			return fmt.Errorf("the record in %v was acknowledged before point %d, and is missing", positionOf(want), m.point)
		}
	}
	return nil
}
