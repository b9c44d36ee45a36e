package expire

import (
	"context"
	"sync"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// point is a restore point by partition. It is never modified.
type point struct {
	id         metadata.RestorePoint
	partitions map[bucket.Partition]*bucket.PointPartition // without the omitted topics
}

func (s *Service) load(ctx context.Context, id metadata.RestorePoint) (*point, error) {
	loaded, err := s.cfg.Bucket.Point(ctx, bucket.PointID(id))
	if err != nil {
		return nil, err
	}
	p := &point{id: id, partitions: map[bucket.Partition]*bucket.PointPartition{}}
	for _, t := range loaded.Topics {
		for i := 0; i < len(t.Partitions) && t.Omitted == ""; i++ {
			p.partitions[bucket.Partition{Topic: t.ID, Number: int32(i)}] = &t.Partitions[i]
		}
	}
	return p, nil
}

// oldestPoint caches the oldest point.
type oldestPoint struct {
	mu    sync.Mutex
	point *point
}

func (s *Service) loadOldest(ctx context.Context, id metadata.RestorePoint) (*point, error) {
	s.oldest.mu.Lock()
	p := s.oldest.point
	s.oldest.mu.Unlock()
	if p != nil && p.id == id {
		return p, nil
	}
	p, err := s.load(ctx, id)
	if err == nil {
		s.oldest.mu.Lock()
		s.oldest.point = p
		s.oldest.mu.Unlock()
	}
	return p, err
}

func (s *Service) loadCurrentOldest(ctx context.Context) (*point, error) {
	asking, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	if err := s.cfg.CatchUp(asking); err != nil {
		return nil, err
	}
	return s.loadOldest(ctx, s.cfg.Image().Backup().Oldest)
}

// Covers implements tier.Pins.
func (s *Service) Covers(topic ids.TopicID) bool { return s.cfg.Image().BackupCovers(topic) }

// Of implements tier.Pins. The pin of a partition that the oldest point lacks keeps everything.
func (s *Service) Of(ctx context.Context, key bucket.Partition) (bucket.Pin, error) {
	pin := bucket.Pin{Partition: key}
	b := s.cfg.Image().Backup()
	if !b.HasPoints() || !b.Plan.IsZero() {
		return pin, nil
	}
	oldest, err := s.loadOldest(ctx, b.Oldest)
	if bucket.IsLost(err) { // it may have just expired
		oldest, err = s.loadCurrentOldest(ctx)
	}
	if err != nil {
		return pin, err
	}
	if p := oldest.partitions[key]; p != nil {
		pin.Generation = p.Generation
		if p.Area == bucket.Tiered {
			pin.Manifest = p.Manifest
		}
	}
	return pin, nil
}
