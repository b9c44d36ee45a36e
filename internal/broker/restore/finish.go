package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/moldau/moldau/internal/broker/tier/owner"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// pollInterval is how often a broker that waits for a restore looks at the metadata.
	pollInterval = 25 * time.Millisecond
	// retryInterval is the longest wait after a failure, and tellInterval the time between two messages.
	retryInterval = time.Second
	tellInterval  = 5 * time.Second
	// creationsMax is the number of topics that are created at a time, and creationTimeout bounds each.
	creationsMax    = 32
	creationTimeout = time.Minute
	// planReads is how often a plan is read before it counts as damaged, which may have happened in transit.
	planReads = 5
)

// errWaiting is an obstacle that is no failure.
var errWaiting = errors.New("waiting")

// Finish returns once the cluster has no plan of a restore left. The active broker with the lowest id carries
// it out. Every step may be repeated, by any broker. Finish retries until ctx ends, and fails only if
// that cannot help.
func (n *Node) Finish(ctx context.Context) error {
	var p *plan
	nextTold := time.Now().Add(retryInterval)
	backoff := pollInterval
	for id := n.Image().Backup().Plan; !id.IsZero(); id = n.Image().Backup().Plan {
		var err error
		if p, err = n.advance(ctx, id, p); err == nil {
			continue
		}
		hopeless := n.Bucket == nil || isLasting(err) || errors.Is(err, controller.ErrRemoteRejected) || errors.Is(err, owner.ErrNotOurs)
		if hopeless && !errors.Is(err, errWaiting) && n.CatchUp(ctx) == nil && n.Image().Backup().Plan == id {
			return fmt.Errorf("the restore of this cluster cannot be finished: %w", err)
		}
		if time.Now().After(nextTold) {
			n.Logger.Warn("the cluster serves no clients until its restore is finished", "status", err)
			nextTold = time.Now().Add(tellInterval)
		}
		backoff = min(2*backoff, retryInterval)
		if errors.Is(err, errWaiting) {
			backoff = pollInterval
		}
		if cause := sleep(ctx, backoff); cause != nil {
			return fmt.Errorf("the restore of this cluster is not finished (%v): %w", err, cause)
		}
	}
	return nil
}

// advance makes one attempt to carry out a plan. It returns the plan if that has been loaded, as loaded may have.
func (n *Node) advance(ctx context.Context, id ids.UUID, loaded *plan) (p *plan, err error) {
	var active []ids.NodeID
	for b := range n.Image().Brokers() {
		if b.Active() {
			active = append(active, b.ID)
		}
	}
	if len(active) == 0 || slices.Min(active) != n.ID {
		return loaded, fmt.Errorf("%w for the first of the brokers %v to create the topics", errWaiting, active)
	}
	if p = loaded; p == nil {
		if p, err = n.loadPlan(ctx, id); err != nil {
			return nil, err
		}
	}
	if len(active) < p.Brokers {
		return p, fmt.Errorf("%w for %d brokers, of which %v are there; start the others, or empty the directories and "+
			"run moldau restore again with --replace --brokers N", errWaiting, p.Brokers, active)
	}
	return p, n.carryOut(ctx, id, p)
}

func (n *Node) loadPlan(ctx context.Context, id ids.UUID) (*plan, error) {
	if n.Bucket == nil {
		return nil, n.CheckOwner(ctx)
	}
	p := new(plan)
	err := n.Bucket.Plan(ctx, id, p)
	for reads := 1; reads < planReads && errors.Is(err, bucket.ErrDamaged); reads++ {
		err = n.Bucket.Plan(ctx, id, p)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s lacks its plan; give every broker the remote.storage.url that moldau restore had or, if that restore was replaced, "+
			"empty the directories and run it again: %w", n.Config().Remote.URL, err)
	}
	return p, err
}

func (n *Node) carryOut(ctx context.Context, id ids.UUID, p *plan) error {
	if err := n.CheckOwner(ctx); err != nil {
		return err
	}
	if err := n.Bucket.StartPlan(ctx, id, p.started(time.Now())); err != nil {
		return err
	}
	create := func(ctx context.Context, t controller.RestoredTopic) error {
		img := n.Image()
		if _, exists := img.TopicByID(t.ID); exists || img.Backup().Plan != id {
			return nil
		}
		return n.create(ctx, t)
	}
	// A coordinator drops what it has of topics that do not exist when it loads.
	for _, coordinators := range []bool{false, true} {
		topics := slices.DeleteFunc(slices.Clone(p.Topics), func(t controller.RestoredTopic) bool { return isCoordinatorTopic(t.Name) != coordinators })
		if err := inParallel(ctx, semaphore.NewWeighted(creationsMax), topics, create); err != nil {
			return err
		}
	}
	if err := n.CatchUp(ctx); err != nil {
		return err
	}
	next := n.Image().Backup()
	if next.Plan != id {
		return nil
	}
	next.Plan = ids.UUID{}
	if _, err := n.Controller.CommitBackup(ctx, next); err != nil {
		return err
	}
	n.Logger.Info("the cluster is restored", "from", p.From, "point", p.Point.Number, "time", timeText(p.Point.TimeMs), "topics", len(p.Topics))
	if err := n.Bucket.DeletePlan(ctx, id); err != nil {
		n.Logger.Warn("cannot delete the plan of the restore, which the expiry of restore points will do", "err", err)
	}
	return n.CatchUp(ctx)
}

func (n *Node) create(ctx context.Context, t controller.RestoredTopic) error {
	ctx, cancel := context.WithTimeout(ctx, creationTimeout)
	defer cancel()
	if err := n.Controller.RestoreTopic(ctx, t); err != nil {
		return fmt.Errorf("creating topic %s: %w", t.Name, err)
	}
	return nil
}
