package log

import "github.com/moldau/moldau/internal/kafka/ids"

// Presence is what is known of the objects that hold a range of a remote log.
type Presence int

const (
	Unchecked   Presence = iota // a check is under way
	Present                     // all have just been seen
	Lost                        // one is missing or cannot be read
	Unreachable                 // the bucket fails or does not respond
)

// presence returns what is known of the objects that hold the log's records below end.
func (l *Log) presence(end ids.Offset) Presence {
	from := l.LocalStartOffset()
	if l.env.checkUploaded == nil || end <= from {
		return Present
	}
	return l.env.checkUploaded(l, from, end)
}

// countPresent returns how many of segs, except the last, have just been seen in the bucket. It asks
// for all of them first, so that one check covers them.
func (l *Log) countPresent(segs segmentList) int {
	for n := len(segs) - 1; n > 0; n-- {
		switch l.presence(segs[n].Base()) {
		case Present:
			return n
		case Lost, Unreachable:
			return 0
		}
	}
	return 0
}

// isHeld reports whether the metadata says that the log may have the last copy of uploaded records.
// A short disk does not wait for the leader's check: a move that is to relieve it also sets Held.
func (l *Log) isHeld(r Remote) bool {
	return r.Held && !l.DiskShort() || l.LocalStartOffset() < r.LostEnd
}
