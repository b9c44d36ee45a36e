package bucket

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	plansDir    = "plans/"
	startSuffix = ".started.json"
)

// A PlanStart records that a cluster has begun to carry out the plan of a restore. It also has what a
// later restore must go beyond, since that cluster may be lost before its first restore point.
type PlanStart struct {
	StartedMs      int64           `json:"startedMs"`
	LeaderEpoch    ids.LeaderEpoch `json:"leaderEpoch"`
	NextProducerID ids.ProducerID  `json:"nextProducerId"`
	Generation     int64           `json:"generation"`
}

// planKey and startKey are relative to the area Backup.
func planKey(id ids.UUID) string  { return plansDir + hex.EncodeToString(id[:]) + ".json" }
func startKey(id ids.UUID) string { return plansDir + hex.EncodeToString(id[:]) + startSuffix }

// PutPlan writes the plan of a restore, whose content package restore defines. The error matches
// fs.ErrExist if there is one with that id.
func (b *Bucket) PutPlan(ctx context.Context, id ids.UUID, plan any) error {
	return b.In(Backup).store.Create(ctx, planKey(id), encodeDocument(kindPlan, plan))
}

// Plan decodes the plan of a restore.
func (b *Bucket) Plan(ctx context.Context, id ids.UUID, plan any) error {
	return b.In(Backup).getDocument(ctx, planKey(id), kindPlan, plan)
}

// DeletePlan deletes a plan, but not the record of its start.
func (b *Bucket) DeletePlan(ctx context.Context, id ids.UUID) error {
	return b.In(Backup).store.Delete(ctx, []string{planKey(id)})
}

// StartPlan records the start of a plan, unless that has been done.
func (b *Bucket) StartPlan(ctx context.Context, id ids.UUID, start PlanStart) error {
	err := b.In(Backup).store.Create(ctx, startKey(id), encodeDocument(kindPlanStart, start))
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// PlanStarts returns the starts of all plans, by the id of the plan.
func (b *Bucket) PlanStarts(ctx context.Context) (map[ids.UUID]PlanStart, error) {
	starts := map[ids.UUID]PlanStart{}
	var getErr error
	err := b.In(Backup).store.List(ctx, plansDir, func(o objstore.Object) bool {
		var id ids.UUID
		// A name that does not parse fails the comparison.
		decoded, _ := hex.DecodeString(strings.TrimSuffix(strings.TrimPrefix(o.Key, plansDir), startSuffix))
		copy(id[:], decoded)
		if o.Key == startKey(id) {
			var start PlanStart
			getErr = b.In(Backup).getDocument(ctx, o.Key, kindPlanStart, &start)
			starts[id] = start
		}
		return getErr == nil
	})
	return starts, errors.Join(err, getErr)
}
