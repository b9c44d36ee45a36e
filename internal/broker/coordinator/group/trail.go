package group

import (
	"iter"
	"slices"
)

const (
	// trailStepMs is the resolution of a trail: of offsets that follow each other faster, it keeps the first.
	trailStepMs = 1000
	// trailMax covers the longest time between two checks for gaps.
	trailMax = 64
)

// A trail has the offsets that a group has had committed in a partition since the last check for gaps.
// The last is the current one.
type trail []heldOffset

type heldOffset struct {
	offset  int64
	sinceMs int64
	epochs  epochLimit
}

// extend adds a commit. old is the one before it, or nil.
func (t trail) extend(old, c *committedOffset) trail {
	if len(t) == 0 && old != nil {
		t = append(t, heldOffset{offset: old.offset, sinceMs: old.commitTimestampMs, epochs: old.epochs})
	}
	switch n := len(t); {
	case n > 0 && t[n-1].offset == c.offset:
		return t
	case n > 1 && c.commitTimestampMs-t[n-2].sinceMs < trailStepMs:
		t = t[:n-1]
	case n == trailMax:
		t = slices.Delete(t, 0, 1)
	}
	return append(t, heldOffset{offset: c.offset, sinceMs: c.commitTimestampMs, epochs: c.epochs})
}

// since drops the offsets that were replaced before a time.
func (t trail) since(ms int64) trail {
	for len(t) > 1 && t[1].sinceMs < ms {
		t = t[1:]
	}
	return t
}

// during yields the offsets that were committed at some time between two.
func (t trail) during(fromMs, toMs int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for _, held := range t.since(fromMs) {
			if held.sinceMs > toMs || held.offset >= 0 && !yield(held.offset) {
				return
			}
		}
	}
}
