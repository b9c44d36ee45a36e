package tier

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// sweepInterval is how often the objects of a partition are listed if nothing calls for it.
const sweepInterval = 24 * time.Hour

// sweeping is the state of the job that compares a partition's objects with its manifest.
type sweeping struct {
	at time.Time // when the next sweep is due; zero before the task's first step
	// unlistedDue is when the grace period of the garbage that is not in the queue ends.
	unlistedDue time.Time
	last        time.Time // of the last sweep that was completed
	generation  int64     // that it saw
	start       ids.Offset
	// pinnedGarbage is set if the last sweep has left objects for the sake of restore points.
	pinnedGarbage bool

	damage error  // what it found unreadable, or nil
	logged string // the offsets of the damage that was logged last
}

// sweepBy makes the next sweep come no later than at the given time.
func (t *task) sweepBy(at time.Time) {
	if t.sweeping.at.IsZero() || at.Before(t.sweeping.at) {
		t.sweeping.at = at
	}
	t.wakeAt(at)
}

// suspectLoss asks for a sweep, because an object was missing or damaged.
func (t *task) suspectLoss() {
	t.sweepBy(t.sweeping.last.Add(max(t.settings.Grace, t.settings.TaskInterval)))
}

// sweep is the job that deletes orphans, and finds and repairs lost objects. The first sweep waits for the
// grace period of the previous leader's garbage, unless replicas wait for its result.
func (t *task) sweep() (more bool, err error) {
	r := t.remote()
	now := time.Now()
	s := &t.sweeping
	if s.unlistedDue.IsZero() {
		s.unlistedDue = now.Add(t.settings.Grace)
		t.sweepBy(s.unlistedDue)
	}
	if r.HasLoss() || t.s.cfg.Bucket.HasSuspects(t.key) {
		t.suspectLoss()
	}
	if t.suspected.Swap(false) {
		t.suspectLoss()
	}
	waitedFor := r.Held || s.damage != nil && s.start != r.Start
	if now.Before(s.at) && !waitedFor || r.Generation == 0 {
		t.wakeAt(s.at)
		return false, nil
	}
	result, err := t.sweepObjects(r, now)
	if err != nil {
		return false, err
	}
	result.Unreadable = slices.DeleteFunc(result.Unreadable, func(u bucket.Unreadable) bool { return u.End <= r.Start })
	if len(result.Unreadable) > 0 {
		if err := t.s.cfg.Bucket.CheckReads(t.ctx); err != nil {
			return false, err
		}
		// Replicas must keep their segments from here on, however the repair ends.
		before := t.remote()
		if next := withLoss(before, result.Unreadable); next != before {
			if err := t.commit(before, next); err != nil {
				return false, err
			}
		}
		if repaired, err := t.repair(result, r.GiveUp && before.GiveUp); repaired || err != nil {
			s.at = now
			t.reportDamage(result.Unreadable, err != nil)
			return true, err
		}
	}
	return true, t.endSweep(r, result, now)
}

// endSweep commits the result of a sweep of r that has left nothing to repair.
func (t *task) endSweep(r metadata.RemoteLog, result bucket.SweepResult, began time.Time) error {
	before := t.remote()
	next := withLoss(checked(before), result.Unreadable)
	if before.Held != r.Held || before.GiveUp != r.GiveUp {
		return nil // a claim has come meanwhile, and needs a sweep of its own
	}
	// Uncommitted objects may be deleted once their generation is taken: nothing can commit them then.
	if result.Uncommitted || r.HasLoss() && !next.HasLoss() {
		t.discard(bucket.Garbage{Incomplete: true})
	}
	if result.Uncommitted || next != before {
		if err := t.commit(before, next); err != nil {
			return err
		}
	}
	s := &t.sweeping
	s.last = began
	s.generation = r.Generation
	s.start = r.Start
	s.at = began.Add(sweepInterval)
	if s.unlistedDue.After(began) {
		t.sweepBy(s.unlistedDue)
	}
	if s.pinnedGarbage {
		t.sweepBy(began.Add(t.s.cfg.Pins.Interval()))
	}
	t.reportDamage(result.Unreadable, true)
	return nil
}

// sweepObjects runs a sweep. If the list of segments is lost, it counts all of them as unreadable.
func (t *task) sweepObjects(r metadata.RemoteLog, now time.Time) (result bucket.SweepResult, err error) {
	waiting := make(map[string]bool, len(t.garbage))
	for _, o := range t.garbage {
		waiting[o.key] = true
	}
	if later := now.Add(t.settings.TaskInterval); !t.s.cfg.MayDelete() && t.sweeping.unlistedDue.Before(later) {
		t.sweeping.unlistedDue = later
	}
	// During a loss, an object that the manifest does not reach may be one that was restored.
	spare := func(key string) bool {
		return waiting[key] || now.Before(t.sweeping.unlistedDue) || r.HasLoss() || t.pinKeeps(key)
	}
	t.sweeping.pinnedGarbage = false
	m, err := t.sweepableManifest(r)
	if err == nil {
		result, err = t.s.cfg.Bucket.Sweep(t.ctx, m, r.Generation, spare)
		t.s.counters.deletedObjects.Add(int64(result.Deleted))
	}
	if bucket.IsLost(err) {
		result.ListLost = err
		err = nil
	}
	if result.ListLost != nil {
		result.Unreadable = []bucket.Unreadable{{Base: r.Start, End: r.End, Cause: result.ListLost}}
	}
	return result, err
}

