package server

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/quota"
)

// Meter accounts for the time that a client's requests take. It must not block.
type Meter interface {
	// Worked counts time that a handler has spent on a request.
	Worked(time.Duration)
	// Delay returns how long the client has to wait because of that time. It is called at most once
	// for a request, from any goroutine.
	Delay() time.Duration
}

// metering is the state of a metered exchange. The clock runs only on the connection's goroutine.
type metering struct {
	meter   Meter
	running bool
	since   time.Duration // Server.uptime
}

// Meter returns the meter last passed to StartMeter on this connection, so that the handler can
// reuse it. It is called on the connection's goroutine.
func (c *Conn) Meter() Meter { return c.meter }

// StartMeter reports to m the time from now until the response. Waiting does not count: the clock
// stops at Defer, and at Flush and the methods that call it.
func (x *Exchange) StartMeter(m Meter) {
	x.Conn.meter = m
	x.metering.meter = m
	x.Resume()
}

// Meter returns the meter of this request, or nil.
func (x *Exchange) Meter() Meter { return x.metering.meter }

// DropMeter leaves the request uncharged for the time since its clock last started.
func (x *Exchange) DropMeter() { x.metering = metering{} }

// Resume restarts the clock of a metered request after a wait.
func (x *Exchange) Resume() {
	if m := &x.metering; m.meter != nil && !m.running && !x.deferred {
		m.running = true
		m.since = x.Conn.srv.uptime()
	}
}

// Pause stops the clock of a metered request before a wait.
func (x *Exchange) Pause() {
	if m := &x.metering; m.running {
		m.running = false
		m.meter.Worked(x.Conn.srv.uptime() - m.since)
	}
}

// Throttle mutes the connection: no further request starts until d has passed (KIP-219). Responses
// are still sent at once.
func (x *Exchange) Throttle(d time.Duration) {
	if d <= 0 {
		return
	}
	c := x.Conn
	until := int64(c.srv.uptime() + d)
	for {
		old := c.mutedUntil.Load()
		if old >= until || c.mutedUntil.CompareAndSwap(old, until) {
			return
		}
	}
}

// ThrottleMillis applies the meter's delay and returns the throttle time for the response: how long
// the connection stays muted. Reply calls it; a handler that encodes its response does so itself.
func (x *Exchange) ThrottleMillis() int32 {
	if m := x.metering.meter; m != nil {
		x.Pause()
		x.Throttle(m.Delay())
	}
	return quota.Millis(x.Conn.mutedFor())
}

// setThrottle puts the throttle time into a response that has the field.
func (x *Exchange) setThrottle(resp kmsg.Response) {
	millis := x.ThrottleMillis()
	if r, ok := resp.(kmsg.SetThrottleResponse); ok && millis > 0 {
		r.SetThrottle(millis)
	}
}

// mutedFor returns how long the connection stays muted; 0 or less if it is not.
func (c *Conn) mutedFor() time.Duration {
	until := c.mutedUntil.Load()
	if until == 0 {
		return 0
	}
	return time.Duration(until) - c.srv.uptime()
}

// peekUnmuted calls peekFrame once the connection is not muted. It checks again afterwards, because
// a deferred response can mute the connection while the reader waits for the peer.
func (c *Conn) peekUnmuted() (int, Policy, error) {
	for {
		if d := c.mutedFor(); d > 0 {
			if err := c.waitMuted(d); err != nil {
				return 0, Policy{}, err
			}
			continue
		}
		if n, policy, err := c.peekFrame(); err != nil || c.mutedFor() <= 0 {
			return n, policy, err
		}
	}
}

// waitMuted sleeps for d without holding any of the memory budget. The bytes that were read ahead,
// one small chunk at most, move to the stash. The sweeper sees the connection as idle, so it is
// eventually closed if the peer disconnects during a very long delay.
func (c *Conn) waitMuted(d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	if in := &c.in; in.chunk != nil {
		in.stash = bytes.Clone(in.unread())
		c.dropChunk()
		in.r, in.w = 0, 0
	}
	c.flush()
	c.phase.Store(phaseIdle)
	defer c.phase.Store(phaseBusy)
	select {
	case <-timer.C:
		return nil
	case <-c.context().Done():
		return errStopped
	}
}
