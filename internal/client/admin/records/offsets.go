package records

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

// The timestamps with which ListOffsets asks for the ends of a log.
const (
	latestOffset   = -1
	earliestOffset = -2
)

// locate finds the range of each lane, and the position of those that the cursor has not given one.
func (s *Scan) locate(ctx context.Context) error {
	// The starts are read first, so that none is past its end; and the ends before the times, so that a
	// record that arrives in between does not count as before the time.
	if err := s.listOffsets(ctx, s.lanes, earliestOffset, func(l *lane, offset int64) { l.start = offset }); err != nil {
		return err
	}
	if err := s.listOffsets(ctx, s.lanes, latestOffset, func(l *lane, offset int64) { l.end = max(offset, l.start) }); err != nil {
		return err
	}
	var timed []*lane
	for _, l := range s.lanes {
		switch {
		case l.failed:
		case l.position != unplaced:
			s.noteDeleted(l)
		case s.from.Kind == admin.AtStart:
			l.position = l.start
		case s.from.Kind == admin.BeforeEnd:
			l.position = max(l.start, l.end-s.from.Value)
		case s.from.Kind == admin.AtOffset:
			l.position = min(max(s.from.Value, l.start), l.end)
		default:
			timed = append(timed, l)
		}
	}
	return s.listOffsets(ctx, timed, s.from.Value, func(l *lane, offset int64) {
		if l.position = max(offset, l.start); offset < 0 || offset > l.end {
			l.position = l.end
		}
	})
}

// farPastEnd compares the offsets of a query with the ends that locate has found.
func (s *Scan) farPastEnd(q Query) string {
	var end int64
	for _, l := range s.lanes {
		if l.failed {
			return ""
		}
		end = max(end, l.end)
	}
	if q.Cursor != "" {
		return ""
	}
	warning := q.From.FarPastEnd("from", end)
	if warning == "" && q.Until != nil {
		return q.Until.FarPastEnd("until", end)
	}
	return warning
}

// noteDeleted moves a lane that reads forwards up to the start of its log.
func (s *Scan) noteDeleted(l *lane) {
	if !s.backward && l.position < l.start {
		// At 0 the scan has not read anything yet.
		if l.position > 0 {
			s.notef("offsets %d to %d of partition %d were deleted before they could be read", l.position, l.start-1, l.partition)
		}
		l.position = l.start
	}
}

// listOffsets looks up a timestamp. Each lane gets its offset through set, or fails.
func (s *Scan) listOffsets(ctx context.Context, lanes []*lane, timestamp int64, set func(*lane, int64)) error {
	for failures := 1; ; failures++ {
		lanes = slices.DeleteFunc(slices.Clone(lanes), func(l *lane) bool { return l.failed })
		replies, err := s.route.ask(ctx, offsetsTimeout, partitionsOf(lanes), func(partitions []int32) kmsg.Request {
			return s.offsetsRequest(partitions, timestamp)
		})
		if err != nil {
			return err
		}
		offsets, errs := listedOffsets(replies)
		var again []*lane
		for _, l := range lanes {
			switch err := errs[l.partition]; {
			case err == nil:
				set(l, offsets[l.partition])
			case isDenied(err):
				return explain(s.route.topic, err)
			case worthRetrying(err, failures):
				again = append(again, l)
			default:
				s.fail(l, err)
			}
		}
		if lanes = again; len(lanes) == 0 {
			return nil
		}
		if err := s.route.refresh(ctx); err != nil {
			return err
		}
	}
}

func (s *Scan) offsetsRequest(partitions []int32, timestamp int64) kmsg.Request {
	topic := kmsg.ListOffsetsRequestTopic{Topic: s.route.topic}
	for _, partition := range partitions {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = partition, timestamp
		topic.Partitions = append(topic.Partitions, p)
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel, req.Topics = isolationLevel(s.committed), []kmsg.ListOffsetsRequestTopic{topic}
	return req
}

func listedOffsets(replies []reply) (offsets map[int32]int64, errs map[int32]error) {
	offsets, errs = map[int32]int64{}, map[int32]error{}
	for _, r := range replies {
		for _, partition := range r.partitions {
			errs[partition] = cmp.Or(r.err, errOmitted)
		}
		if r.err != nil {
			continue
		}
		for _, t := range r.response.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				offsets[p.Partition], errs[p.Partition] = p.Offset, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return offsets, errs
}

func partitionsOf(lanes []*lane) []int32 {
	partitions := make([]int32, len(lanes))
	for i, l := range lanes {
		partitions[i] = l.partition
	}
	return partitions
}
