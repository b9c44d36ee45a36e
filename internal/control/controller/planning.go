package controller

import "github.com/moldau/moldau/internal/kafka/balance"

// planner is balance.Plan, or something that calls it.
type planner func(balance.Input) ([]balance.Move, error)

// planBesideHeartbeats plans on the loop's goroutine. A plan for a large cluster takes about as long
// as a broker's session, so another goroutine answers heartbeats meanwhile. That one owns the
// loop's state until the plan is made: the planner reads nothing but its input.
func (c *Controller) planBesideHeartbeats(in balance.Input) ([]balance.Move, error) {
	planned, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case o := <-c.heartbeats:
				c.keepSession(o)
			case <-planned:
				return
			}
		}
	}()
	defer func() {
		close(planned)
		<-stopped
	}()
	return c.planner(in)
}

// keepSession handles a heartbeat without changing the metadata that the plan is made from. Every
// heartbeat renews its session. One that would change something, or whose response depends on an
// uncommitted change, times out, and the broker's next heartbeat asks for the same.
func (c *Controller) keepSession(o *operation) {
	if !o.taken.CompareAndSwap(false, true) {
		return
	}
	recs, err := c.survive(o)
	close(o.decided)
	if err == nil && (len(recs) > 0 || c.changed[*o.heartbeatOf] > c.applied) {
		err = refuseTimedOut()
	}
	o.done <- err
}
