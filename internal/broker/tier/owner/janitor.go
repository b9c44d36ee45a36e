package owner

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// gracesPerRank is how many grace periods each broker leaves to the one before it for removing a topic.
// Two janitors at once only repeat requests.
const gracesPerRank = 4

// A janitor removes the objects of deleted topics. Its state belongs to its goroutine, and is only a
// schedule: after a restart it begins again with what the metadata lists.
//
// The first pass waits for a renewal after the deletion, as a fresh proof of ownership, unless the
// bucket cannot take one because it may be full. The second pass, a grace period later, removes what
// uploads that were under way have added. Then the metadata forgets the topic.
type janitor struct {
	owner  *Owner
	topics map[ids.TopicID]*deletion
}

type deletion struct {
	epoch int64     // of the claim when this broker learned of the deletion
	since time.Time // when that was
	due   time.Time // of the next pass
	swept bool      // the first pass is done
	done  bool      // the controller has forgotten the topic
	err   error     // of the last pass
}

func newJanitor(o *Owner) *janitor {
	return &janitor{owner: o, topics: make(map[ids.TopicID]*deletion)}
}

func (j *janitor) run(ctx context.Context) {
	ticker := time.NewTicker(min(j.owner.interval, pollMax))
	defer ticker.Stop()
	surveys := surveyor{owner: j.owner}
	for {
		select {
		case <-ticker.C:
			j.work(ctx)
			surveys.work(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// work makes the passes that are due. A topic that fails does not hold up the others.
func (j *janitor) work(ctx context.Context) {
	o := j.owner
	img := o.config.Image()
	maps.DeleteFunc(j.topics, func(id ids.TopicID, _ *deletion) bool {
		_, listed := img.DeletedRemoteTopic(id)
		return !listed || img.BackupCovers(id)
	})
	var problem error
	for id, name := range img.DeletedRemoteTopics() {
		if img.BackupCovers(id) {
			continue
		}
		d := j.topics[id]
		if d == nil {
			d = &deletion{epoch: img.RemoteOwner().Epoch, since: time.Now()}
			j.topics[id] = d
		}
		if j.isDue(img, d) && ctx.Err() == nil {
			j.pass(ctx, id, name, d)
		}
		if problem == nil {
			problem = d.err
		}
	}
	o.mu.Lock()
	o.mu.cleanup = problem
	o.mu.Unlock()
}

func (j *janitor) isDue(img *metadata.Image, d *deletion) bool {
	o := j.owner
	if d.done || time.Now().Before(d.due) || !o.MayDelete() {
		return false
	}
	v := o.verdict()
	proven := v.written > d.epoch || v.unrenewed != nil
	return proven && int64(time.Since(d.since)/o.config.Grace) >= gracesPerRank*rank(img, o.config.Node)
}

// rank returns the number of active brokers with a lower id. The first of them may have no bucket,
// or may not reach it, so the others follow one at a time.
func rank(img *metadata.Image, node ids.NodeID) (before int64) {
	for b := range img.Brokers() {
		if b.ID < node && b.Active() {
			before++
		}
	}
	return before
}

func (j *janitor) pass(ctx context.Context, id ids.TopicID, name string, d *deletion) {
	o := j.owner
	deleted, err := o.config.Bucket.DeleteTopic(ctx, id, o.Check)
	if err == nil && d.swept {
		err = j.forget(ctx, id)
	}
	if err != nil {
		err = fmt.Errorf("cannot remove the objects of the deleted topic %q (id %s) from bucket %s: %w", name, id, o.config.URL, err)
		if d.err == nil && ctx.Err() == nil {
			o.config.Logger.Warn("a deleted topic still has objects; retrying", "err", err)
		}
		d.err = err
		d.due = time.Now().Add(o.interval)
		return
	}
	if deleted > 0 {
		o.config.Logger.Info("removed the objects of a deleted topic", "topic", name, "topic_id", id.String(), "objects", deleted)
	}
	d.err = nil
	d.done = d.swept
	d.swept = true
	d.due = time.Now().Add(o.config.Grace)
}

// forget has the controller forget a topic, unless the listing that found nothing more may have been
// of a bucket that is no longer ours.
func (j *janitor) forget(ctx context.Context, id ids.TopicID) error {
	if err := j.owner.Check(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	return j.owner.config.Controller.ForgetTopic(ctx, id)
}
