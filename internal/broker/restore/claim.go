package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/tier/owner"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// quietRenewals is how many renewals a cluster must have missed to count as stopped. That is also how
	// long its other brokers take to stand in for the one that renews.
	quietRenewals = 3
	watchInterval = time.Second
)

// ErrInUse means that a cluster still uses the bucket that a restore would take over.
var ErrInUse = errors.New("is in use by a running cluster")

// A tenancy is who has the target bucket.
type tenancy struct {
	// owner is the newest owner object. It has only its epoch if it is damaged, and is zero if there is none.
	owner  bucket.Owner
	starts map[ids.UUID]bucket.PlanStart
	plan   *plan // nil unless the tenancy is prepared, and that restore has written its plan
}

// isPrepared reports whether the owner is a restore whose cluster has not started.
func (t *tenancy) isPrepared() bool {
	_, started := t.starts[t.owner.ID]
	return t.owner.Restore && !started
}

func (c *Cluster) readTenancy(ctx context.Context) (t *tenancy, err error) {
	t = new(tenancy)
	if t.owner, err = newestOwner(ctx, c.Target); err == nil {
		t.starts, err = c.Target.PlanStarts(ctx)
	}
	if err == nil && t.isPrepared() {
		t.plan = new(plan)
		err = c.Target.Plan(ctx, t.owner.ID, t.plan)
		if errors.Is(err, fs.ErrNotExist) {
			t.plan = nil
			err = nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", c.Config.Remote.URL, err)
	}
	return t, nil
}

func newestOwner(ctx context.Context, b *bucket.Bucket) (bucket.Owner, error) {
	epochs, err := b.OwnerEpochs(ctx)
	if err != nil || len(epochs) == 0 {
		return bucket.Owner{}, err
	}
	last := epochs[len(epochs)-1]
	o, err := b.Owner(ctx, last)
	if bucket.IsLost(err) {
		return bucket.Owner{Epoch: last}, nil
	}
	return o, err
}

// checkUnused fails unless a target that is not the source is empty, or has only what a restore has prepared.
func (c *Cluster) checkUnused(ctx context.Context, t *tenancy) error {
	found, err := c.Target.AnyKey(ctx)
	if err != nil || found == "" {
		return err
	}
	if t.isPrepared() {
		points, pointsErr := c.Target.Points(ctx)
		committed, commitsErr := c.Target.HasCommits(ctx)
		if err := cmp.Or(pointsErr, commitsErr); err != nil || len(points) == 0 && !committed {
			return err
		}
	}
	return fmt.Errorf("remote.storage.url, %s, is not empty (it has %s); give the new cluster an empty prefix, "+
		"or that of --from if the old cluster is gone for good", c.Config.Remote.URL, found)
}

// quietFor returns how much longer the owner must stay the same before its cluster counts as stopped.
func (c *Cluster) quietFor(t *tenancy) time.Duration {
	if t.owner.Epoch == 0 || t.isPrepared() {
		return 0
	}
	renewal := cmp.Or(time.Duration(t.owner.RenewalMs)*time.Millisecond, owner.RenewalInterval(c.Config.Remote.TaskInterval))
	if t.owner.WrittenMs == 0 {
		return quietRenewals * renewal
	}
	age := time.Since(time.UnixMilli(max(t.owner.WrittenMs, t.starts[t.owner.ID].StartedMs)))
	return quietRenewals*renewal - max(age, 0)
}

// awaitQuiet returns once the source's cluster counts as stopped, and fails if that shows a sign of life.
func (c *Cluster) awaitQuiet(ctx context.Context, t *tenancy, points *catalog) error {
	left := c.quietFor(t)
	if left > 0 && c.Notify != nil {
		c.Notify(fmt.Sprintf("The old cluster has used %s recently. Watching it for %s, to be sure that it has stopped.", c.From, prose.Duration(left)))
	}
	for deadline := time.Now().Add(left); time.Now().Before(deadline); {
		if err := sleep(ctx, min(watchInterval, time.Until(deadline))); err != nil {
			return err
		}
		now, err := c.readTenancy(ctx)
		if err != nil {
			return err
		}
		if now.isPrepared() {
			break // the run for another controller has watched it
		}
		if now.owner != t.owner {
			return c.errInUse()
		}
	}
	return c.checkNoNewPoint(ctx, points)
}

func (c *Cluster) checkNoNewPoint(ctx context.Context, points *catalog) error {
	listed, err := c.Source.Points(ctx)
	if err == nil && (len(listed) == 0 || listed[len(listed)-1] != points.last()) {
		return c.errInUse()
	}
	return err
}

func (c *Cluster) errInUse() error {
	return fmt.Errorf("%s %w; stop all of its brokers, or give the new cluster another remote.storage.url, so that the backup is only read", c.Config.Remote.URL, ErrInUse)
}

// claim returns the owner object of the new cluster, which fences every other writer. It takes that of a
// run that was interrupted or is under way, unless that is the one to be replaced.
func (c *Cluster) claim(ctx context.Context, seen *tenancy) (bucket.Owner, error) {
	for {
		now, err := c.readTenancy(ctx)
		if err != nil {
			return bucket.Owner{}, err
		}
		replaced := seen.plan != nil && now.owner == seen.owner
		fits := c.Config.ClusterID == "" || c.Config.ClusterID == now.owner.ClusterID
		switch {
		case now.isPrepared() && fits && !replaced:
			return now.owner, nil
		case now.owner != seen.owner || now.isPrepared() != seen.isPrepared():
			return bucket.Owner{}, c.errInUse()
		}
		next := bucket.Owner{
			Epoch:     now.owner.Epoch + 1,
			ID:        ids.NewUUID(),
			ClusterID: cmp.Or(c.Config.ClusterID, ids.NewUUID().String()),
			WrittenMs: time.Now().UnixMilli(),
			RenewalMs: owner.RenewalInterval(c.Config.Remote.TaskInterval).Milliseconds(),
			Restore:   true,
		}
		if err := c.Target.PutOwner(ctx, next); !errors.Is(err, fs.ErrExist) {
			return next, err
		}
	}
}

// discard deletes a plan that has been replaced. In a bucket with nothing else, its objects go too.
func (c *Cluster) discard(ctx context.Context, t *tenancy) error {
	if err := c.Target.DeletePlan(ctx, t.owner.ID); err != nil || c.inPlace() {
		return err
	}
	for _, topic := range t.plan.Topics {
		if err := deleteTopic(ctx, c.Target, topic.ID); err != nil {
			return err
		}
	}
	return nil
}

// deleteTopic deletes what a writer has written for a topic that was never created.
func deleteTopic(ctx context.Context, b *bucket.Bucket, id ids.TopicID) error {
	for _, area := range []bucket.Area{bucket.Tiered, bucket.Secrets} {
		if _, err := b.In(area).DeleteTopic(ctx, id, ctx.Err); err != nil {
			return err
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
