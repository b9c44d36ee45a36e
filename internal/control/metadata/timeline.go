package metadata

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Position is a point in the history of the metadata.
//
// Offsets and terms cannot serve for that, because a controller that is restored from a backup uses
// them again for other decisions. So every active controller begins a timeline with a random id, and
// records are counted within it. The zero Position is that of metadata without a timeline.
type Position struct {
	Timeline int64    `json:"timeline"` // from 1
	ID       ids.UUID `json:"id"`
	Records  int64    `json:"records"` // replayed since the timeline began
}

// IsZero reports whether p is in no timeline.
func (p Position) IsZero() bool { return p.Timeline <= 0 }

// TimelineRecord ends the current timeline and begins another. Records is 0, except in a snapshot.
type TimelineRecord struct{ Position }

// timelinesMax is how many ended timelines an image remembers.
const timelinesMax = 1000

// Lineage is how an image relates to an earlier Position.
type Lineage int

const (
	// Unknown means that there is no proof either way.
	Unknown Lineage = iota
	// Descends means that the image holds every decision up to the position.
	Descends
	// Diverged means that the image lacks some of them: it was rolled back.
	Diverged
)

// Position returns how far the image is.
func (img *Image) Position() Position { return img.position }

// Lineage compares the image with a position. The image must be at least as new as everything
// that was committed when the position was taken.
func (img *Image) Lineage(p Position) Lineage {
	end := img.position
	switch ago := end.Timeline - p.Timeline; {
	case p.IsZero() || ago > int64(len(img.timelines)):
		return Unknown
	case ago < 0:
		return Diverged
	case ago > 0:
		end = img.timelines[int64(len(img.timelines))-ago]
	}
	if end.ID == p.ID && end.Records >= p.Records {
		return Descends
	}
	return Diverged
}

// Contradicts is Lineage for an image of the active controller, which may not have applied the
// latest decisions of its own timeline yet.
func (img *Image) Contradicts(p Position) bool {
	return p.ID != img.position.ID && img.Lineage(p) == Diverged
}

// NextTimeline returns the record that begins a timeline after that of img.
func (img *Image) NextTimeline(id ids.UUID) *TimelineRecord {
	return &TimelineRecord{Position{Timeline: img.position.Timeline + 1, ID: id}}
}

// HasTimelines reports whether the cluster's feature level allows timelines.
func (img *Image) HasTimelines() bool { return img.features[VersionFeature] >= SafetyVersion }

// advance moves the position past a record.
func (img *Image) advance(rec Record) {
	next, begins := rec.(*TimelineRecord)
	switch {
	case begins && img.position.IsZero():
		img.position = next.Position
	case begins:
		kept := img.timelines[max(0, len(img.timelines)+1-timelinesMax):]
		img.timelines = append(slices.Clip(kept), img.position)
		img.position = next.Position
	case !img.position.IsZero():
		img.position.Records++
	}
}

// yieldTimelines must come last, or the other records of a snapshot would be counted.
func (img *Image) yieldTimelines(yield func(Record) bool) bool {
	for _, end := range img.timelines {
		if !yield(&TimelineRecord{end}) {
			return false
		}
	}
	return img.position.IsZero() || yield(&TimelineRecord{img.position})
}

func (*TimelineRecord) kind() (recordType, recordVersion) { return typeTimeline, 0 }

func (t *TimelineRecord) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, t.Timeline)
	dst = append(dst, t.ID[:]...)
	return binary.AppendVarint(dst, t.Records)
}

func (t *TimelineRecord) readBody(r *reader, _ recordVersion) {
	t.Timeline = r.bounded(1, math.MaxInt64)
	t.ID = r.uuid()
	t.Records = r.bounded(0, math.MaxInt64)
}
