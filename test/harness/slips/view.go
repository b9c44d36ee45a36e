package slips

import (
	"fmt"
	"maps"
	"slices"
)

// served is a record that a replica gave to a read_committed consumer.
type served struct {
	offset    int64
	key       string
	value     string
	tombstone bool
}

// view is what a consumer makes of a replica, however far it is compacted: the last value of each key
// that is not deleted, and each record without a key, by its value.
type view map[string]served

func newView(records []served) view {
	v := make(view)
	for _, r := range records {
		switch {
		case r.key == "":
			v[r.value] = r
		case r.tombstone:
			delete(v, r.key)
		default:
			v[r.key] = r
		}
	}
	return v
}

func (v view) describe(name string) string {
	if r, ok := v[name]; ok {
		return fmt.Sprintf("%s at offset %d", r.value, r.offset)
	}
	return "nothing"
}

// shows reports whether the view is as a write would leave it.
func (v view) shows(e *entry) bool {
	name := e.key
	if name == "" {
		name = e.value
	}
	r, ok := v[name]
	if e.tombstone {
		return !ok
	}
	return ok && r.value == e.value && (!e.acked || r.offset == e.offset)
}

// agreedView returns the view of a partition, given what each in-sync replica serves below the same
// high watermark. It fails if they differ, or if one serves a record that no consumer may get.
func (l *ledger) agreedView(p partitionID, replicas map[int32][]served) (view, error) {
	nodes := slices.Sorted(maps.Keys(replicas))
	first := newView(replicas[nodes[0]])
	for _, id := range nodes {
		if err := l.checkForbidden(p, replicas[id]); err != nil {
			return nil, fmt.Errorf("%w, from broker %d", err, id)
		}
		v := newView(replicas[id])
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(first)), slices.Sorted(maps.Keys(v))) {
			if v[name] != first[name] {
				return nil, fmt.Errorf("replicas differ: for %s of %v, broker %d serves %s and broker %d serves %s",
					name, p, nodes[0], first.describe(name), id, v.describe(name))
			}
		}
	}
	return first, nil
}

func (l *ledger) checkForbidden(p partitionID, records []served) error {
	for _, e := range l.entries {
		foreign := e.acked && e.partition != p && !l.wentBack
		if !e.aborted && !foreign || !slices.ContainsFunc(records, func(r served) bool { return r.value == e.value }) {
			continue
		}
		if e.aborted {
			return fmt.Errorf("aborted read: a read_committed consumer of %v gets %s", p, e.value)
		}
		return fmt.Errorf("deleted topic served: a consumer of %v gets %v of an earlier topic", p, e)
	}
	return nil
}

// unserved returns the records that the views lack, and of which only a copy is owed. It fails if
// they lack a record that must be served.
func (l *ledger) unserved(views map[partitionID]view) ([]*entry, error) {
	var lacking []*entry
	for _, e := range l.entries {
		v := views[e.partition]
		switch {
		case e.duty == owesNothing || v.shows(e) || slices.ContainsFunc(l.doubts(e.key), v.shows):
		case e.duty == owesService && e.tombstone:
			return nil, fmt.Errorf("deleted key served: %s of %v has %s", e.key, e.partition, v.describe(e.key))
		case e.duty == owesService:
			return nil, fmt.Errorf("lost write: the in-sync replicas do not serve %v", e)
		case !e.tombstone: // of which no copy need exist
			lacking = append(lacking, e)
		}
	}
	return lacking, nil
}
