package owner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	// surveyInterval is the time between two surveys. After one that has found strays or has failed, it
	// is resurveyIntervals looks, so that the finding ends soon after the objects are removed.
	surveyInterval    = 24 * time.Hour
	resurveyIntervals = 10
	// readsMax is how many partitions a survey reads at a time.
	readsMax = 16
)

// A stray is a partition that has records in the bucket, although the metadata does not say that it is
// tiered. Nothing serves or deletes these records.
type stray struct {
	key bucket.Partition
	bucketclaim.Stray
}

// A surveyor looks for strays after a start, after a claim, and daily. Only the first active broker
// does. Its state belongs to the janitor's goroutine.
type surveyor struct {
	owner   *Owner
	claimed int64     // the last claim as of the last survey
	due     time.Time // of the next
}

func (s *surveyor) work(ctx context.Context) {
	o := s.owner
	img := o.config.Image()
	if rank(img, o.config.Node) > 0 {
		s.due = time.Time{}
		o.setStrays(nil)
		return
	}
	claimed := img.RemoteOwner().Claimed
	if o.Check() != nil || claimed == s.claimed && time.Now().Before(s.due) {
		return
	}
	s.claimed = claimed
	s.due = time.Now().Add(resurveyIntervals * o.interval)
	strays, err := o.survey(ctx)
	if err != nil {
		if ctx.Err() == nil {
			o.config.Logger.Warn("cannot compare the partitions in the bucket with the metadata; retrying", "err", err)
		}
		return
	}
	if len(strays) == 0 {
		s.due = time.Now().Add(surveyInterval)
	}
	o.setStrays(strays)
}

func (o *Owner) survey(ctx context.Context) ([]stray, error) {
	latest, err := o.config.Bucket.LatestGenerations(ctx)
	if err != nil || len(latest) == 0 {
		return nil, err
	}
	img, err := o.currentImage(ctx)
	if err != nil {
		return nil, err
	}
	return o.findStrays(ctx, img, latest)
}

func (o *Owner) setStrays(strays []stray) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.strays = strays
}

// StrayProblem returns an error if the bucket has records of partitions that are not tiered. Only one
// broker of a cluster reports them.
func (o *Owner) StrayProblem() error {
	o.mu.Lock()
	found := o.mu.strays
	o.mu.Unlock()
	img := o.config.Image()
	var strays []bucketclaim.Stray
	for _, s := range found {
		if !isAccountedFor(img, s.key) {
			s.Exists = partitionExists(img, s.key)
			strays = append(strays, s.Stray)
		}
	}
	if len(strays) == 0 {
		return nil
	}
	return fmt.Errorf("bucket %s has records that no consumer gets, of %s that the metadata does not list as tiered: %s; %s",
		o.config.URL, prose.Count(len(strays), "partition"), prose.FirstNames(strays), bucketclaim.StrayAdvice(o.config.URL, strays))
}

func partitionExists(img *metadata.Image, p bucket.Partition) bool {
	t, ok := img.TopicByID(p.Topic)
	return ok && int(p.Number) < len(t.Partitions)
}

// isAccountedFor reports whether the objects of a partition are in the care of its leader or the janitor.
func isAccountedFor(img *metadata.Image, p bucket.Partition) bool {
	_, deleted := img.DeletedRemoteTopic(p.Topic)
	_, retained := img.RetainedTopic(p.Topic)
	return deleted || retained || partitionExists(img, p) && img.IsTiered(p.Topic)
}

// isAhead reports whether the metadata lacks a partition's newest commit object. The image must be from
// after the listing. A commit reaches the metadata first, so this then never holds for one of our own.
func isAhead(img *metadata.Image, p bucket.Partition, generation int64) bool {
	log, _ := img.RemoteLog(p.Topic, p.Number)
	return generation > log.Generation
}

// findStrays returns the strays, by name. See isAhead for img.
func (o *Owner) findStrays(ctx context.Context, img *metadata.Image, latest map[bucket.Partition]int64) ([]stray, error) {
	var strays []stray
	for p, generation := range latest {
		if isAhead(img, p, generation) && !isAccountedFor(img, p) {
			strays = append(strays, stray{key: p})
		}
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(readsMax)
	for i := range strays {
		s := &strays[i]
		s.Exists = partitionExists(img, s.key)
		reads.Go(func() error { return o.readStray(ctx, s, latest[s.key]) })
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	strays = slices.DeleteFunc(strays, func(s stray) bool { return s.Start >= s.End })
	slices.SortFunc(strays, func(a, b stray) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.TopicID, b.TopicID), cmp.Compare(a.Partition, b.Partition))
	})
	return strays, nil
}

// readStray fills in what a commit says. It leaves the offsets zero if there are no records to read,
// as for a topic whose removal has ended since the listing.
func (o *Owner) readStray(ctx context.Context, s *stray, generation int64) error {
	var m *bucket.Manifest
	c, err := o.config.Bucket.Commit(ctx, s.key, generation)
	if err == nil && !c.Manifest.IsZero() {
		m, err = o.config.Bucket.Manifest(ctx, s.key, c.Manifest)
	}
	switch {
	case bucket.IsLost(err) || errors.Is(err, objstore.ErrArchived):
		return nil
	case err != nil || m == nil:
		return err
	}
	s.Range = bucketclaim.Range{Topic: c.Topic, Partition: s.key.Number, Start: int64(max(c.Start, m.Start)), End: int64(m.End)}
	s.TopicID = s.key.Topic.String()
	s.Prefixes = s.key.Prefixes()
	return nil
}
