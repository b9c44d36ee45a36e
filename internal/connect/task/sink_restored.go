package task

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
)

// findRestores finds where the partitions were cut that have been restored since the sink last had them.
// The group's offset and the mark were restored with them, and so do not show that. A position that the
// plugin keeps elsewhere may be beyond the cut, and the log may have grown past it again.
func (s *sink) findRestores(ctx context.Context, session *session, facts factsByPartition) {
	var req kadm.OffsetForLeaderEpochRequest
	for tp, f := range facts {
		last, opened := session.lastEpoch(tp), session.opened[tp]
		switch {
		case f.recreated || opened-last <= kclient.RestoreEpochsMin+1:
		case last >= 0:
			req.Add(tp.Topic, tp.Partition, last+kclient.RestoreEpochsMin)
		default: // the sink may have been created after the restore point; this finds the last restore
			req.Add(tp.Topic, tp.Partition, opened-kclient.RestoreEpochsMin)
		}
	}
	if len(req) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	ends, _ := kadm.NewClient(s.client).OffsetForLeaderEpoch(ctx, req)
	for tp, f := range facts {
		if _, asked := req[tp.Topic][tp.Partition]; !asked {
			continue
		}
		if end, found := ends[tp.Topic][tp.Partition]; found && end.Err == nil && end.EndOffset >= 0 {
			f.restored, f.cut = true, end.EndOffset
		} else {
			delete(session.opened, tp) // so that the next session asks again
		}
	}
}

// lastEpoch returns the latest leader epoch in which the sink is known to have had a partition, or unknown.
func (s *session) lastEpoch(tp connect.TopicPartition) int32 {
	return max(s.epochs[tp], s.marks[tp].EpochLimit-1)
}

// epochLimit returns the store.Mark.EpochLimit of a partition.
func (s *session) epochLimit(tp connect.TopicPartition) int32 {
	if epoch, known := s.opened[tp]; known {
		return epoch + 1
	}
	return s.marks[tp].EpochLimit
}
