package apply

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/prose"
)

// settlePause is the first pause between two readings of a cluster that lags. It doubles.
const settlePause = 50 * time.Millisecond

// Check asks the servers whether they would accept each step. It changes nothing. Servers validate a
// change only for those who may make it, so a preview for a reader has a warning instead.
func (p *Plan) Check(ctx context.Context) error {
	var found problems
	denied := 0
	for _, step := range p.steps {
		if step.Check == nil || found.full() {
			continue
		}
		switch err := step.Check(ctx); {
		case ctx.Err() != nil:
			return ctx.Err()
		case p.cluster.Preview && isDenied(err):
			denied += len(step.Changes)
		default:
			found.add(step.explain(err))
		}
	}
	if denied > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s could not be validated, for lack of the right to make changes", prose.Count(denied, "change")))
	}
	return p.cluster.Secrets.redact(found.err())
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) ||
		HasStatus(err, http.StatusForbidden)
}

// Execute makes the changes, and tells progress how many are done. It stops at the first step that
// fails, because later ones may be safe only after it.
func (p *Plan) Execute(ctx context.Context, progress func(done int)) error {
	done := 0
	for _, step := range p.steps {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := step.Do(ctx); err != nil {
			var found problems
			found.add(step.explain(err))
			return p.cluster.Secrets.redact(found.err())
		}
		for i := range step.Changes {
			step.Changes[i].Done = true
		}
		done += len(step.Changes)
		progress(done)
	}
	return nil
}

// explain names the resource in an error of a step with one change, unless the error has its place.
func (s Step) explain(err error) error {
	if err == nil || len(s.Changes) != 1 {
		return err
	}
	c := s.Changes[0]
	if strings.HasPrefix(err.Error(), c.Where.File+":") {
		return err
	}
	return c.Where.Errorf("%s %s: %w", c.Section, c.Name, err)
}

// Settle waits until the cluster shows what Execute did: brokers learn of a change after it is
// acknowledged. It fails if the differences do not get fewer for the cluster's Timeout, so a change
// that a server accepted and ignored does not pass for done.
func (p *Plan) Settle(ctx context.Context) error {
	if slices.ContainsFunc(p.steps, func(s Step) bool { return s.Stage == SetOwnPassword }) {
		return nil // the client can no longer log in
	}
	cluster := *p.cluster
	cluster.KeepSecrets = true
	fewest := len(p.Changes())
	var waited time.Duration
	for pause := settlePause; ; pause = min(2*pause, time.Second) {
		next, err := NewPlan(ctx, &cluster, p.files)
		if err == nil {
			left := next.Differences()
			if len(left) == 0 {
				return nil
			}
			if len(left) < fewest {
				fewest, waited = len(left), 0
			}
			err = stillDiffers(left)
		}
		if waited += pause; waited > cluster.Timeout {
			return fmt.Errorf("the changes were accepted, but could not be confirmed: %w", err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func stillDiffers(changes []Change) error {
	var names []string
	for _, c := range changes {
		names = append(names, c.Section+" "+c.Name)
	}
	return fmt.Errorf("the cluster still differs in %s; see moldau diff, and check whether something else changes it", prose.FirstNames(names))
}
