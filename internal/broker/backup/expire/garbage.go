package expire

import (
	"context"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A rule decides which objects one sweep deletes.
type rule struct {
	bucket    *bucket.Bucket
	img       *metadata.Image
	purged    func(ids.TopicID) bool
	oldest    *point // nil if there is no point
	swept     *point // see sweeping
	tails     map[string]bool
	borrowing map[ids.TopicID]bool

	deferred bool // some objects were not judged
}

func (s *Service) newRule(ctx context.Context, img *metadata.Image) (r *rule, err error) {
	r = &rule{bucket: s.cfg.Bucket, img: img, swept: s.sweeping.swept, tails: map[string]bool{}, borrowing: map[ids.TopicID]bool{}}
	if r.purged, err = s.cfg.Bucket.Purged(ctx); err != nil || !img.Backup().HasPoints() {
		return r, err
	}
	if r.oldest, err = s.loadOldest(ctx, img.Backup().Oldest); err != nil {
		return nil, err
	}
	for key, p := range r.oldest.partitions {
		for _, piece := range p.Tail {
			r.tails[bucket.TailKey(key.Topic, piece.Object)] = true
		}
	}
	for p, log := range img.RemoteLogs() {
		if log.Borrowed > 0 {
			r.borrowing[p.Topic] = true
		}
	}
	return r, nil
}

// isGarbage also judges the objects of a topic that the metadata has never had. A lost cluster may have written
// them after its last point.
func (r *rule) isGarbage(ctx context.Context, area bucket.Area, o bucket.Stored) (bool, error) {
	topic := o.Partition.Topic
	_, covered := r.img.BackupTopic(topic)
	_, exists := r.img.KeptTopic(topic)
	switch {
	case r.purged(topic):
		return true, nil
	case r.oldest == nil || o.ID.Generation > r.oldest.id.Number:
		return false, nil
	case exists && !covered || r.borrowing[topic]:
		r.deferred = true
		return false, nil
	case o.Tail:
		return !r.tails[o.Key], nil
	}
	pin := r.oldest.pin(area, o.Partition)
	// An idle partition costs no request.
	if r.swept != nil && o.ID.Generation <= r.swept.id.Number && r.swept.pin(area, o.Partition).Manifest == pin.Manifest {
		return false, nil
	}
	keeps, err := r.bucket.In(area).Keeps(ctx, pin, o.Key)
	return !keeps && err == nil, err
}

// pin returns the state of a partition's copy in an area.
func (p *point) pin(area bucket.Area, key bucket.Partition) bucket.Pin {
	pin := bucket.Pin{Partition: key, Generation: p.id.Number}
	if entry := p.partitions[key]; entry != nil && entry.Area == area {
		pin.Manifest = entry.Manifest
	}
	return pin
}
