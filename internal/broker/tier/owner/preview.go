package owner

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// namesMax is how many partitions of one kind a preview names.
const namesMax = 5

func (o *Owner) preview(ctx context.Context) (bucketclaim.Preview, error) {
	preview := bucketclaim.Preview{URL: o.config.URL}
	var img *metadata.Image
	err := repeat(func() (err error) {
		if img, err = o.currentImage(ctx); err != nil {
			return err
		}
		if !img.HasTiering() {
			return errNoTiering
		}
		s, err := o.see(ctx)
		if err != nil {
			return err
		}
		preview.State = s.state(img)
		preview.Restored = preview.State == bucketclaim.Diverged && s.newest.Epoch >= img.RemoteOwner().Epoch
		if s.newest.Epoch > 0 {
			preview.Owner = s.newest.ClusterID
			preview.Renewed = renewedAt(&s)
		}
		if preview.State == bucketclaim.Ours {
			return nil
		}
		return o.checkUnchanged(ctx, img.RemoteOwner())
	})
	if err == nil {
		err = o.previewPartitions(ctx, img, &preview)
	}
	if err != nil {
		return preview, fmt.Errorf("cannot check the owner of bucket %s: %w", o.config.URL, err)
	}
	return preview, nil
}

// previewPartitions compares the commits in the bucket with the metadata. What the bucket lacks is
// judged by metadata from before the listing, and what the metadata lacks by metadata from after it.
func (o *Owner) previewPartitions(ctx context.Context, before *metadata.Image, preview *bucketclaim.Preview) error {
	latest, err := o.config.Bucket.LatestGenerations(ctx)
	if err != nil {
		return err
	}
	if err := o.findMissing(ctx, before, latest, preview); err != nil {
		return err
	}
	img, err := o.currentImage(ctx)
	if err != nil {
		return err
	}
	findLost(img, preview)
	findAhead(img, latest, preview)
	strays, err := o.findStrays(ctx, img, latest)
	for _, s := range strays {
		preview.Strays = append(preview.Strays, s.Stray)
		preview.Restored = preview.Restored || s.Exists
	}
	return err
}

// findMissing adds the partitions whose manifest the bucket lacks.
func (o *Owner) findMissing(ctx context.Context, img *metadata.Image, latest map[bucket.Partition]int64, preview *bucketclaim.Preview) error {
	for p, log := range img.RemoteLogs() {
		at := bucket.Partition{Topic: p.Topic, Number: p.Partition}
		// After the metadata was restored, later commits may have replaced the manifest that it names.
		if !hasRecords(log) || latest[at] >= log.Generation {
			continue
		}
		// The commit object may be all that is missing, since it is written last.
		if found, err := o.config.Bucket.HasManifest(ctx, at, bucket.ObjectID(log.Manifest)); err != nil {
			return err
		} else if found {
			continue
		}
		preview.Missing++
		if latest[at] > 0 {
			preview.Older++
		}
		if t, ok := img.TopicByID(p.Topic); ok && preview.Missing <= namesMax {
			preview.MissingNames = append(preview.MissingNames, fmt.Sprintf("%s-%d", t.Name, p.Partition))
		}
	}
	return nil
}

// findLost adds the partitions whose leaders have found objects missing or damaged.
func findLost(img *metadata.Image, preview *bucketclaim.Preview) {
	for p, log := range img.RemoteLogs() {
		if t, ok := img.TopicByID(p.Topic); ok && log.HasLoss() {
			lost := bucketclaim.Range{Topic: t.Name, Partition: p.Partition, Start: int64(max(log.Start, log.LostBase)), End: int64(log.LostEnd)}
			preview.Lost = append(preview.Lost, lost)
		}
	}
}

// findAhead adds the tiered partitions that have a commit in the bucket which the metadata lacks.
func findAhead(img *metadata.Image, latest map[bucket.Partition]int64, preview *bucketclaim.Preview) {
	for p, generation := range latest {
		if isAhead(img, p, generation) && partitionExists(img, p) && img.IsTiered(p.Topic) {
			t, _ := img.TopicByID(p.Topic)
			preview.Ahead = append(preview.Ahead, fmt.Sprintf("%s-%d", t.Name, p.Number))
			preview.Restored = true
		}
	}
	slices.Sort(preview.Ahead)
}
