package backup

import (
	"context"
	"fmt"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// topicsPerCommit keeps a commit far below the size limit of a request.
	topicsPerCommit = 5000
	// commitFailuresMax is how often a commit may fail, usually because another has come first.
	commitFailuresMax = 5
)

// A change is the next commit towards a goal.
type change struct {
	next   metadata.Backup
	topics []metadata.BackupTopicRecord
}

// commit commits what plan returns for the current image, until that is nil. It returns that image.
func (s *Service) commit(ctx context.Context, img *metadata.Image, plan func(*metadata.Image) (*change, error)) (*metadata.Image, error) {
	var failure error
	for failures := 0; ; {
		c, err := plan(img)
		if c == nil || err != nil {
			return img, err
		}
		if failures == commitFailuresMax {
			return nil, voidf("committing to the metadata: %v", failure)
		}
		asking, cancel := context.WithTimeout(ctx, requestTimeout)
		_, err = s.cfg.Controller.CommitBackup(asking, c.next, c.topics...)
		cancel()
		if err != nil {
			failure = err
			failures++
		}
		if img, err = s.cfg.catchUp(ctx); err != nil {
			return nil, err
		}
	}
}

// listCovered returns an image that lists every topic which is to be backed up. That must precede the
// first object, so that none is deleted too early or forgotten.
func (s *Service) listCovered(ctx context.Context, img *metadata.Image) (*metadata.Image, error) {
	return s.commit(ctx, img, func(img *metadata.Image) (*change, error) {
		c := &change{next: img.Backup()}
		for t := range img.Topics() {
			if len(c.topics) < topicsPerCommit && !isListed(img, t.ID) && s.cfg.coverage(img, t).omitted == "" {
				c.topics = append(c.topics, metadata.BackupTopicRecord{Topic: metadata.BackupTopic{ID: t.ID, Name: t.Name}})
			}
		}
		if len(c.topics) == 0 {
			return nil, nil
		}
		return c, nil
	})
}

// commitPoint makes a point the latest, unless another has followed h.
func (s *Service) commitPoint(ctx context.Context, h history, point *bucket.Point) error {
	_, err := s.commit(ctx, s.cfg.Image(), func(img *metadata.Image) (*change, error) {
		switch pointID(img.Backup().Latest) {
		case point.PointID:
			return nil, nil
		case h.latest:
			return withPoint(img, h, point)
		}
		return nil, errRival
	})
	if err != nil {
		return fmt.Errorf("restore point %d: %w", point.Number, err)
	}
	return nil
}

func withPoint(img *metadata.Image, h history, point *bucket.Point) (*change, error) {
	covered := map[ids.TopicID]bool{}
	for _, t := range point.Topics {
		covered[t.ID] = t.Omitted == ""
		if covered[t.ID] && !isListed(img, t.ID) {
			return nil, voidf("topic %q was created or purged during the attempt", t.Name)
		}
	}
	c := &change{next: img.Backup()}
	c.next.Latest = metadata.RestorePoint{Number: point.Number, TimeMs: point.TimeMs}
	if !img.Backup().HasPoints() {
		c.next.Oldest = c.next.Latest
	}
	h.adopt(&c.next)
	// Topics beyond the limit end with a later point, which only keeps their objects longer.
	for t := range img.BackupTopics() {
		if t.Last == 0 && !covered[t.ID] && len(c.topics) < topicsPerCommit {
			t.Last = max(point.Number-1, 1) // 0 has another meaning
			c.topics = append(c.topics, metadata.BackupTopicRecord{Topic: t})
		}
	}
	return c, nil
}
