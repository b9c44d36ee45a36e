package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The kinds of Violation in a TxnHistory.
const (
	abortedRead     = "aborted read"              // output of a transaction that aborted or never tried to commit
	tornTxn         = "torn transaction"          // only part of a transaction's output is visible
	lostWrite       = "lost write"                // an input, or a committed transaction, has no output
	duplicatedWrite = "duplicated write"          // an input has more than one output
	reorderedKey    = "reordered key"             // a key's outputs are not in the order of its inputs
	offsetsApart    = "offsets apart from output" // offsets took effect without their output, or the reverse
	unstableRead    = "unstable read"             // two read_committed consumers got different records
	phantomWrite    = "phantom write"             // output that no transaction wrote, or that has no input
)

// A TxnVerdict is the result of checking a TxnHistory.
type TxnVerdict struct {
	Inputs, Outputs int
	// Transactions by what their processors knew last. Abandoned ones were still open, and those in
	// doubt were committing.
	Committed, Aborted, Abandoned, InDoubt int
	InDoubtCommitted                       int // of InDoubt
	Offsets                                int // fetched during the faults
	Violations                             []Violation
}

func (v *TxnVerdict) String() string {
	return fmt.Sprintf("%d inputs, %d outputs, %d transactions committed, %d aborted, %d abandoned, %d in doubt, %d of those committed, %d stable offsets checked",
		v.Inputs, v.Outputs, v.Committed, v.Aborted, v.Abandoned, v.InDoubt, v.InDoubtCommitted, v.Offsets)
}

// Err returns nil if there are no violations, and otherwise the count and first example of each kind.
func (v *TxnVerdict) Err() error {
	byKind := make(map[string][]Violation)
	for _, violation := range v.Violations {
		byKind[violation.Kind] = append(byKind[violation.Kind], violation)
	}
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		kinds = append(kinds, fmt.Sprintf("%v (%d of this kind)", byKind[kind][0], len(byKind[kind])))
	}
	if len(kinds) == 0 {
		return nil
	}
	return fmt.Errorf("exactly-once processing was violated:\n  %s", strings.Join(kinds, "\n  "))
}

// txn is what a history says of one transaction.
type txn struct {
	id      string
	state   TxnState
	inputs  []Input
	visible map[Input]bool // the inputs whose copies the final consumer got
}

type txnChecker struct {
	*TxnHistory
	verdict *TxnVerdict
	txns    []*txn // in the order in which they began
	byID    map[string]*txn
}

// Check reports whether the output equals the input, once and in order per key, and whether every
// transaction took effect entirely or not at all, as its processor was told.
func (h *TxnHistory) Check() *TxnVerdict {
	c := &txnChecker{TxnHistory: h, verdict: &TxnVerdict{Inputs: len(h.Inputs), Outputs: len(h.Final)}, byID: make(map[string]*txn)}
	for _, e := range h.Events {
		if c.byID[e.Txn] == nil {
			c.byID[e.Txn] = &txn{id: e.Txn, inputs: e.Inputs, visible: make(map[Input]bool)}
			c.txns = append(c.txns, c.byID[e.Txn])
		}
		c.byID[e.Txn].state = e.State
	}
	for _, out := range h.Final {
		if t := c.writerOf(out); t != nil {
			t.visible[out.Input] = true
		}
	}
	c.checkAtomicity()
	c.checkExactlyOnce()
	c.checkLiveReads()
	c.checkFetches()
	c.checkFinalOffsets()
	return c.verdict
}

func (c *txnChecker) report(kind, format string, args ...any) {
	c.verdict.Violations = append(c.verdict.Violations, Violation{kind, fmt.Sprintf(format, args...)})
}

// writerOf returns the transaction that wrote out, or nil. It reports output that must not be visible.
func (c *txnChecker) writerOf(out Output) *txn {
	t := c.byID[out.Txn]
	if t == nil || !slices.Contains(t.inputs, out.Input) {
		c.report(phantomWrite, "no transaction wrote %+v", out)
		return nil
	}
	if t.state == TxnOpen || t.state == TxnAborted {
		c.report(abortedRead, "a consumer got %+v, whose transaction is %s", out, t.state)
	}
	return t
}

