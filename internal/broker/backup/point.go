package backup

import (
	"context"
	"fmt"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// assemble returns the point that consists of the leaders' entries and of img, which was read after the
// cut. It is void unless both have the same partitions and leader epochs.
func (s *Service) assemble(ctx context.Context, id bucket.PointID, img *metadata.Image, sent []contribution) (*bucket.Point, error) {
	latest, err := s.points.get(ctx, img.Backup())
	if err != nil {
		return nil, err
	}
	entries, err := leadersEntries(img, sent)
	if err != nil {
		return nil, err
	}
	point := &bucket.Point{PointID: id, ClusterID: img.ClusterID()}
	for t := range img.Topics() {
		covered := s.cfg.coverage(img, t)
		topic := bucket.PointTopic{ID: t.ID, Name: t.Name, Configs: topicConfigs(img, t), Omitted: covered.omitted}
		if t.Link.ReadOnly() && t.Link.State != metadata.LinkReversing {
			topic.Link = t.Link.Link
		}
		for i, p := range t.Partitions {
			key := bucket.Partition{Topic: t.ID, Number: int32(i)}
			e, ok := entries[key]
			switch {
			case covered.omitted != "":
				if !ok {
					e = latest.entries[key]
				}
				e.State = bucket.PointPartition{Start: e.State.End, End: e.State.End, LeaderEpoch: p.LeaderEpoch}
			case !ok || e.Omitted != "" || e.State.Area != covered.area:
				return nil, voidf("partition %s-%d was created, or has got another leader or config, during the attempt", t.Name, i)
			}
			own := t.Link.Partition(int32(i)).Own
			e.State.ForeignProducers = topic.Link != "" || own > 0 && e.State.End <= own
			topic.Partitions = append(topic.Partitions, e.State)
		}
		topic.Replicas = replicationFactor(t)
		point.Topics = append(point.Topics, topic)
	}
	plain, secrets := img.Export(config.IsSecret)
	point.Metadata = plain
	if key := s.cfg.Bucket.Key(); key != nil {
		point.SetSecrets(key, secrets)
	}
	return point, nil
}

// leadersEntries returns the entries of omitted partitions, and those whose leader epoch is the one in img.
func leadersEntries(img *metadata.Image, sent []contribution) (map[bucket.Partition]entry, error) {
	entries := make(map[bucket.Partition]entry, len(sent))
	for _, c := range sent {
		t, exists := img.TopicByID(c.Key.Topic)
		if !exists && c.Omitted == "" {
			return nil, voidf("a topic was deleted during the attempt")
		}
		if !exists || int(c.Key.Number) >= len(t.Partitions) {
			continue
		}
		if p := t.Partitions[c.Key.Number]; c.Omitted != "" || p.Leader == c.from && p.LeaderEpoch == c.State.LeaderEpoch {
			entries[c.Key] = c.entry
		}
	}
	return entries, nil
}

// replicationFactor does not count the replicas that a move has yet to remove.
func replicationFactor(t *metadata.Topic) (factor int) {
	for i := range t.Partitions {
		p := t.Partitions[i]
		factor = max(factor, len(p.Replicas)-len(p.Removing()))
	}
	return factor
}

// publish writes a point, and commits it as the next of a history.
func (s *Service) publish(ctx context.Context, h history, point *bucket.Point) error {
	if err := s.cfg.CheckOwner(); err != nil {
		return err
	}
	if err := s.cfg.Bucket.PutPoint(ctx, point); err != nil {
		return fmt.Errorf("writing restore point %d: %w", point.Number, err)
	}
	s.setDoing("waiting for the controller")
	if err := s.commitPoint(ctx, h, point); err != nil {
		return err
	}
	s.points.set(point)
	return nil
}
