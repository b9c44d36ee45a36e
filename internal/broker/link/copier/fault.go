package copier

import (
	"errors"
	"fmt"
	"time"
)

// suspicionMin is how long a suspicion must last before it stops a topic. A broker of the source that
// has been cut off shows an old state for a moment.
const suspicionMin = 5 * time.Second

// remedy is what an operator can do about any fault.
const remedy = "delete the topic here, and the link copies it anew, or keep it as it is with moldau link failover --topics TOPIC"

// A fault is a problem after which a copy cannot go on.
type fault struct {
	cause   string
	certain bool
}

func (f *fault) Error() string { return f.cause }

func certain(format string, args ...any) error {
	return &fault{cause: fmt.Sprintf(format, args...), certain: true}
}

func suspect(format string, args ...any) error { return &fault{cause: fmt.Sprintf(format, args...)} }

// fail notes why a part cannot be copied now, and stops its topic if that is for good. The caller holds
// no lock.
func (c *Copier) fail(p *part, problem error) {
	f, isFault := errors.AsType[*fault](problem)
	lasted := p.noteProblem(problem, isFault)
	if !isFault || !f.certain && lasted < suspicionMin || !p.active.Load() {
		return
	}
	if err := c.pair.Stop(c.ctx, p.key.Topic, f.cause+"; "+remedy); err != nil && c.ctx.Err() == nil {
		c.pair.Logger.Warn("cannot record that a linked topic has stopped; retrying", "cause", f.cause, "err", err)
	}
}
