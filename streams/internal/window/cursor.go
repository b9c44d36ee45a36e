package window

import (
	"bytes"
	"math"

	"github.com/moldau/moldau/streams/internal/state"
)

// cursor walks once through a namespace whose keys start with a time. Keys must not be added at a
// time that it has reached.
type cursor struct {
	store *state.Store
	space byte
	from  []byte // the keys below it have been visited
	due   int64  // no other key is earlier
}

// newCursor returns a cursor that starts with the keys after the given time.
func newCursor(store *state.Store, space byte, after int64) cursor {
	return cursor{store, space, state.AppendTime([]byte{space}, after+1), after + 1}
}

// added says that a key with the given time has been written.
func (c *cursor) added(ms int64) { c.due = min(c.due, ms) }

// walk visits up to limit more keys, with times up to and including through. It costs one
// comparison when there is none.
func (c *cursor) walk(through int64, limit int, visit func(key, value []byte)) {
	if c.due <= through {
		c.scan(through, limit, visit)
	}
}

func (c *cursor) scan(through int64, limit int, visit func(key, value []byte)) {
	next := int64(math.MaxInt64)
	for key, value := range c.store.Scan(c.from, []byte{c.space + 1}) {
		ms := state.ReadTime(key[1:])
		if ms > through {
			next = ms
			break
		}
		if limit--; limit < 0 {
			c.from, c.due = bytes.Clone(key), ms
			return
		}
		visit(key, value)
	}
	c.from, c.due = state.AppendTime([]byte{c.space}, through+1), next
}
