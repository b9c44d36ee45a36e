package whole

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// A logHistory has the records of a partition in one era, by offset, as far as anyone was told.
type logHistory map[int64]*written

func (h logHistory) add(records ...placed) error {
	for _, p := range records {
		if other := h[p.offset]; other != nil && other != p.written {
			return fmt.Errorf("offset %d has both %v and %v", p.offset, other, p.written)
		}
		h[p.offset] = p.written
	}
	return nil
}

// firstAttemptMax is the time within which a record is acknowledged only if it was not sent again.
const firstAttemptMax = 100 * time.Millisecond

// inherit adds what must have survived of an earlier era: an election loses only a suffix, so that is
// everything below a record that was acknowledged then and is still there. One that was sent twice
// proves nothing, since two leaders may have given it the same offset.
func (h logHistory) inherit(earlier logHistory, of era) error {
	survivor := int64(-1)
	for offset, r := range earlier {
		if h[offset] == r && r.offset == offset && r.last <= of && r.ended.Sub(r.began) < firstAttemptMax {
			survivor = max(survivor, offset)
		}
	}
	for offset, r := range earlier {
		if offset >= survivor {
			continue
		}
		if err := h.add(placed{offset: offset, written: r}); err != nil {
			return fmt.Errorf("offset %d of era %d has survived, but %w", survivor, of, err)
		}
	}
	return nil
}

// checkOrder requires each writer's records to be there once, and in order. A producer may repeat a
// record across an unclean election, or after the first copy was deleted, which is below start.
func (h logHistory) checkOrder(start int64) error {
	last := map[int]placed{}
	for _, offset := range slices.Sorted(maps.Keys(h)) {
		r := h[offset]
		if offset < start || r.offset < 0 && r.topic.era.Load() > 0 || r.offset >= 0 && !r.stable() {
			continue
		}
		if before, ok := last[r.writer]; ok && before.number >= r.number {
			return fmt.Errorf("offset %d has %v, and the later offset %d has %v", before.offset, before.written, offset, r)
		}
		last[r.writer] = placed{offset: offset, written: r}
	}
	return nil
}

// histories returns the history of each even era.
func (t *tieredTopic) histories() (map[era]logHistory, error) {
	all := map[era]logHistory{}
	for e := era(0); e <= era(t.era.Load()); e += 2 {
		h, err := t.observed(e)
		for earlier := e - 2; earlier >= 0 && err == nil; earlier -= 2 {
			err = h.inherit(all[earlier], earlier)
		}
		if err != nil {
			return nil, fmt.Errorf("era %d: %w", e, err)
		}
		all[e] = h
	}
	return all, nil
}

// observed returns what was acknowledged or read in an era, and what the bucket had by its end.
func (t *tieredTopic) observed(e era) (logHistory, error) {
	h := logHistory{}
	for _, r := range t.written {
		if r.offset < 0 || !r.stable() || r.last != e {
			continue
		}
		if err := h.add(placed{offset: r.offset, written: r}); err != nil {
			return nil, err
		}
	}
	for _, read := range t.reads {
		if t.lasts(read) && read.last <= e || t.within(read) && read.last == e {
			if err := h.add(read.records...); err != nil {
				return nil, fmt.Errorf("%v: %w", read, err)
			}
		}
	}
	return h, nil
}

// lasts reports whether a reading is of records that no election may lose: those that were committed
// to the bucket, unless the operator turns tiering off.
func (t *tieredTopic) lasts(read *reading) bool {
	return read.node == 0 && (t.kind != kindToggled || t.era.Load() == 0)
}

// within reports whether a reading shows the history of the era in which it was made. A commit object
// may appear long after its commit.
func (t *tieredTopic) within(read *reading) bool {
	return read.stable() && (read.node > 0 || read.final)
}
