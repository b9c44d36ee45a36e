package whole

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/restore"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// openBucket returns the site's bucket without faults, delays, or anything cached.
func (s *site) openBucket() *bucket.Bucket {
	open := func(url string) (objstore.Store, error) {
		return objstore.Prefixed(s.bucket.objects, prefixOf(url)), nil
	}
	return bucket.NewWithOptions(objstore.Prefixed(s.bucket.objects, s.prefix), bucket.Options{CacheBytes: 16 << 20, Key: s.key, Open: open})
}

// requestPoint does what moldau backup now does.
func (s *site) requestPoint(ctx context.Context, cl *kgo.Client, n *node) error {
	requested := time.Now()
	outcome, err := admin.SendBackupCommand(ctx, cl.SeedBrokers()[n.id-1], backupapi.Command{Op: backupapi.OpNow})
	s.trace.add("operator: asks %s for a point: %v, %v", n.host, outcome.Points, err)
	if err != nil {
		return err
	}
	point := outcome.Points[0]
	id := bucket.PointID{Number: point.Number, TimeMs: point.Time.UnixMilli()}
	if _, err := s.openBucket().Point(context.Background(), id); err != nil {
		s.failf("backup now has returned point %d: %w", point.Number, err)
	}
	s.coverage.count(coveredNows)
	promised := promise{requested: requested, returned: time.Now(), point: id}
	s.journal.update(func() { s.journal.promises = append(s.journal.promises, promised) })
	return nil
}

func (s *site) awaitPoint() error {
	cl := s.client(s.operator)
	defer cl.Close()
	// The request has all of the time, as the command does. With a far controller, two points take longer than patience.
	ctx, cancel := context.WithTimeout(context.Background(), recoveryMax)
	defer cancel()
	return eventually(recoveryMax, "taking a point", func(context.Context) error { return s.requestPoint(ctx, cl, s.any()) })
}

func (s *site) requestPoints(watching context.Context, rng *rand.Rand) {
	cl := s.client(s.operator)
	defer cl.Close()
	for {
		if sleep(watching, between(rng, 0, 3*time.Second)); watching.Err() != nil {
			return
		}
		ctx, cancel := context.WithTimeout(watching, 2*time.Second)
		_ = s.requestPoint(ctx, cl, pick(rng, s.nodes...)) // a fault may prevent it
		cancel()
	}
}

// watchPoints sees every point before it expires. It verifies the oldest that must be retained,
// since garbage is deleted up to that one.
func (s *site) watchPoints(watching context.Context, rng *rand.Rand) {
	for ; watching.Err() == nil; sleep(watching, between(rng, time.Second, 3*time.Second)) {
		err := s.collectPoints()
		if retained := s.retainedAt(time.Now()); err == nil && len(retained) > 0 {
			err = s.verify(retained[0])
		}
		if err != nil {
			s.failf("%w", err)
		}
	}
}

func (s *site) collectPoints() error {
	ctx := context.Background()
	b := s.openBucket()
	listed, err := b.Points(ctx)
	for _, id := range listed {
		if s.points[id] != nil {
			continue
		}
		point, err := b.Point(ctx, id)
		if err != nil {
			return fmt.Errorf("point %d: %w", id.Number, err)
		}
		s.points[id] = point
		s.coverage.count(coveredPoints)
	}
	return err
}

// retainedAt returns the points that backup.retention.ms calls for, oldest first.
func (s *site) retainedAt(now time.Time) []*bucket.Point {
	points := slices.SortedFunc(maps.Values(s.points), func(a, b *bucket.Point) int { return cmp.Compare(a.TimeMs, b.TimeMs) })
	for len(points) > 1 && points[1].TimeMs <= now.Add(-backupRetention).UnixMilli() {
		points = points[1:]
	}
	return points
}

func (s *site) verifyRetained(now time.Time) ([]*bucket.Point, error) {
	err := s.collectPoints()
	retained := s.retainedAt(now)
	for _, point := range retained {
		err = cmp.Or(err, s.verify(point))
	}
	return retained, err
}

func (s *site) verify(point *bucket.Point) error {
	ctx := context.Background()
	b := s.openBucket()
	selected, err := restore.Select(ctx, b, time.UnixMilli(point.TimeMs))
	if err != nil || selected.PointID != point.PointID {
		return fmt.Errorf("expired early: point %d cannot be selected by its time: %v", point.Number, err)
	}
	result, err := restore.Verify(ctx, b, selected, nil)
	if err != nil || len(result.Problems) > 0 {
		return fmt.Errorf("damaged point: point %d is retained, and has the problems %q: %v", point.Number, result.Problems, err)
	}
	s.coverage.count(coveredVerified)
	return nil
}

// checkCuts compares every point that the site has taken with its journal.
func (s *site) checkCuts() error {
	listed, err := s.openBucket().Points(context.Background())
	if err != nil {
		return err
	}
	for id, point := range s.points {
		if !s.mayHaveTaken(point) {
			continue
		}
		if !slices.Contains(listed, id) {
			s.coverage.count(coveredExpired)
		}
		if err := s.journal.checkCut(cutOf(point), s.journal.promised(id)); err != nil {
			return fmt.Errorf("point %d: %w", id.Number, err)
		}
	}
	return nil
}

func (s *site) mayHaveTaken(point *bucket.Point) bool { return point.TimeMs >= s.founded.UnixMilli() }

func cutOf(point *bucket.Point) offsets {
	cut := offsets{}
	for _, t := range point.Topics {
		for number, p := range t.Partitions {
			cut[partitionName{topic: t.Name, number: int32(number)}] = int64(p.End)
		}
	}
	return cut
}
