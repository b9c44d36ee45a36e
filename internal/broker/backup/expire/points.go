package expire

import (
	"context"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// expirePoints is the job that raises the oldest point.
func (s *Service) expirePoints(ctx context.Context, img *metadata.Image) error {
	settings := s.cfg.Settings()
	now := time.Now()
	cutoffMs := now.Add(-settings.Retention).UnixMilli()
	b := img.Backup()
	if now.Before(s.expiry) || !b.HasPoints() || b.Oldest.TimeMs >= cutoffMs || settings.CleanupPaused || !s.cfg.MayDelete() {
		return nil
	}
	points, err := s.cfg.Bucket.Points(ctx)
	if err != nil {
		return err
	}
	b = s.cfg.Image().Backup()
	next := b
	next.Oldest = oldestToKeep(b, points, cutoffMs, settings.Enabled)
	next.Holds = slices.DeleteFunc(slices.Clone(b.Holds), func(h metadata.BackupHold) bool {
		return h.Until < next.Oldest.Number || h.Until != metadata.HoldOpen && !next.HasPoints()
	})
	if next.Oldest != b.Oldest {
		if committed, err := s.commit(ctx, next); !committed {
			return err
		}
	}
	s.expiry = now.Add(s.Interval())
	return nil
}

// oldestToKeep returns the last point that is not after the cutoff, or an earlier one that a hold needs. If no
// points are being taken, the latest expires too.
func oldestToKeep(b metadata.Backup, points []bucket.PointID, cutoffMs int64, enabled bool) metadata.RestorePoint {
	restoring := slices.ContainsFunc(b.Holds, func(h metadata.BackupHold) bool { return h.Until == metadata.HoldOpen })
	if !enabled && !restoring && b.Latest.TimeMs < cutoffMs {
		return metadata.RestorePoint{Number: b.Latest.Number + 1}
	}
	for i, p := range slices.Backward(points) {
		// Of two points with one number, only the committed one says what the later ones need.
		twin := i > 0 && points[i-1].Number == p.Number || i+1 < len(points) && points[i+1].Number == p.Number
		retained := b.Oldest.Number < p.Number && p.Number <= b.Latest.Number
		if retained && !twin && p.TimeMs <= cutoffMs && b.MayBeOldest(p.Number) {
			return metadata.RestorePoint(p)
		}
	}
	return b.Oldest
}
