package log

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// SealedEnd returns the base offset of the active segment, or the log end offset if there is none.
func (l *Log) SealedEnd() ids.Offset {
	end := l.EndOffset()
	if a := l.active(); a != nil {
		return a.Base()
	}
	return end
}

// SegmentEnd returns the end of the segment that holds o, or of the first one if o is below that.
// For the active segment it is the log end offset.
func (l *Log) SegmentEnd(o ids.Offset) ids.Offset {
	end := l.EndOffset()
	segs := *l.segments.Load()
	if next := max(segs.floor(o), 0) + 1; next < len(segs) {
		return segs[next].Base()
	}
	return end
}

// BytesFrom returns the size of the local batches from the one that contains o on.
func (l *Log) BytesFrom(o ids.Offset) (int64, error) {
	for {
		if err := l.Err(); err != nil {
			return 0, err
		}
		before := l.view()
		from := max(o, l.LocalStartOffset())
		if from >= l.EndOffset() {
			return 0, nil
		}
		n, err := before.segments.bytesFrom(from)
		if before.truncations != l.truncations.Load() || err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return 0, l.readError(err)
		}
		return n, nil
	}
}

func (l segmentList) bytesFrom(o ids.Offset) (int64, error) {
	i := l.floor(o)
	if i < 0 || l[i].Base() == o {
		return l[max(i, 0):].sizeBytes(), nil
	}
	size := l[i].Size()
	h, err := l[i].Open()
	if err != nil {
		return 0, err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	pos, err := l[i].PositionOf(sc, o)
	return size - pos + l[i+1:].sizeBytes(), err
}
