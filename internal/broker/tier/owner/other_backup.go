package owner

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// otherBackup returns the newest restore point that is intact, if that is of a cluster which this one does not
// continue. Only a restore may take such a bucket over: a claim would mix two backups, and let the other expire.
func (o *Owner) otherBackup(ctx context.Context, img *metadata.Image) (*bucket.Point, error) {
	points, err := o.config.Bucket.Points(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the restore points: %w", err)
	}
	for _, id := range slices.Backward(points) {
		if id == bucket.PointID(img.Backup().Latest) {
			break
		}
		point, err := o.config.Bucket.Point(ctx, id)
		switch {
		case bucket.IsLost(err):
		case err != nil:
			return nil, fmt.Errorf("reading restore point %d: %w", id.Number, err)
		case point.ClusterID == img.ClusterID():
			return nil, nil
		default:
			return point, nil
		}
	}
	return nil, nil
}

func (o *Owner) checkNoOtherBackup(ctx context.Context) error {
	other, err := o.otherBackup(ctx, o.config.Image())
	if err != nil || other == nil {
		return err
	}
	return fmt.Errorf("bucket %s has the backup of cluster %s, up to %s; to get that cluster back, stop this one, empty its directories and "+
		"run moldau restore; otherwise give this one a prefix of its own, or give that backup up by deleting backup/ in the bucket: %w",
		o.config.URL, other.ClusterID, time.UnixMilli(other.TimeMs).UTC().Format(time.RFC3339), kerr.PolicyViolation)
}
