package tier

import (
	"slices"
	"strings"
	"time"
)

// pinned reports whether restore points may need objects of the partition.
func (t *task) pinned() bool { return t.s.cfg.Pins != nil && t.s.cfg.Pins.Covers(t.key.Topic) }

// withoutPinned removes the keys of the objects that were just dropped, and that restore points may
// therefore need. It leaves those to a later sweep.
func (t *task) withoutPinned(keys []string) []string {
	if !t.pinned() {
		return keys
	}
	t.sweepBy(time.Now().Add(t.s.cfg.Pins.Interval()))
	return slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, t.key.CommitsPrefix()) })
}

// pinKeeps reports whether a sweep must leave an object that the manifest does not reach. It does if
// that cannot be found out.
func (t *task) pinKeeps(key string) bool {
	if !t.pinned() {
		return false
	}
	pin, err := t.s.cfg.Pins.Of(t.ctx, t.key)
	keeps := false
	if err == nil {
		keeps, err = t.s.cfg.Bucket.Keeps(t.ctx, pin, key)
	}
	if keeps || err != nil {
		t.sweeping.pinnedGarbage = true
		return true
	}
	return false
}
