package tier

import (
	"cmp"
	"fmt"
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

	damage error // what it found unreadable, or nil
}

// sweepBy makes the next sweep come no later than at the given time.
func (t *task) sweepBy(at time.Time) {
	if t.sweeping.at.IsZero() || at.Before(t.sweeping.at) {
		t.sweeping.at = at
	}
	t.wakeAt(at)
}

// suspectLoss asks for a sweep, because an object was missing or damaged.
func (t *task) suspectLoss() { t.sweepBy(t.sweeping.last.Add(t.settings.Grace)) }

// sweep is the job that deletes orphans and finds lost objects. The first sweep waits for the grace
// period of the previous leader's garbage, unless replicas wait for its result.
func (t *task) sweep() (more bool, err error) {
	r := t.remote()
	now := time.Now()
	s := &t.sweeping
	if s.at.IsZero() {
		s.unlistedDue = now.Add(t.settings.Grace)
		s.at = s.unlistedDue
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
	s.last = now
	s.generation = r.Generation
	s.start = r.Start
	s.at = now.Add(sweepInterval)
	if s.unlistedDue.After(now) {
		t.sweepBy(s.unlistedDue)
	}
	if result.Uncommitted {
		// They may be deleted once their generation is taken, because nothing can commit them then.
		t.discard(bucket.Garbage{Incomplete: true})
		if err := t.commit(r, r); err != nil {
			return false, err
		}
	}
	return true, t.noteDamage(t.remote(), result.Unreadable)
}

// sweepObjects runs a sweep. If the list of segments is lost, it counts all of them as unreadable.
func (t *task) sweepObjects(r metadata.RemoteLog, now time.Time) (result bucket.SweepResult, err error) {
	if err := t.record(r); err != nil {
		return result, err
	}
	waiting := make(map[string]bool, len(t.garbage))
	for _, o := range t.garbage {
		waiting[o.key] = true
	}
	if later := now.Add(t.settings.TaskInterval); !t.s.cfg.MayDelete() && t.sweeping.unlistedDue.Before(later) {
		t.sweeping.unlistedDue = later
	}
	spare := func(key string) bool { return waiting[key] || now.Before(t.sweeping.unlistedDue) }
	m, err := t.manifest(r)
	if err == nil {
		result, err = t.s.cfg.Bucket.Sweep(t.ctx, m, r.Generation, spare)
		t.s.counters.deletedObjects.Add(int64(result.Deleted))
	}
	if lost := cmp.Or(err, result.ListLost); bucket.IsLost(lost) {
		result.Unreadable = bucket.Unreadable{Segments: int(r.Segments), Base: r.Start, End: r.End, Cause: lost}
		return result, nil
	}
	return result, err
}

// noteDamage acts on the segments that a sweep found unreadable. If the local log has everything, the
// uploads start over. If it has some of their records, replicas keep their segments, which may be the
// last copy.
func (t *task) noteDamage(r metadata.RemoteLog, u bucket.Unreadable) error {
	local := t.p.Log().LocalStartOffset()
	damaged := u.Cause != nil && u.End > r.Start
	t.sweeping.damage = nil
	if damaged && local <= r.Start && bucket.IsLost(u.Cause) && t.p.Log().Config().Tiered {
		t.logger.Error("objects are missing from the bucket; uploading the partition again. Check the bucket's lifecycle rules", "cause", u.Cause)
		return t.attach(r)
	}
	if damaged {
		t.sweeping.damage = t.lossError(u.Base, u.End, u.Cause)
		t.logger.Error("records in the bucket cannot be read", "segments", u.Segments, "cause", t.sweeping.damage)
		t.suspectLoss()
	}
	next := r
	next.Held = false
	next.GiveUp = false
	next.LostBase = 0
	next.LostEnd = 0
	if damaged {
		next.LostBase = u.Base
		next.LostEnd = u.End
	}
	if next == r {
		return nil
	}
	return t.commit(r, next)
}

// lossError describes offsets whose objects cannot be read, and the ways out.
func (t *task) lossError(from, to ids.Offset, cause error) error {
	return fmt.Errorf("offsets between %d and %d cannot be read from the bucket: %w; restore the objects and check the bucket's lifecycle rules, "+
		"or give up the records with %s", from, to-1, cause, t.trimCommand(min(to, t.p.Log().LocalStartOffset())))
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
