package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// ErrNoPoint means that a bucket has no restore point, or none for the wanted time.
var ErrNoPoint = errors.New("there is no restore point")

// Select returns the last restore point that is not later than at, or the newest if at is zero. It never
// returns an earlier one because that point is damaged.
func Select(ctx context.Context, b *bucket.Bucket, at time.Time) (*bucket.Point, error) {
	c, err := readCatalog(ctx, b)
	if err != nil {
		return nil, err
	}
	id, err := c.find(at)
	if err != nil {
		return nil, err
	}
	return c.load(ctx, id)
}

// A catalog is the restore points of a bucket.
type catalog struct {
	bucket *bucket.Bucket
	points []bucket.PointID // those that have not expired, oldest first; never empty
	// newest is the last point that is intact, and known is its metadata.
	newest *bucket.Point
	known  *metadata.Image
}

func readCatalog(ctx context.Context, b *bucket.Bucket) (*catalog, error) {
	points, err := b.Points(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the restore points: %w", err)
	}
	if len(points) == 0 {
		return nil, fmt.Errorf("%w in the bucket; check that the URL is the remote.storage.url of a cluster with backup.enable=true", ErrNoPoint)
	}
	c := &catalog{bucket: b}
	var damage error
	for _, id := range slices.Backward(points) {
		c.newest, c.known, err = readPoint(ctx, b, id)
		if !bucket.IsLost(err) {
			break
		}
		damage = cmp.Or(damage, err)
	}
	if bucket.IsLost(err) {
		return nil, fmt.Errorf("no restore point is intact: %w", damage)
	}
	if err != nil {
		return nil, err
	}
	oldest := min(c.known.Backup().Oldest.Number, c.newest.Number)
	c.points = slices.DeleteFunc(points, func(id bucket.PointID) bool { return id.Number < oldest })
	return c, nil
}

func readPoint(ctx context.Context, b *bucket.Bucket, id bucket.PointID) (*bucket.Point, *metadata.Image, error) {
	point, err := b.Point(ctx, id)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", pointName(id), err)
	}
	img, err := readMetadata(point.Metadata)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", pointName(id), err)
	}
	return point, img, nil
}

func readMetadata(snapshot []byte) (*metadata.Image, error) {
	img, err := metadata.ReadSnapshot(snapshot, 0, 0)
	switch {
	case errors.Is(err, metadata.ErrNewer):
		return nil, fmt.Errorf("%w: %w", bucket.ErrNewerFormat, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", bucket.ErrDamaged, err)
	}
	return img, nil
}

// last returns the last point, which may be damaged.
func (c *catalog) last() bucket.PointID { return c.points[len(c.points)-1] }

func (c *catalog) find(at time.Time) (bucket.PointID, error) {
	points, err := pointsUpTo(c.points, at)
	if err != nil {
		return bucket.PointID{}, err
	}
	return points[len(points)-1], nil
}

// pointsUpTo returns the points that are not later than at, of which there is at least one.
func pointsUpTo(points []bucket.PointID, at time.Time) ([]bucket.PointID, error) {
	later := slices.IndexFunc(points, func(id bucket.PointID) bool { return !at.IsZero() && id.TimeMs > at.UnixMilli() })
	switch {
	case later == 0:
		return nil, fmt.Errorf("%w at or before %s; the backup reaches from %s to %s",
			ErrNoPoint, timeText(at.UnixMilli()), timeText(points[0].TimeMs), timeText(points[len(points)-1].TimeMs))
	case later > 0:
		return points[:later], nil
	}
	return points, nil
}

func (c *catalog) load(ctx context.Context, id bucket.PointID) (*bucket.Point, error) {
	if id == c.newest.PointID {
		return c.newest, nil
	}
	point, _, err := readPoint(ctx, c.bucket, id)
	return point, withEarlierPoint(err, c.points, id)
}

// withEarlierPoint adds to an error that is due to damage how to select the point before id.
func withEarlierPoint(err error, points []bucket.PointID, id bucket.PointID) error {
	i := slices.Index(points, id)
	if i <= 0 || !bucket.IsLost(err) {
		return err
	}
	return fmt.Errorf("%w; to try the point before it, give --at %s", err, timeText(points[i-1].TimeMs))
}

// timeText is exact enough to select a point.
func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

func pointName(id bucket.PointID) string {
	return fmt.Sprintf("restore point %d of %s", id.Number, timeText(id.TimeMs))
}

func describePoint(id bucket.PointID) backupapi.Point {
	return backupapi.Point{Number: id.Number, Time: time.UnixMilli(id.TimeMs).UTC()}
}

// readSecrets returns the users and the secret configs of a point that has a KeyID. key may be nil.
func readSecrets(point *bucket.Point, key *objstore.Key) (img *metadata.Image, err error) {
	snapshot, err := point.OpenSecrets(key)
	if err == nil {
		img, err = readMetadata(snapshot)
	}
	if err != nil {
		return nil, fmt.Errorf("the secrets of %s cannot be read: %w", pointName(point.PointID), err)
	}
	return img, nil
}
