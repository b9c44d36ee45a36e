package broker

import (
	"errors"
	"time"
)

// A disk that hangs reports no error, and holds whoever has called it, with his locks: first appends, then fetches and the metadata of this
// node. The broker cannot hand over what it leads then. But it can seem dead, which needs none of those locks: it sends no heartbeats and
// keeps no connections. So it is fenced, and comes back like one that stood still when the disk answers (ADR 0031).

// stallLook is how often a broker looks whether its disks answer.
const stallLook = time.Second

var errStalled = errors.New("a disk of this broker does not answer")

// lookAtDisks keeps Broker.stalled true to the disks, and acts when it changes.
func (b *Broker) lookAtDisks() {
	dir, looks := b.disks.Look()
	waited := time.Duration(looks) * stallLook
	stalled := waited >= b.cfg.DirStallTimeout
	if b.stalled.Swap(stalled) == stalled {
		return
	}
	switch {
	case !stalled:
		b.server.TurnAway(nil)
		b.deps.Logger.Info("the disks of all data directories answer again")
	case b.cfg.Lone():
		b.deps.Logger.Error("the disk of a data directory does not answer, and requests wait for it: look at the device", "dir", dir, "seconds", waited.Seconds())
	default:
		b.server.TurnAway(errStalled)
		b.deps.Logger.Error("the disk of a data directory does not answer; until it does this broker serves nobody, and others lead its partitions: "+
			"look at the device, and where it is only slow raise log.dir.stall.timeout.ms", "dir", dir, "seconds", waited.Seconds())
	}
}

// silent tells whether the broker keeps its heartbeats back. Nobody could take over from a lone one.
func (b *Broker) silent() bool { return b.stalled.Load() && !b.cfg.Lone() }
