package compare

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// catchUpPatience is how long the target may take to copy what the source has, before the source is read instead.
	catchUpPatience = 10 * time.Second
	catchUpPause    = 50 * time.Millisecond
	// lookAheads is how often the other side is read up to its end. While it is read, its cleaner may replace the
	// record that is looked for with one beyond that end.
	lookAheads = 3
)

// A suspect is a committed value that only one side has, and that nothing is known to replace.
type suspect struct {
	offset ids.Offset
	// deleting is set if a transaction that is still open has a tombstone for it.
	deleting bool
}

// A holder is a side with its suspects, at most one for a key.
type holder struct {
	side, other *side
	suspects    map[keyHash]suspect
}

func newHolder(s, other *side) *holder {
	return &holder{side: s, other: other, suspects: make(map[keyHash]suspect)}
}

// see clears the suspect that a record replaces.
func (h *holder) see(r *record.Record, o outcome) {
	if len(h.suspects) == 0 || r.Key == nil {
		return
	}
	key := hashOf(r.Key)
	switch s, ok := h.suspects[key]; {
	case !ok || r.Offset <= s.offset:
	case o == committed:
		delete(h.suspects, key)
	case o == undecided && r.Value == nil:
		s.deleting = true
		h.suspects[key] = s
	}
}

// excuse shows the records of a batch from an offset on to the holders. It decompresses only if they have suspects.
func (c *comparison) excuse(ctx context.Context, b *batch, from ids.Offset, holders ...*holder) error {
	if b.outcome == aborted || b.outcome == marker || !slices.ContainsFunc(holders, func(h *holder) bool { return len(h.suspects) > 0 }) {
		return nil
	}
	for r, err := range b.records(ctx) {
		if err != nil {
			return err
		}
		for _, h := range holders {
			if r.Offset >= from {
				h.see(r, b.outcome)
			}
		}
	}
	return nil
}

// settle decides on all suspects, which are below the offset that the walk has reached.
func (c *comparison) settle(ctx context.Context, reached ids.Offset) error {
	if err := c.suspectUndeleted(ctx, reached); err != nil {
		return err
	}
	for _, h := range []*holder{c.here, c.there} {
		if err := c.lookAhead(ctx, h, reached); err != nil {
			return err
		}
		if err := c.confirm(ctx, h); err != nil {
			return err
		}
		clear(h.suspects)
	}
	return nil
}

// suspectUndeleted looks for values here whose tombstones only the source has. The target has normally purged
// those, after it had removed the values.
func (c *comparison) suspectUndeleted(ctx context.Context, reached ids.Offset) error {
	if len(c.unseen) == 0 {
		return nil
	}
	defer clear(c.unseen)
	for b, err := range (&cursor{side: c.target, next: c.Start, end: reached}).all(ctx) {
		if err != nil {
			return err
		}
		for r, err := range b.records(ctx) {
			if err != nil {
				return err
			}
			c.here.see(r, b.outcome)
			key := hashOf(r.Key)
			_, suspected := c.here.suspects[key]
			if !suspected && b.outcome == committed && r.Key != nil && r.Value != nil && r.Offset < c.unseen[key] {
				c.here.suspects[key] = suspect{offset: r.Offset}
			}
		}
	}
	return nil
}

// lookAhead clears the suspects that later records replace. It reads the other side only beyond what the holder
// can tell, so the suspects of the target rarely cost the source anything.
func (c *comparison) lookAhead(ctx context.Context, h *holder, from ids.Offset) error {
	own := &lookout{comparison: c, holder: h, side: h.side, next: from, decided: from}
	other := &lookout{comparison: c, holder: h, side: h.other, next: from, decided: from}
	err := own.scan(ctx)
	if err == nil && len(h.suspects) > 0 && h == c.here && c.Copying {
		err = c.awaitCopy(ctx)
	}
	for range lookAheads {
		if err == nil {
			err = own.scan(ctx)
		}
		known := own.decided
		if c.Diverged {
			known = min(known, c.End)
		}
		other.next = max(other.next, known)
		if err == nil {
			err = other.scan(ctx)
		}
	}
	if err != nil {
		return err
	}
	return own.scan(ctx)
}

// A lookout reads one side beyond the walk, for the suspects of a holder.
type lookout struct {
	comparison *comparison
	holder     *holder
	side       *side
	next       ids.Offset
	decided    ids.Offset // the outcome of every batch that was read below it was known
}

// scan reads up to the side's present end, or until no suspect is left.
func (l *lookout) scan(ctx context.Context) error {
	if len(l.holder.suspects) == 0 {
		return nil
	}
	end, err := l.side.bound(ctx, pair.End)
	if err != nil {
		return err
	}
	allDecided := l.decided == l.next
	for b, err := range (&cursor{side: l.side, next: l.next, end: end}).all(ctx) {
		if err == nil {
			err = l.comparison.excuse(ctx, b, l.next, l.holder)
		}
		if err != nil || len(l.holder.suspects) == 0 {
			return err
		}
		if allDecided && b.outcome == undecided {
			allDecided = false
			l.decided = max(l.next, b.BaseOffset())
		}
	}
	l.next = max(l.next, end)
	if allDecided {
		l.decided = l.next
	}
	return nil
}

// awaitCopy waits for up to catchUpPatience until the target has all that the source has now.
func (p *Partition) awaitCopy(ctx context.Context) error {
	goal, err := p.source.bound(ctx, pair.End)
	for deadline := time.Now().Add(catchUpPatience); err == nil && time.Now().Before(deadline); {
		var end ids.Offset
		if end, err = p.target.bound(ctx, pair.End); end >= goal {
			break
		}
		if !kclient.Sleep(ctx, catchUpPause) {
			return ctx.Err()
		}
	}
	return err
}

// confirm reports the suspects that the holder still has, unless the other side has deleted their offsets. A cleaner
// removes a value before it purges the tombstone, so none is reported because the look ahead came too late.
func (c *comparison) confirm(ctx context.Context, h *holder) error {
	if len(h.suspects) == 0 {
		return nil
	}
	start, err := h.other.bound(ctx, pair.Start)
	if err != nil {
		return err
	}
	own := &cursor{side: h.side, next: start, end: c.End}
	for _, s := range slices.SortedFunc(maps.Values(h.suspects), func(a, b suspect) int { return cmp.Compare(a.offset, b.offset) }) {
		if s.offset < start {
			continue
		}
		b, err := own.seek(ctx, s.offset)
		if err != nil {
			return err
		}
		switch live, err := b.has(ctx, s.offset); {
		case err != nil:
			return err
		case !live:
		case s.deleting:
			c.result.Undecided = true
		default:
			if err := c.differ("has a key at offset %d that is live %s, and gone %s", s.offset, h.side.where, h.other.where); err != nil {
				return err
			}
		}
	}
	return nil
}
