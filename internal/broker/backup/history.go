package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A history says how the next point continues those in the bucket. The bucket may have later ones than the
// metadata, if that has come back from a copy of a disk. They stay valid, and the next point follows them, so
// that the highest number is always the newest state.
type history struct {
	// latest and claimed are from the metadata. The history holds until one of them changes.
	latest  bucket.PointID
	claimed int64

	next   int64 // the number of the next point; 0 if nothing is known
	lastMs int64 // the latest time of any point
	// oldest is the first point to keep if the bucket is ahead, and zero otherwise.
	oldest bucket.PointID
}

// after returns the history once a point has been committed.
func (h history) after(id bucket.PointID) history {
	return history{latest: id, claimed: h.claimed, next: id.Number + 1, lastMs: id.TimeMs}
}

// adopt adds the points that the metadata has lacked to the state with the next point. None of them may become the
// oldest, because the next point continues an earlier one, and may reach objects that they do not.
func (h history) adopt(state *metadata.Backup) {
	if h.oldest.Number == 0 {
		return
	}
	state.Oldest = metadata.RestorePoint(h.oldest)
	state.Holds = append(slices.Clip(state.Holds), metadata.BackupHold{From: h.oldest.Number, Until: h.next})
}

// readHistory lists the points, unless s.history still holds for img.
func (s *Service) readHistory(ctx context.Context, img *metadata.Image) error {
	state := img.Backup()
	h := history{claimed: img.RemoteOwner().Claimed}.after(pointID(state.Latest))
	if s.history.next > 0 && s.history.latest == h.latest && s.history.claimed == h.claimed {
		return nil
	}
	points, err := s.cfg.Bucket.Points(ctx)
	if err != nil {
		return fmt.Errorf("listing the restore points: %w", err)
	}
	var last bucket.PointID
	if len(points) > 0 {
		last = points[len(points)-1]
	}
	h.lastMs = max(h.lastMs, last.TimeMs)
	if last.Number > h.next { // an attempt that has failed may have left the next number
		h.next = last.Number + 1
		h.oldest = points[slices.IndexFunc(points, func(id bucket.PointID) bool { return id.Number >= state.Oldest.Number })]
		if err := s.adoptTopics(ctx, img, last); err != nil {
			return err
		}
		s.cfg.Logger.Warn("the bucket has restore points that the metadata lacks; they are kept, and new ones follow them",
			"metadata", state.Latest.Number, "bucket", last.Number)
	}
	s.history = h
	return nil
}

// adoptTopics has the metadata list the topics that only the points up to last know, so that they can be restored or purged.
func (s *Service) adoptTopics(ctx context.Context, img *metadata.Image, last bucket.PointID) error {
	if err := s.checkNotPurged(ctx, img); err != nil {
		return err
	}
	point, err := confirmLoss(func() (*bucket.Point, error) { return s.cfg.Bucket.Point(ctx, last) })
	if bucket.IsLost(err) {
		return nil // their objects still expire
	}
	var known *metadata.Image
	if err == nil {
		known, err = metadata.ReadSnapshot(point.Metadata, 0, 0)
	}
	if err != nil {
		return fmt.Errorf("reading restore point %d: %w", last.Number, err)
	}
	_, err = s.commit(ctx, img, func(img *metadata.Image) (*change, error) {
		c := &change{next: img.Backup()}
		for t := range known.BackupTopics() {
			_, exists := img.KeptTopic(t.ID)
			if _, listed := img.BackupTopic(t.ID); !listed && !exists && !t.Purge && len(c.topics) < topicsPerCommit {
				t.Last = last.Number
				c.topics = append(c.topics, metadata.BackupTopicRecord{Topic: t})
			}
		}
		if len(c.topics) == 0 {
			return nil, nil
		}
		return c, nil
	})
	return err
}

// checkNotPurged fails if the metadata has brought back a topic that the bucket marks as purged. No point could restore it.
func (s *Service) checkNotPurged(ctx context.Context, img *metadata.Image) error {
	purged, err := s.cfg.Bucket.Purged(ctx)
	if err != nil {
		return fmt.Errorf("listing the purged topics: %w", err)
	}
	for t := range img.Topics() {
		if purged(t.ID) && s.cfg.coverage(img, t).omitted == "" {
			return fmt.Errorf("topic %s was purged, and has come back with older metadata; purge it again, or set backup.enable=false for it", t.Name)
		}
	}
	return nil
}