// sweepableManifest returns the manifest of r once its object is checked and its commit is recorded.
func (t *task) sweepableManifest(r metadata.RemoteLog) (*bucket.Manifest, error) {
	t.intact = metadata.ManifestID{}
	if err := t.checkManifest(r); err != nil {
		return nil, err
	}
	if err := t.record(r); err != nil {
		return nil, fmt.Errorf("writing the commit object: %v", err) // not wrapped: no records are lost with it
	}
	m, err := t.manifest(r)
	if err != nil || !r.HasLoss() || !t.sweeping.last.IsZero() {
		return m, err
	}
	// The previous leader may have found damage that no listing shows.
	for s, err := range t.s.cfg.Bucket.Segments(t.ctx, m, r.LostBase) {
		if err != nil || s.Base >= r.LostEnd {
			return m, err
		}
		if s.Base <= max(r.LostBase, r.Start) || s.End >= r.LostEnd {
			t.s.cfg.Bucket.Suspect(t.key, s.ID)
		}
	}
	return m, nil
}

// checked returns r as it is after a check that has found nothing wrong.
func checked(r metadata.RemoteLog) metadata.RemoteLog {
	r.Held = false
	r.GiveUp = false
	r.LostBase = 0
	r.LostEnd = 0
	return r
}

// withLoss returns r with the span of the unreadable offsets, if there are any.
func withLoss(r metadata.RemoteLog, unreadable []bucket.Unreadable) metadata.RemoteLog {
	if len(unreadable) > 0 {
		r.LostBase = unreadable[0].Base
		r.LostEnd = unreadable[len(unreadable)-1].End
	}
	return r
}

// reportDamage sets the partition's problem. It logs one that stays, unless it has done so before.
func (t *task) reportDamage(unreadable []bucket.Unreadable, stays bool) {
	s := &t.sweeping
	s.damage = nil
	if !stays {
		return
	}
	offsets := describeOffsets(unreadable, t.remote().Start)
	if len(unreadable) > 0 {
		s.damage = t.lossError(offsets, unreadable)
	}
	switch {
	case offsets == s.logged:
	case s.damage == nil:
		t.logger.Info("all records in the bucket can be read again")
	default:
		t.logger.Error("records in the bucket cannot be read", "cause", s.damage)
	}
	s.logged = offsets
}

// rangesNamedMax is how many ranges of offsets a message lists.
const rangesNamedMax = 10

func describeOffsets(unreadable []bucket.Unreadable, start ids.Offset) string {
	var ranges []string
	for _, u := range unreadable[:min(len(unreadable), rangesNamedMax)] {
		ranges = append(ranges, fmt.Sprintf("%d to %d", max(u.Base, start), u.End-1))
	}
	if more := len(unreadable) - len(ranges); more > 0 {
		ranges = append(ranges, fmt.Sprintf("and %d more ranges up to %d", more, unreadable[len(unreadable)-1].End-1))
	}
	return strings.Join(ranges, ", ")
}

// lossError describes offsets whose objects cannot be read, and the ways out, the best one first.
func (t *task) lossError(offsets string, unreadable []bucket.Unreadable) error {
	i := slices.IndexFunc(unreadable, func(u bucket.Unreadable) bool { return bucket.IsLost(u.Cause) })
	if i < 0 {
		return fmt.Errorf("offsets %s cannot be read from the bucket: %w; restore the objects, and remove the lifecycle rule that archived them",
			offsets, unreadable[0].Cause)
	}
	tp := t.p.TopicPartition()
	return fmt.Errorf("offsets %s cannot be read from the bucket: %w; restore the objects, and check the bucket's lifecycle rules; "+
		"or, if another replica has these records on disk, make it the leader with moldau partition move %s:%d --to BROKERS, "+
		"listing the same brokers with that one first, and moldau partition leader %[3]s:%[4]d; "+
		"or give up what is lost with moldau cluster claim-bucket --accept-loss",
		offsets, unreadable[i].Cause, tp.Topic, tp.Partition)
}

// trimCommand returns the command that deletes the partition's records below an offset. It names the
// partition, because the offset means something else in the topic's others.
func (t *task) trimCommand(before ids.Offset) string {
	tp := t.p.TopicPartition()
	command := fmt.Sprintf("moldau topic trim %s:%d --before %d", tp.Topic, tp.Partition, before)
	if !t.p.Log().Config().DeletePolicy {
		// Without the two limits, the new policy would delete every key that is older than a week.
		return fmt.Sprintf("moldau topic alter %s -c cleanup.policy=compact,delete -c retention.ms=-1 -c retention.bytes=-1 and then %s", tp.Topic, command)
	}
	return command
}
