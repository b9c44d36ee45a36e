package whole

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A topic with saved records has savedInfix in its name, and they have their former offsets in savedHeader.
const (
	savedInfix  = ".cut-"
	savedHeader = "moldau.link.offset"
)

// A ledger is what the clients and the operator of a world of links were told. The journal's lock guards it
// while a load runs.
type ledger struct {
	*journal
	terms []*term
	// found has the offset at which each record was read, and visible those that were read as committed, or saved.
	found   map[*entry]int64
	visible map[*entry]bool
}

// A term is the time in which one site is the primary.
type term struct {
	handover
	trimmed int64 // the highest offset before which trimmedTopic was to be deleted
	// asked has the highest position that a group has tried to commit, and acked the highest that it has.
	asked, acked map[groupPartition]int64

	// These are of the reversal that follows the term.
	savedTopics []string
	saved       map[*entry]bool
}

// A handover ends a term.
type handover struct {
	from     *linkSite
	ends     map[partitionName]linkapi.EndedPartition // as a failover has reported them
	promoted time.Time                                // when a promotion was first asked for
}

type groupPartition struct {
	group string
	partitionName
}

func (g groupPartition) String() string {
	return fmt.Sprintf("group %s in %v", g.group, g.partitionName)
}

func newLedger() *ledger {
	return &ledger{journal: &journal{}, found: map[*entry]int64{}, visible: map[*entry]bool{}}
}

func (l *ledger) beginTerm() (number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.terms = append(l.terms, &term{asked: map[groupPartition]int64{}, acked: map[groupPartition]int64{}, saved: map[*entry]bool{}})
	return len(l.terms) - 1
}

func (l *ledger) endTerm(h handover) {
	l.update(func() { l.terms[len(l.terms)-1].handover = h })
}

// noteSaved notes a topic of the reversal that is under way, unless an earlier one has made it.
func (l *ledger) noteSaved(topic string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if topic != "" && !slices.ContainsFunc(l.terms, func(t *term) bool { return slices.Contains(t.savedTopics, topic) }) {
		ended := l.terms[len(l.terms)-2]
		ended.savedTopics = append(ended.savedTopics, topic)
	}
}

func (l *ledger) trimming(term int, before int64) {
	l.update(func() { l.terms[term].trimmed = max(l.terms[term].trimmed, before) })
}

func (l *ledger) trimmedMost() (most int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.terms {
		most = max(most, t.trimmed)
	}
	return most
}

// committing returns the position to commit, which never falls within a term.
func (l *ledger) committing(term int, at groupPartition, offset int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	asked := l.terms[term].asked
	asked[at] = max(asked[at], offset)
	return asked[at]
}

func (l *ledger) committed(term int, group string, positions kadm.Offsets) {
	l.mu.Lock()
	defer l.mu.Unlock()
	positions.Each(func(o kadm.Offset) {
		l.terms[term].acked[groupPartition{group: group, partitionName: partitionName{topic: o.Topic, number: o.Partition}}] = o.At
	})
}

// positionMax returns the highest position with which a group skips no record of the present log.
func (l *ledger) positionMax(at groupPartition) (most int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.terms {
		most = max(most, t.asked[at])
		if t.ends != nil {
			ended := t.ends[at.partitionName]
			most = min(most, ended.End+int64(ended.Aborted)) // a marker is no record
		}
	}
	return most
}

// promotedPositions returns the commits of the last term, if a promotion has ended it.
func (l *ledger) promotedPositions() map[groupPartition]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.terms[len(l.terms)-1]; !t.promoted.IsZero() {
		return maps.Clone(t.acked)
	}
	return nil
}

// isReplacedByLost reports whether the key of a record has a later one that a handover may have lost.
func (l *ledger) isReplacedByLost(at address) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		replaces := func(later *entry) bool {
			t := l.terms[later.term]
			return later.at.partitionName == at.partitionName && later.key == e.key && later.at.offset > at.offset && t.from != nil && t.mayLose(later)
		}
		if e.at == at && slices.ContainsFunc(l.entries, replaces) {
			return true
		}
	}
	return false
}

// see notes the records of a view.
func (l *ledger) see(p partitionName, v *view) error {
	for committed, records := range map[bool]map[int64]shown{false: v.uncommitted, true: v.committed} {
		for offset, r := range records {
			if r.marker {
				continue
			}
			if _, err := l.identify(address{partitionName: p, offset: offset}, r, committed); err != nil {
				return err
			}
		}
	}
	return nil
}

// identify returns the entry of a record that was read, and notes where it is.
func (l *ledger) identify(at address, r shown, committed bool) (*entry, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	index, err := strconv.Atoi(fmt.Sprintf("%.8s", r.value))
	if err != nil || index < 0 || index >= len(l.entries) {
		return nil, fmt.Errorf("nobody has written the %s at %v", r, at)
	}
	e := l.entries[index]
	if e.at.partitionName != at.partitionName || e.key != r.key || string(e.value) != r.value {
		return nil, fmt.Errorf("nobody has written the %s at %v", r, at)
	}
	if before, found := l.found[e]; found && before != at.offset {
		return nil, fmt.Errorf("duplicate: %v is at the offsets %d and %d", e, before, at.offset)
	}
	l.found[e] = at.offset
	l.visible[e] = l.visible[e] || committed
	return e, nil
}
