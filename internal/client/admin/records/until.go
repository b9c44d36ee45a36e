package records

import (
	"cmp"
	"context"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
)

// clockSkewMax is how far a timestamp may be in the future, and still be taken for a time of writing.
const clockSkewMax = time.Hour

// endAt moves the end of each lane back to a position.
func (s *Scan) endAt(ctx context.Context, until admin.Position, exhaustive bool) error {
	if until.Kind == admin.AtTime {
		s.untilMs = until.Value
		if exhaustive {
			return nil
		}
		return s.endAtTime(ctx, until.Value)
	}
	for _, l := range s.lanes {
		switch until.Kind {
		case admin.AtStart:
			l.end = l.start
		case admin.BeforeEnd:
			l.end = max(l.start, l.end-until.Value)
		default:
			l.end = min(l.end, max(l.start, until.Value))
		}
	}
	return nil
}

// endAtTime ends each lane behind its last record before that time, and has look leave out the later
// ones among them. A lane whose first later record is from the future is read to its end.
func (s *Scan) endAtTime(ctx context.Context, ms int64) error {
	future := map[*lane]int64{}
	err := s.listOffsets(ctx, s.lanes, time.Now().Add(clockSkewMax).UnixMilli(), func(l *lane, offset int64) { future[l] = offset })
	if err != nil {
		return err
	}
	rests := map[admin.TopicPartition]admin.Range{}
	err = s.listOffsets(ctx, s.lanes, ms, func(l *lane, offset int64) {
		if offset >= 0 && (future[l] < 0 || future[l] > offset) {
			rests[s.partitionOf(l)] = admin.Range{Start: min(l.end, max(l.start, offset)), End: l.end}
		}
	})
	if err != nil {
		return err
	}
	ends, err := admin.EndsOfTime(ctx, s.route.Client, rests, ms, transferTimeout)
	for _, l := range s.lanes {
		if end, ok := ends.Offsets[s.partitionOf(l)]; ok {
			l.end = end
		}
	}
	s.doubt = cmp.Or(s.doubt, ends.Warning)
	return err
}

func (s *Scan) partitionOf(l *lane) admin.TopicPartition {
	return admin.TopicPartition{Topic: s.route.topic, Partition: l.partition}
}
