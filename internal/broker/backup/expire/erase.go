package expire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// copyAreas are the areas that only the backup writes.
var copyAreas = []bucket.Area{bucket.Backup, bucket.Secrets}

var errProbation = errors.New("nothing is deleted in the first minutes after the whole cluster has restarted")

// eraseTopics is the job that deletes the objects of the topics that are purged or that no point has any
// more, and then forgets them. A topic that fails does not hold up the others.
func (s *Service) eraseTopics(ctx context.Context, img *metadata.Image) (problem error) {
	for t := range img.BackupTopics() {
		if !t.Purge && !s.hasExpired(img, t) {
			continue
		}
		var err error
		if s.cfg.MayDelete() {
			err = s.erase(ctx, img, t)
		} else if t.Purge {
			err = errProbation
		}
		if err != nil && problem == nil {
			problem = fmt.Errorf("topic id %s: %w", t.ID, err)
		}
	}
	return problem
}

func (s *Service) hasExpired(img *metadata.Image, t metadata.BackupTopic) bool {
	b := img.Backup()
	switch {
	case borrows(img, t.ID):
		return false
	case !b.HasPoints():
		return !s.cfg.Settings().Enabled
	}
	return t.Last != 0 && t.Last < b.Oldest.Number
}

func (s *Service) erase(ctx context.Context, img *metadata.Image, t metadata.BackupTopic) error {
	// A topic that has opted out may be backed up again meanwhile, with later generations.
	last := img.Backup().Latest.Number
	if !s.cfg.Settings().Enabled {
		last++
	}
	if t.Purge {
		if err := s.purgeTiered(ctx, t); err != nil {
			return err
		}
	}
	for _, area := range copyAreas {
		garbage := func(o bucket.Stored) (bool, error) { return t.Purge || o.ID.Generation <= last, nil }
		if err := s.deleteWhere(ctx, area, t.ID, garbage); err != nil {
			return err
		}
	}
	return s.forget(ctx, t)
}

func (s *Service) purgeTiered(ctx context.Context, t metadata.BackupTopic) error {
	if err := s.cfg.Bucket.MarkPurged(ctx, t.ID); err != nil {
		return err
	}
	s.sweeping.purged = time.Now().Add(s.cfg.Settings().Grace)
	_, err := s.cfg.Bucket.DeleteTopic(ctx, t.ID, s.cfg.CheckOwner)
	return err
}

func (s *Service) forget(ctx context.Context, t metadata.BackupTopic) error {
	img := s.cfg.Image()
	if now, _ := img.BackupTopic(t.ID); now != t {
		return nil
	}
	committed, err := s.commit(ctx, img.Backup(), metadata.BackupTopicRecord{Topic: t, Forget: true})
	if committed {
		s.cfg.Logger.Info("the backup no longer has a topic", "topic", t.Name, "topic_id", t.ID.String(), "purged", t.Purge)
	}
	return err
}