func (c *txnChecker) checkAtomicity() {
	for _, t := range c.txns {
		visible := len(t.visible)
		if visible > 0 && visible < len(t.inputs) {
			c.report(tornTxn, "%d of the %d records of %s (%s) are visible", visible, len(t.inputs), t.id, t.state)
		}
		switch t.state {
		case TxnOpen:
			c.verdict.Abandoned++
		case TxnAborted:
			c.verdict.Aborted++
		case TxnCommitting:
			c.verdict.InDoubt++
			c.verdict.InDoubtCommitted += min(visible, 1)
		case TxnCommitted:
			c.verdict.Committed++
			if visible == 0 {
				c.report(lostWrite, "the commit of %s was acknowledged, and none of its records is visible", t.id)
			}
		}
	}
}

func (c *txnChecker) checkExactlyOnce() {
	copies := make(map[Input][]Output, len(c.Inputs))
	for _, in := range c.Inputs {
		copies[in] = nil
	}
	last := make(map[string]Output) // by key
	for _, out := range c.Final {
		earlier, sent := copies[out.Input]
		before, follows := last[out.Input.Key]
		switch {
		case !sent:
			c.report(phantomWrite, "%+v copies a record that is not in the input", out)
			continue
		case len(earlier) > 0:
			c.report(duplicatedWrite, "%+v repeats %+v", out, earlier[0])
		case follows && (before.Partition != out.Partition || before.Input.Offset > out.Input.Offset):
			c.report(reorderedKey, "%+v follows %+v", out, before)
		}
		copies[out.Input], last[out.Input.Key] = append(earlier, out), out
	}
	for _, in := range c.Inputs {
		if len(copies[in]) == 0 {
			c.report(lostWrite, "input %+v has no output", in)
		}
	}
}

// checkLiveReads compares the two consumers, and reports their first difference in each partition.
func (c *txnChecker) checkLiveReads() {
	partitions := make(map[int32]struct{ live, final []Output })
	for _, out := range c.Live {
		c.writerOf(out)
		p := partitions[out.Partition]
		p.live = append(p.live, out)
		partitions[out.Partition] = p
	}
	for _, out := range c.Final {
		p := partitions[out.Partition]
		p.final = append(p.final, out)
		partitions[out.Partition] = p
	}
	for _, number := range slices.Sorted(maps.Keys(partitions)) {
		live, final := partitions[number].live, partitions[number].final
		for len(live) > 0 && len(final) > 0 && live[0] == final[0] {
			live, final = live[1:], final[1:]
		}
		if len(live)+len(final) > 0 {
			c.report(unstableRead, "partition %d continues with %+v during the faults, and with %+v after them",
				number, live[:min(1, len(live))], final[:min(1, len(final))])
		}
	}
}

// checkFetches requires that a stable offset has its output, and is not behind a commit that was
// acknowledged before the offset was requested.
func (c *txnChecker) checkFetches() {
	committed, replayed := make(map[int32]int64), 0
	for _, fetch := range c.Fetches {
		for ; replayed < fetch.EventsBefore; replayed++ {
			if e := c.Events[replayed]; e.State == TxnCommitted {
				for partition, next := range NextOffsets(c.byID[e.Txn].inputs) {
					committed[partition] = max(committed[partition], next)
				}
			}
		}
		for _, o := range fetch.Offsets {
			c.verdict.Offsets++
			c.checkHasOutput(o)
			if want, ok := committed[o.Partition]; ok && o.Offset < want {
				c.report(offsetsApart, "the group had %+v after the commit of offset %d was acknowledged", o, want)
			}
		}
	}
}

func (c *txnChecker) checkHasOutput(o GroupOffset) {
	switch t := c.byID[o.Txn]; {
	case o.Offset < 0:
	case t == nil || NextOffsets(t.inputs)[o.Partition] != o.Offset:
		c.report(offsetsApart, "the group had %+v, which no transaction committed", o)
	case len(t.visible) == 0:
		c.report(offsetsApart, "the group had %+v, and that transaction (%s) has no visible output", o, t.state)
	}
}

// checkFinalOffsets requires that the group ends where the visible output ends.
func (c *txnChecker) checkFinalOffsets() {
	var copied []Input
	for _, out := range c.Final {
		copied = append(copied, out.Input)
	}
	final := make(map[int32]int64)
	for _, o := range c.FinalOffsets {
		c.checkHasOutput(o)
		final[o.Partition] = o.Offset
	}
	next := NextOffsets(copied)
	for _, partition := range slices.Sorted(maps.Keys(next)) {
		if got, ok := final[partition]; got < next[partition] {
			c.report(offsetsApart, "input partition %d has output up to offset %d, and the group's final offset is %s",
				partition, next[partition], orNone(got, ok))
		}
	}
}
