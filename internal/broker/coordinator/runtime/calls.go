package runtime

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// call is a request in progress. It waits first for the shard's reply, and then for the records
// before that reply to be committed.
type call struct {
	table   *callTable
	ticket  Ticket
	respond func(response any, err error)

	// Guarded by table.mu while the call is open, and then owned by the goroutine that delivers it.
	replied   bool
	repliedAt time.Time
	response  any
	err       error
}

// Done implements deferred.Waiter. It is called when the reply is committed, or never will be.
func (c *call) Done(err error) {
	if err != nil {
		err = fmt.Errorf("%w (%v)", kerr.NotCoordinator, err)
	}
	c.table.complete(c, err)
}

// callTable holds the open calls of one activeShard. Each call is completed exactly once: by
// complete, failAll or failReplied, whichever comes first.
//
// Callbacks must not run under the shard's lock, since they may call the runtime. But an append can
// advance the high watermark, and so complete earlier calls, on the goroutine that holds that lock.
// The table therefore defers all callbacks while any goroutine is between enter and leave. leave is
// called after the lock is released, and runs the deferred callbacks.
type callTable struct {
	mu struct {
		sync.Mutex
		open    map[Ticket]*call
		last    Ticket // the last ticket issued; the first is 1
		entered int    // goroutines between enter and leave
		ready   []*call
	}
}

// enter defers callbacks until leave.
func (ct *callTable) enter() {
	ct.mu.Lock()
	ct.mu.entered++
	ct.mu.Unlock()
}

// leave runs all deferred callbacks, even if other goroutines have entered. On a busy shard there
// may never be a moment when none has.
func (ct *callTable) leave() {
	ct.mu.Lock()
	ct.mu.entered--
	var few [16]*call
	ready := append(few[:0], ct.mu.ready...)
	clear(ct.mu.ready)
	ct.mu.ready = ct.mu.ready[:0]
	ct.mu.Unlock()
	for _, c := range ready {
		c.deliver()
	}
}

// add opens a call and returns its ticket.
func (ct *callTable) add(respond func(response any, err error)) Ticket {
	ct.mu.Lock()
	defer ct.mu.Unlock()
	if ct.mu.open == nil {
		ct.mu.open = map[Ticket]*call{}
	}
	ct.mu.last++
	ct.mu.open[ct.mu.last] = &call{table: ct, ticket: ct.mu.last, respond: respond}
	return ct.mu.last
}

// reply stores the shard's reply in its call. It returns nil if the ticket is not waiting for a
// reply.
func (ct *callTable) reply(r Reply) *call {
	ct.mu.Lock()
	defer ct.mu.Unlock()
	c := ct.mu.open[r.To]
	if c == nil || c.replied {
		return nil
	}
	c.replied = true
	c.repliedAt = time.Now()
	c.response = r.Response
	return c
}

// complete finishes a call, with err in place of the response if err is not nil. It does nothing if
// the call is already finished.
func (ct *callTable) complete(c *call, err error) {
	ct.mu.Lock()
	if ct.mu.open[c.ticket] != c {
		ct.mu.Unlock()
		return
	}
	delete(ct.mu.open, c.ticket)
	c.setError(err)
	if ct.mu.entered > 0 {
		ct.mu.ready = append(ct.mu.ready, c)
		ct.mu.Unlock()
		return
	}
	ct.mu.Unlock()
	c.deliver()
}

// failAll fails all open calls, in ticket order. The caller must be between enter and leave.
func (ct *callTable) failAll(err error) {
	ct.mu.Lock()
	defer ct.mu.Unlock()
	for _, t := range slices.Sorted(maps.Keys(ct.mu.open)) {
		c := ct.mu.open[t]
		c.setError(err)
		ct.mu.ready = append(ct.mu.ready, c)
	}
	ct.mu.open = nil
}

// deliver runs the callback. It clears the references first, because the call may stay in the
// partition's commit queue for much longer and must not keep the request alive.
func (c *call) deliver() {
	respond := c.respond
	response := c.response
	c.respond = nil
	c.response = nil
	respond(response, c.err)
}

func (c *call) setError(err error) {
	if err != nil {
		c.response = nil
		c.err = err
	}
}
