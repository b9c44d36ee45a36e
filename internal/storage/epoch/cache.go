package epoch

import (
	"slices"
	"sort"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// CheckpointFile is the name of the cache's file in a partition's directory.
	CheckpointFile = "leader-epoch-checkpoint"

	checkpointBytesMax = 16 << 20
	checkpointAdvice   = "restore it from a backup (docs/operate/backup.md#damaged-files), or remove it and start again"
)

// Cache maps each leader epoch of a log to its start offset. It can be rebuilt from the batch
// headers, and is checkpointed so that opening a log need not read them.
//
// A Cache is not safe for concurrent use; the lock of its log guards it. The zero value is empty.
type Cache struct {
	// Invariant: both epochs and start offsets strictly increase.
	entries []Entry
}

// Entry says at which offset a leader epoch begins.
type Entry struct {
	Epoch ids.LeaderEpoch `json:"epoch"`
	Start ids.Offset      `json:"start"`
}

// Assign records that a batch of epoch e begins at start, and reports whether the cache changed. It
// removes entries that conflict with that, such as later ones left by an unclean leader.
func (c *Cache) Assign(e ids.LeaderEpoch, start ids.Offset) bool {
	if e < 0 {
		return false // a batch from before leader epochs were recorded
	}
	n := len(c.entries)
	if n > 0 && c.entries[n-1].Epoch == e && c.entries[n-1].Start <= start {
		return false
	}
	for n > 0 && (c.entries[n-1].Epoch >= e || c.entries[n-1].Start >= start) {
		n--
	}
	c.entries = append(c.entries[:n], Entry{Epoch: e, Start: start})
	return true
}

// Len returns the number of epochs.
func (c *Cache) Len() int { return len(c.entries) }

// Latest returns the newest epoch, or NoLeaderEpoch if the cache is empty.
func (c *Cache) Latest() ids.LeaderEpoch {
	if len(c.entries) == 0 {
		return ids.NoLeaderEpoch
	}
	return c.entries[len(c.entries)-1].Epoch
}

// EndOffsetFor returns the largest epoch that is at most e, and its end offset: the start of the
// next epoch, or logEnd for the latest one. It returns (-1, -1) if e is negative or newer than the
// latest epoch.
func (c *Cache) EndOffsetFor(e ids.LeaderEpoch, logEnd ids.Offset) (ids.LeaderEpoch, ids.Offset) {
	if e < 0 || e > c.Latest() {
		return ids.NoLeaderEpoch, ids.NoOffset
	}
	if e == c.Latest() {
		return e, logEnd
	}
	// e is below the latest, so there is a next one.
	next := sort.Search(len(c.entries), func(i int) bool { return c.entries[i].Epoch > e })
	if next == 0 {
		return e, c.entries[0].Start // e is older than every entry
	}
	return c.entries[next-1].Epoch, c.entries[next].Start
}

// EpochAt returns the epoch of offset o, or NoLeaderEpoch if o is below the first entry.
func (c *Cache) EpochAt(o ids.Offset) ids.LeaderEpoch {
	next := sort.Search(len(c.entries), func(i int) bool { return c.entries[i].Start > o })
	if next == 0 {
		return ids.NoLeaderEpoch
	}
	return c.entries[next-1].Epoch
}

// Range returns a copy of the epochs of the offsets [from, to). The first one starts no earlier than
// from.
func (c *Cache) Range(from, to ids.Offset) []Entry {
	if from >= to {
		return nil
	}
	part := c.Clone()
	part.TruncateFromEnd(to)
	part.TruncateFromStart(from)
	return part.entries
}

// Clone returns a copy that shares no memory with c.
func (c *Cache) Clone() Cache { return Cache{entries: slices.Clone(c.entries)} }

// TruncateFromEnd removes the epochs that start at or above end, and reports whether there were
// any.
func (c *Cache) TruncateFromEnd(end ids.Offset) bool {
	n := sort.Search(len(c.entries), func(i int) bool { return c.entries[i].Start >= end })
	changed := n < len(c.entries)
	c.entries = c.entries[:n]
	return changed
}

// TruncateFromStart removes the epochs that lie entirely below start, and makes the epoch that
// contains start begin there. It reports whether the cache changed.
func (c *Cache) TruncateFromStart(start ids.Offset) bool {
	next := sort.Search(len(c.entries), func(i int) bool { return c.entries[i].Start > start })
	if next == 0 || next == 1 && c.entries[0].Start == start {
		return false
	}
	kept := copy(c.entries, c.entries[next-1:])
	c.entries = c.entries[:kept]
	c.entries[0].Start = start
	return true
}
