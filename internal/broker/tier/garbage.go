package tier

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// garbageMax bounds the keys that a task remembers. A sweep finds the others.
	garbageMax = 10_000
	// deletesMax is the number of objects that a step deletes.
	deletesMax = 1000
)

// garbageQueue holds the objects that wait for the end of their grace period, oldest first. It is lost
// with the leadership, and the next leader's first sweep finds them.
type garbageQueue []garbageObject

type garbageObject struct {
	key string
	due time.Time
}

// discard schedules the deletion of objects that no committed manifest reaches or will reach.
func (t *task) discard(garbage bucket.Garbage) {
	due := time.Now().Add(t.settings.Grace)
	kept := garbage.Keys[:min(len(garbage.Keys), garbageMax-len(t.garbage))]
	for _, key := range kept {
		t.garbage = append(t.garbage, garbageObject{key: key, due: due})
	}
	if garbage.Incomplete || len(kept) < len(garbage.Keys) {
		t.sweeping.unlistedDue = due
		t.sweepBy(due)
	}
	t.wakeAt(due)
}

// deleteGarbage is the job that writes the commit object, and deletes the objects that are due.
func (t *task) deleteGarbage() (more bool, err error) {
	if err := t.record(t.remote()); err != nil {
		return false, err
	}
	now := time.Now()
	var keys []string
	for _, o := range t.garbage[:min(len(t.garbage), deletesMax)] {
		if o.due.After(now) {
			t.wakeAt(o.due)
			break
		}
		keys = append(keys, o.key)
	}
	if len(keys) == 0 || !t.s.cfg.MayDelete() {
		return false, nil
	}
	due := len(keys)
	keys = t.withoutPinned(keys)
	if len(keys) > 0 {
		if err := t.s.cfg.Bucket.Delete(t.ctx, keys); err != nil {
			return false, err
		}
	}
	t.s.counters.deletedObjects.Add(int64(len(keys)))
	t.garbage = slices.Clone(t.garbage[due:])
	return due == deletesMax, nil
}
