package controller

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// planner is balance.Plan, or something that calls it.
type planner func(balance.Input) ([]balance.Move, error)

// runBeside is Core.beside. A plan for a large cluster takes seconds, so another goroutine runs the
// loop meanwhile, and owns its state. It handles heartbeats, failovers and the brokers' reports.
// Other requests wait, and so do the balancer's own steps: nothing creates or deletes a partition or
// changes its target. The result is therefore that of a plan made just before whatever has happened.
func (c *Controller) runBeside(work func()) (stands bool) {
	if !c.propose() {
		return false
	}
	resets := c.core.resets
	c.whileLooping(work)
	return c.core.resets == resets && !c.draining
}

func (c *Controller) whileLooping(work func()) {
	c.planning = true
	done, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		c.run(done)
	}()
	defer func() { // also for survive
		close(done)
		<-stopped
		c.planning = false
	}()
	work()
}

// runInline is Core.beside where there is no loop.
func runInline(work func()) (stands bool) {
	work()
	return true
}

// frozen returns a Core with the pending image and the sizes of now, for another goroutine to read.
func (c *Core) frozen() *Core {
	view := &Core{schema: c.schema, planner: c.planner, pending: c.pending, sessions: map[ids.NodeID]*session{}}
	for id, s := range c.sessions {
		view.sessions[id] = new(*s) // a session's maps are replaced, never changed
	}
	return view
}

// plannedMove is where a plan wants a partition.
type plannedMove struct {
	partition PartitionID
	target    []ids.NodeID
	pinned    bool
}

// plan returns the records that queue the moves towards g. It plans from where the existing moves
// lead, so a later plan builds on an earlier one. The pending image may be a later one afterwards.
func (c *Core) plan(g goal) (recs []metadata.Record, refusal *Refusal) {
	var moves []plannedMove
	view := c.frozen()
	if !c.beside(func() { moves, refusal = view.findMoves(g) }) {
		return nil, refuseNotController()
	}
	for _, m := range moves {
		if at, ok := c.locateByID(m.partition); ok {
			recs = c.queueMove(at, m.target, m.pinned).appendTo(recs, at.t, at.index)
		}
	}
	return recs, refusal
}
