package segment

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// seek returns the position of the first batch whose last offset is at least o, or the scanner's
// limit if there is none.
func (r *Reader) seek(sc *Scanner, o ids.Offset) (int64, error) {
	if o <= r.base {
		return 0, nil
	}
	if pos, ok := r.positions.find(o); ok {
		return pos, nil
	}
	pos, err := r.floorByOffset(sc, o)
	if err != nil {
		return pos, err
	}
	for next := ids.Offset(0); pos < sc.limit; {
		h, err := sc.Header(pos)
		if err != nil {
			return pos, err
		}
		if h.BaseOffset < next {
			return pos, fmt.Errorf("%w: offset %d follows %d at position %d", ErrCorrupt, h.BaseOffset, next-1, pos)
		}
		if h.LastOffset() >= o {
			break
		}
		pos += int64(h.SizeBytes)
		next = h.NextOffset()
	}
	return pos, nil
}

// seekBound returns the end of the last batch, from the one at pos on, that lies entirely below
// bound. The offset of the result is bound, unless a damaged batch comes first.
func (r *Reader) seekBound(sc *Scanner, pos int64, bound ids.Offset) (boundary, error) {
	if end, ok := r.positions.find(bound); ok {
		return boundary{offset: bound, position: end}, nil
	}
	from, err := r.floorByOffset(sc, bound)
	if err != nil {
		return boundary{}, err
	}
	pos = max(pos, from)
	next := ids.NoOffset
	for pos < sc.limit {
		h, err := sc.Header(pos)
		if IsDamage(err) && next != ids.NoOffset {
			return boundary{offset: next, position: pos}, nil
		}
		if err != nil {
			return boundary{}, err
		}
		if h.NextOffset() > bound {
			break
		}
		pos += int64(h.SizeBytes)
		next = h.NextOffset()
	}
	return boundary{offset: bound, position: pos}, nil
}

// seekSizeLimit returns the end of the last batch in [pos, end) that ends within req.MaxBytes of pos
// and before any damaged batch. If the first batch is too large, the result is at pos, unless
// req.MinOneBatch is set.
func (r *Reader) seekSizeLimit(sc *Scanner, pos, end int64, req ReadRequest) (boundary, error) {
	first, err := sc.Header(pos)
	if err != nil {
		return boundary{}, err
	}
	firstBytes := int64(first.SizeBytes)
	limit := pos + int64(req.MaxBytes)
	last := boundary{offset: first.NextOffset(), position: pos + firstBytes} // after the last header read
	if last.position > limit {
		if req.MinOneBatch {
			return last, nil
		}
		return boundary{offset: req.From, position: pos}, nil
	}
	// A few large batches are cheaper to walk. Many small ones are skipped with the index.
	at := last.position
	if firstBytes*8 < limit-pos {
		if jump, ok := r.floorByPosition(sc, limit-firstBytes); ok && jump > at {
			at = jump
		}
	}
	for at < end {
		h, err := sc.Header(at)
		if IsDamage(err) {
			return last, nil
		}
		if err != nil {
			return boundary{}, err
		}
		if at+int64(h.SizeBytes) > limit {
			return boundary{offset: h.BaseOffset, position: at}, nil
		}
		at += int64(h.SizeBytes)
		last = boundary{offset: h.NextOffset(), position: at}
	}
	return boundary{offset: last.offset, position: at}, nil
}

// floorByOffset returns the position of a batch from which a scan for offset o can start: all
// earlier batches lie below o. It returns 0 if the index has no entry that the log file confirms.
func (r *Reader) floorByOffset(sc *Scanner, o ids.Offset) (int64, error) {
	raw, found, err := r.offsets.floor(indexQuery{key: offsetEntryOffset, target: int64(o - r.base), part: 1, of: 1})
	if err != nil || !found {
		return 0, err
	}
	pos, _, _ := sc.indexedBatch(r.base, decodeOffsetEntry(raw[:]))
	return pos, nil
}

// floorByPosition returns the position of the last indexed batch that starts at or before pos.
// Callers can do without it, so an error is reported as false.
func (r *Reader) floorByPosition(sc *Scanner, pos int64) (int64, bool) {
	raw, found, err := r.offsets.floor(indexQuery{key: offsetEntryPosition, target: pos, part: pos, of: sc.limit})
	if err != nil || !found {
		return 0, false
	}
	e := decodeOffsetEntry(raw[:])
	_, _, ok := sc.indexedBatch(r.base, e)
	return int64(e.position), ok
}
