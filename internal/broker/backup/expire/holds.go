package expire

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// restoreTimeout is how long a hold waits for its topic, which a restore creates last.
const restoreTimeout = 24 * time.Hour

// holds has, for the topic of each open hold, the time from which its absence closes the hold.
type holds map[ids.TopicID]time.Time

// closeHolds is the job that closes the holds of the restores whose logs borrow nothing any more.
func (s *Service) closeHolds(ctx context.Context, img *metadata.Image) error {
	next := img.Backup()
	maps.DeleteFunc(s.holds, func(topic ids.TopicID, _ time.Time) bool {
		return !slices.ContainsFunc(next.Holds, func(h metadata.BackupHold) bool { return h.Topic == topic })
	})
	next.Holds = slices.Clone(next.Holds)
	for i, h := range next.Holds {
		if h.Until == metadata.HoldOpen && s.isOver(img, h) {
			next.Holds[i].Until = next.Latest.Number + 1 // that point may be under way
		}
	}
	if slices.Equal(next.Holds, img.Backup().Holds) {
		return nil
	}
	_, err := s.commit(ctx, next)
	return err
}

func (s *Service) isOver(img *metadata.Image, h metadata.BackupHold) bool {
	if h.Topic.IsZero() {
		for _, log := range img.RemoteLogs() {
			if log.Borrowed > 0 {
				return false
			}
		}
		for t := range img.RetainedTopics() {
			if borrows(img, t.ID) {
				return false
			}
		}
		return true
	}
	if s.holds == nil {
		s.holds = holds{}
	}
	now := time.Now()
	if _, exists := img.KeptTopic(h.Topic); exists {
		s.holds[h.Topic] = now
		return !borrows(img, h.Topic)
	}
	if _, known := s.holds[h.Topic]; !known {
		s.holds[h.Topic] = now.Add(restoreTimeout)
	}
	return now.After(s.holds[h.Topic])
}

// borrows reports whether a restored topic still reads objects of the backup, or would after an undelete.
func borrows(img *metadata.Image, id ids.TopicID) bool {
	if t, retained := img.RetainedTopic(id); retained {
		return slices.ContainsFunc(slices.Collect(maps.Values(t.RemoteLogs)), func(log metadata.RemoteLog) bool { return log.Borrowed > 0 })
	}
	t, exists := img.TopicByID(id)
	if !exists {
		return false
	}
	for i := range int32(len(t.Partitions)) {
		if log, _ := img.RemoteLog(id, i); log.Borrowed > 0 {
			return true
		}
	}
	return false
}
