package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/restore"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// backupCommand implements handler.Deps.Backup.
func (b *brokerRole) backupCommand(ctx context.Context, cmd backupapi.Command) (backupapi.Outcome, error) {
	if cmd.Op != backupapi.OpStatus && b.remote.bucket == nil {
		return backupapi.Outcome{}, fmt.Errorf("broker %d has no backup; set backup.enable=true and remote.storage.url on every broker, "+
			"and restart them (docs/operate/backup.md): %w", b.cfg.NodeID, kerr.InvalidRequest)
	}
	switch cmd.Op {
	case backupapi.OpStatus:
		status, err := b.backup.Status(ctx)
		return backupapi.Outcome{Status: &status}, err
	case backupapi.OpList:
		points, err := b.listPoints(ctx)
		return backupapi.Outcome{Points: points}, err
	case backupapi.OpNow:
		point, err := b.backup.Now(ctx)
		return backupapi.Outcome{Points: []backupapi.Point{point}}, err
	case backupapi.OpVerify:
		verified, err := b.verifyPoint(ctx, cmd.At)
		return backupapi.Outcome{Verified: &verified}, err
	default: // the handler refuses unknown operations
		restored, err := b.restoreTopic(ctx, cmd)
		return backupapi.Outcome{Restored: &restored}, err
	}
}

// listPoints leaves out the points that have expired, whose objects may be gone.
func (b *brokerRole) listPoints(ctx context.Context) (points []backupapi.Point, err error) {
	if !b.metadata.Image().Backup().HasPoints() {
		return nil, nil
	}
	all, err := b.remote.bucket.Points(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the restore points in %s: %w", b.cfg.Remote.URL, err)
	}
	oldest := b.metadata.Image().Backup().Oldest.Number
	for _, id := range all {
		if id.Number >= oldest {
			points = append(points, backupapi.Point{Number: id.Number, Time: time.UnixMilli(id.TimeMs).UTC()})
		}
	}
	if len(points) == 0 {
		return nil, fmt.Errorf("%s has none of the cluster's restore points; check remote.storage.url and the bucket's lifecycle rules", b.cfg.Remote.URL)
	}
	return points, nil
}

// verifyCacheBytes bounds the manifests, pages and indexes that a verification keeps in memory.
const verifyCacheBytes = 16 << 20

// verifyPoint reads a point back. It downloads all records, so only one runs at a time.
func (b *brokerRole) verifyPoint(ctx context.Context, at time.Time) (backupapi.Verification, error) {
	if !b.metadata.Image().Backup().HasPoints() { // those in the bucket may be another cluster's
		return backupapi.Verification{}, errors.New("the cluster has no restore point; moldau backup status says why")
	}
	if !b.verifiesBackup.CompareAndSwap(false, true) {
		return backupapi.Verification{}, fmt.Errorf("broker %d is already verifying a restore point; wait for that, or read the bucket with --from", b.cfg.NodeID)
	}
	defer b.verifiesBackup.Store(false)
	// The broker's own cache would hide the loss of what it holds.
	uncached := b.newBucket(b.remote.store, verifyCacheBytes)
	point, err := restore.Select(ctx, uncached, at)
	if err != nil {
		return backupapi.Verification{}, err
	}
	verdict, err := restore.Verify(ctx, uncached, point, nil)
	if point.Number < b.metadata.Image().Backup().Oldest.Number {
		return verdict.Verification, fmt.Errorf("restore point %d has expired; choose a later one from moldau backup ls", point.Number)
	}
	if err != nil {
		return verdict.Verification, err
	}
	switch begun, err := b.backup.Repair(ctx, verdict.Damaged); {
	case err != nil:
		verdict.Notes = append(verdict.Notes, fmt.Sprintf("Later points may have the same damage, because the repair has not begun; verify again. The cause is: %v.", err))
	case begun:
		verdict.Notes = append(verdict.Notes, "The leaders upload what they have of these partitions again. Run moldau backup now, and verify that point.")
	}
	return verdict.Verification, nil
}
