package broker

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/server"
)

// A disk that hangs reports no error, and holds whoever has called it, with his locks: first appends, then fetches and the metadata of this
// node. The broker cannot hand over what it leads then. But it can seem dead, which needs none of those locks: it sends no heartbeats and
// keeps no connections. So it is fenced, and comes back like one that stood still when the disk answers (ADR 0031).

// stallLook is how often a broker looks whether its disks answer.
const stallLook = time.Second

var errStalled = errors.New("the disk of a data directory is not responding")

// watchDisks has the disks looked at from the first step of Start to the last of Stop.
func (b *Broker) watchDisks(context.Context) error {
	var looking sync.WaitGroup
	stop := every(&looking, stallLook, b.lookAtDisks)
	b.onStop(func(context.Context) error {
		stop()
		looking.Wait()
		return nil
	})
	return nil
}

// lookAtDisks keeps node.stalled true to the disks, and acts when it changes.
func (b *Broker) lookAtDisks() {
	dir, looks := b.disks.Look()
	waited := time.Duration(looks) * stallLook
	stalled := waited >= b.cfg.DirStallTimeout
	if b.stalled.Swap(stalled) == stalled {
		return
	}
	var srv *server.Server // of clients
	if b.brokerRole != nil {
		srv = b.brokerRole.server.Load()
	}
	switch {
	case !stalled:
		if srv != nil {
			srv.RejectAll(nil)
		}
		b.deps.Logger.Info("the disks of all data directories are responding again")
	case srv == nil || b.cfg.Lone():
		b.deps.Logger.Error("the disk of a data directory is not responding, and requests that need it are blocked; check the device", "dir", dir, "seconds", waited.Seconds())
	default:
		srv.RejectAll(errStalled)
		b.deps.Logger.Error("the disk of a data directory is not responding; until it recovers, this broker serves no clients and its partitions fail over; "+
			"check the device, and if it is only slow, raise log.dir.stall.timeout.ms", "dir", dir, "seconds", waited.Seconds())
	}
}

// silent tells whether the broker keeps its heartbeats back. Nobody could take over from a lone one.
func (n *node) silent() bool { return n.stalled.Load() && !n.cfg.Lone() }

// unlessStalled returns what f returns, or errStalled without waiting for f any longer.
func (n *node) unlessStalled(f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	look := time.NewTicker(stallLook)
	defer look.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-look.C:
			if n.stalled.Load() {
				return errStalled
			}
		}
	}
}
