package backup

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// recopyAge is the age from which a copy begins again once the log has been cleaned. It bounds how long
// new points have records that compaction has removed.
const recopyAge = 24 * time.Hour

// A holding is what the bucket has of a partition: segments up to base, and then a tail. It is a prefix
// of the leader's log.
type holding struct {
	log         *log.Log
	truncations uint64
	area        bucket.Area

	start   ids.Offset // records below it may have been dropped
	trimmed ids.Offset // no whole segment is below it
	// manifest lists the segments, unless draft does, which has yet to be written. There are none if both are unset.
	manifest     bucket.ObjectID
	draft        *bucket.Manifest
	segmentBytes int64
	base         ids.Offset
	tail         []bucket.Piece // may be shared, so it is clipped before an append

	cleaned ids.Offset // see bucket.PointPartition
	begunMs int64

	// As for a consumer, tombstones and markers from unseen on stay for delete.retention.ms after seenMs.
	unseen ids.Offset
	seenMs int64
	// purges is the log's count when the holding was begun. It is unknown for one from the latest point.
	purges      uint64
	knowsPurges bool
}

// newHolding returns an empty holding.
func newHolding(p *part) *holding {
	nowMs := time.Now().UnixMilli()
	start := p.log.StartOffset()
	return &holding{
		log:         p.log,
		truncations: p.truncations,
		area:        p.area,
		start:       start,
		trimmed:     start,
		base:        start,
		cleaned:     p.log.CleanedOffset(),
		begunMs:     nowMs,
		seenMs:      nowMs,
		purges:      p.log.Changes().Purges,
		knowsPurges: true,
	}
}

// holdingFrom returns the holding that an entry of the point with the given time describes.
func holdingFrom(p *part, state *bucket.PointPartition, timeMs int64) *holding {
	h := &holding{
		log:          p.log,
		truncations:  p.truncations,
		area:         p.area,
		start:        state.Start,
		trimmed:      state.Start,
		manifest:     state.Manifest,
		segmentBytes: state.Bytes - piecesBytes(state.Tail),
		base:         state.End,
		tail:         state.Tail,
		cleaned:      state.Cleaned,
		begunMs:      state.BegunMs,
		unseen:       state.End,
		seenMs:       timeMs,
	}
	if len(h.tail) > 0 {
		h.base = h.tail[0].Base
	}
	return h
}

func piecesBytes(pieces []bucket.Piece) (bytes int64) {
	for _, piece := range pieces {
		bytes += piece.Bytes
	}
	return bytes
}

// fits reports whether the holding, which an earlier attempt has left, is still a prefix of the log.
func (h *holding) fits(p *part) bool {
	return h != nil && h.log == p.log && h.truncations == p.truncations && h.area == p.area
}

func (h *holding) hasSegments() bool { return h.draft != nil || !h.manifest.IsZero() }

func (h *holding) bytes() int64 { return h.segmentBytes + piecesBytes(h.tail) }

func (h *holding) end() ids.Offset {
	if len(h.tail) == 0 {
		return h.base
	}
	return h.tail[len(h.tail)-1].End
}

// dropBelow drops the segments if all of them are below start, and then the pieces that are.
func (h *holding) dropBelow(start ids.Offset) {
	if h.hasSegments() && start < h.base {
		return
	}
	h.manifest = bucket.ObjectID{}
	h.draft = nil
	h.segmentBytes = 0
	for len(h.tail) > 0 && h.tail[0].End <= start {
		h.tail = h.tail[1:]
	}
	if len(h.tail) > 0 && h.tail[0].Base <= start {
		h.base = h.tail[0].Base
		return
	}
	h.tail = nil
	h.base = start
}

// extendSegments says that the segments end at base. The tail stays only from a piece that begins there.
func (h *holding) extendSegments(base ids.Offset, bytes int64) {
	h.base = base
	h.segmentBytes = bytes
	if i := slices.IndexFunc(h.tail, func(piece bucket.Piece) bool { return piece.Base == base }); i >= 0 {
		h.tail = h.tail[i:]
	} else {
		h.tail = nil
	}
}

// isStale reports whether compaction has left a copy too far behind.
func (h *holding) isStale() bool {
	if h.area == bucket.Tiered || h.log.CleanedOffset() <= h.cleaned {
		return false
	}
	return h.bytes() > 2*h.log.SizeBytes() || time.Since(time.UnixMilli(h.begunMs)) >= recopyAge
}

// mayLackTombstones reports whether the batches that were just read for the offsets [from, to), and have
// the given number of records, may lack a tombstone or marker that applies to what the holding has.
func (h *holding) mayLackTombstones(from, to ids.Offset, records int64) bool {
	switch {
	case from >= h.log.PurgedEnd():
		return false
	case records == int64(to-from) && from > h.log.StartOffset(): // otherwise the first batch may begin below from
		return false
	case h.knowsPurges && h.log.Changes().Purges == h.purges:
		return false
	case h.log.CleanedOffset() == 0 && !h.log.Config().CompactPolicy:
		return false
	}
	return from < h.unseen || time.Now().UnixMilli()-h.seenMs >= h.log.Config().DeleteRetentionMs
}

// beginAgain empties the holding of a partition, and returns the error for the attempt.
func (p *part) beginAgain(cause string) error {
	*p.holding = *newHolding(p)
	return voidf("%s, so its upload begins again", cause)
}

const causePurged = "compaction has removed tombstones before they were uploaded (see delete.retention.ms)"
