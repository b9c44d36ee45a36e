package expire

import (
	"context"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// deletesMax is the number of keys that are collected before they are deleted.
const deletesMax = 1000

// sweeping is the state of the job that deletes garbage.
type sweeping struct {
	oldest int64  // the number of the oldest point at the last sweep
	swept  *point // that point, if the sweep has left no garbage
	// purged is when the writes that were under way during a purge have ended, or zero.
	purged time.Time
	// plansDeleted stays set, since a cluster has a plan only at its beginning.
	plansDeleted bool
}

// sweep is the job that deletes expired points, and what no other point reaches in the areas of copies.
func (s *Service) sweep(ctx context.Context, img *metadata.Image) error {
	b := img.Backup()
	state := &s.sweeping
	afterPurge := !state.purged.IsZero() && time.Now().After(state.purged)
	if b.Oldest.Number == state.oldest && !afterPurge || !s.cfg.MayDelete() {
		return nil
	}
	if err := s.deletePoints(ctx, b.Oldest.Number); err != nil {
		return err
	}
	if err := s.deletePlans(ctx); err != nil {
		return err
	}
	rule, err := s.newRule(ctx, img)
	if err != nil {
		return err
	}
	for _, area := range copyAreas {
		garbage := func(o bucket.Stored) (bool, error) { return rule.isGarbage(ctx, area, o) }
		if err := s.deleteWhere(ctx, area, ids.TopicID{}, garbage); err != nil {
			return err
		}
	}
	state.oldest = b.Oldest.Number
	state.swept = nil
	if !rule.deferred {
		state.swept = rule.oldest
	}
	if afterPurge {
		state.purged = time.Time{}
	}
	return nil
}

func (s *Service) deletePoints(ctx context.Context, below int64) error {
	points, err := s.cfg.Bucket.Points(ctx)
	points = slices.DeleteFunc(points, func(p bucket.PointID) bool { return p.Number >= below })
	if err != nil || len(points) == 0 {
		return err
	}
	if err := s.cfg.CheckOwner(); err != nil {
		return err
	}
	return s.cfg.Bucket.DeletePoints(ctx, points)
}

// deletePlans deletes the plans that restored clusters have started, and failed to delete afterwards.
func (s *Service) deletePlans(ctx context.Context) error {
	if s.sweeping.plansDeleted {
		return nil
	}
	starts, err := s.cfg.Bucket.PlanStarts(ctx)
	if err != nil {
		return err
	}
	for id := range starts {
		if err := s.cfg.CheckOwner(); err != nil {
			return err
		}
		if err := s.cfg.Bucket.DeletePlan(ctx, id); err != nil {
			return err
		}
	}
	s.sweeping.plansDeleted = true
	return nil
}

// deleteWhere deletes the garbage of a topic in an area, or of all topics if that is zero.
func (s *Service) deleteWhere(ctx context.Context, area bucket.Area, topic ids.TopicID, garbage func(bucket.Stored) (bool, error)) (err error) {
	b := s.cfg.Bucket.In(area)
	var keys []string
	flush := func() {
		if err == nil && len(keys) > 0 {
			if err = s.cfg.CheckOwner(); err == nil {
				err = b.Delete(ctx, keys)
			}
		}
		keys = nil
	}
	listErr := b.ListTopics(ctx, topic, func(o bucket.Stored) bool {
		var unneeded bool
		if unneeded, err = garbage(o); unneeded {
			keys = append(keys, o.Key)
		}
		if len(keys) == deletesMax {
			flush()
		}
		return err == nil
	})
	if listErr != nil {
		return listErr
	}
	flush()
	return err
}
