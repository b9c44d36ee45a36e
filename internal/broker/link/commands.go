package link

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// defaultTimeout stands for a Command.TimeoutMs of 0.
	defaultTimeout = time.Minute
	// pollPause is between two looks at what a command waits for.
	pollPause = 100 * time.Millisecond
	// cleanupTimeout bounds what a command still does after its client has left.
	cleanupTimeout = 10 * time.Second
)

// Do carries out a command whose rights have been checked, on the coordinator.
func (s *Service) Do(ctx context.Context, cmd linkapi.Command) linkapi.Outcome {
	send, done := s.connect()
	defer done()
	resp, err := s.ask(ctx, send, s.cfg.Image().CoordinatingBroker(), request{Command: &cmd})
	if err != nil || resp.Outcome == nil {
		message := fmt.Sprintf("the command may or may not have taken effect, and can be run again: %v", err)
		return linkapi.Outcome{ErrorCode: kerr.BrokerNotAvailable.Code, Message: message}
	}
	return *resp.Outcome
}

// A call is one command on the coordinator.
type call struct {
	*Service
	cmd      linkapi.Command
	send     SendFunc
	deadline time.Time // of what it waits for
	outcome  linkapi.Outcome
}

// An operation is how a command is carried out. Only one that changes a link runs for it at a time.
type operation struct {
	run     func(*call, context.Context) error
	changes bool
}

func operationOf(op linkapi.Op) (operation, bool) {
	o, ok := map[linkapi.Op]operation{
		linkapi.OpCreate:   {run: (*call).create, changes: true},
		linkapi.OpSet:      {run: (*call).set, changes: true},
		linkapi.OpCheck:    {run: (*call).check},
		linkapi.OpCompare:  {run: (*call).compareCredentials},
		linkapi.OpStatus:   {run: (*call).status},
		linkapi.OpVerify:   {run: (*call).verify},
		linkapi.OpPause:    {run: (*call).pause, changes: true},
		linkapi.OpResume:   {run: (*call).resume, changes: true},
		linkapi.OpRemove:   {run: (*call).remove, changes: true},
		linkapi.OpPromote:  {run: (*call).promote, changes: true},
		linkapi.OpFailover: {run: (*call).failover, changes: true},
		linkapi.OpReverse:  {run: (*call).reverse, changes: true},
	}[op]
	return o, ok
}

func (s *Service) run(ctx context.Context, cmd linkapi.Command) linkapi.Outcome {
	send, done := s.connect()
	defer done()
	c := &call{Service: s, cmd: cmd, send: send}
	c.deadline = time.Now().Add(c.timeout())
	if err := c.dispatch(ctx); err != nil {
		c.outcome.ErrorCode = codeOf(err)
		c.outcome.Message = causeOf(err)
	}
	return c.outcome
}

// timeout returns how long the command may wait.
func (c *call) timeout() time.Duration {
	if c.cmd.TimeoutMs <= 0 {
		return defaultTimeout
	}
	return time.Duration(min(c.cmd.TimeoutMs, 1<<40)) * time.Millisecond
}

func (c *call) dispatch(ctx context.Context) error {
	op, ok := operationOf(c.cmd.Op)
	if !ok {
		return invalid("this broker's release has no link operation %q", c.cmd.Op)
	}
	if op.changes {
		if running, busy := c.busy.LoadOrStore(c.cmd.Name, c.cmd.Op); busy {
			return refused("another command (%s) is changing link %q; wait for it, or interrupt it", running, c.cmd.Name)
		}
		defer c.busy.Delete(c.cmd.Name)
	}
	caughtUp, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	if err := c.cfg.CatchUp(caughtUp); err != nil && op.changes {
		return fmt.Errorf("the controller does not respond; run moldau cluster health: %w", kerr.RequestTimedOut)
	}
	if op.changes && !c.cfg.Image().HasLinks() {
		return fmt.Errorf("links need %s %d; upgrade every node and run moldau cluster upgrade: %w",
			metadata.VersionFeature, metadata.LinksVersion, kerr.UnsupportedVersion)
	}
	return op.run(c, ctx)
}

func (c *call) note(format string, args ...any) {
	c.outcome.Notes = append(c.outcome.Notes, fmt.Sprintf(format, args...))
}

// poll calls try until that returns nil, and otherwise returns its last error at the deadline.
func (c *call) poll(ctx context.Context, try func() error) error {
	for pause := pollPause / 16; ; pause = min(2*pause, pollPause*4) {
		err := try()
		if err == nil || time.Now().After(c.deadline) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
}

// lasting returns a context for what must be done even if the client has left.
func (c *call) lasting() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.ctx, cleanupTimeout)
}
