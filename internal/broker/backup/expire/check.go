package expire

import (
	"context"
	"fmt"
	"io/fs"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// checkInterval is how often a broker looks for the objects of its partitions in the latest point.
const checkInterval = 24 * time.Hour

// checking is the state of that job.
type checking struct {
	due     time.Time
	claimed int64 // the last claim of the bucket at the last check
}

// check is the job that finds copies and tails whose objects are gone or archived, as after a lifecycle rule
// or a restore of the bucket. Later points would go on reaching them. Package tier checks the tiered logs.
func (s *Service) check(ctx context.Context, img *metadata.Image) error {
	now := time.Now()
	b := img.Backup()
	claimed := img.RemoteOwner().Claimed
	if !b.HasPoints() || now.Before(s.checking.due) && claimed == s.checking.claimed {
		return nil
	}
	if self, ok := img.Broker(s.cfg.Node); !ok || !self.Active() {
		return nil // it leads nothing yet, and the check would pass for a day
	}
	latest, err := s.load(ctx, b.Latest)
	if err != nil {
		return err
	}
	var first error
	for t := range img.Topics() {
		lost, err := s.checkTopic(ctx, latest, t)
		if err != nil {
			return err
		}
		for key, cause := range lost {
			s.cfg.Logger.Error("the backup has lost records of a partition, so earlier restore points may be incomplete; "+
				"uploading it again; check the bucket's lifecycle rules", "topic", t.Name, "partition", key.Number, "cause", cause)
			s.cfg.OnLoss(key)
			first = fmt.Errorf("restore point %d is incomplete: %w", b.Latest.Number, cause)
		}
	}
	if first == nil {
		s.checking = checking{due: now.Add(checkInterval), claimed: claimed}
	}
	return first
}

// checkTopic returns the partitions that this broker leads and that have lost an object.
func (s *Service) checkTopic(ctx context.Context, latest *point, t *metadata.Topic) (lost map[bucket.Partition]error, err error) {
	lost = map[bucket.Partition]error{}
	listed := map[bucket.Area]map[string]bool{}
	for i := range t.Partitions {
		key := bucket.Partition{Topic: t.ID, Number: int32(i)}
		p := latest.partitions[key]
		if p == nil || t.Partitions[i].Leader != s.cfg.Node || len(p.Tail) == 0 && (p.Area == bucket.Tiered || p.Manifest.IsZero()) {
			continue
		}
		area := p.TailArea()
		if listed[area] == nil {
			if listed[area], err = s.listReadable(ctx, area, t.ID); err != nil {
				return nil, err
			}
		}
		if err := s.checkPartition(ctx, key, p, listed[area]); bucket.IsLost(err) {
			lost[key] = err
		} else if err != nil {
			return nil, err
		}
	}
	return lost, nil
}

func (s *Service) listReadable(ctx context.Context, area bucket.Area, topic ids.TopicID) (map[string]bool, error) {
	keys := map[string]bool{}
	err := s.cfg.Bucket.In(area).ListTopics(ctx, topic, func(o bucket.Stored) bool {
		keys[o.Key] = !o.Archived
		return true
	})
	return keys, err
}

func (s *Service) checkPartition(ctx context.Context, key bucket.Partition, p *bucket.PointPartition, listed map[string]bool) error {
	missing := func(object string) error {
		return fmt.Errorf("%s/%s is missing or archived: %w", p.TailArea(), object, fs.ErrNotExist)
	}
	for _, piece := range p.Tail {
		if object := bucket.TailKey(key.Topic, piece.Object); !listed[object] {
			return missing(object)
		}
	}
	if p.Area == bucket.Tiered || p.Manifest.IsZero() {
		return nil
	}
	if object := key.ManifestKey(p.Manifest); !listed[object] {
		return missing(object)
	}
	b := s.cfg.Bucket.In(p.Area)
	m, err := b.Manifest(ctx, key, p.Manifest)
	if err != nil {
		return err
	}
	for segment, err := range b.Segments(ctx, m, p.Start) {
		if err != nil {
			return err
		}
		if object := key.SegmentKey(segment); !listed[object] {
			return missing(object)
		}
	}
	return nil
}
