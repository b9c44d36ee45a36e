package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/client/admin"
)

const (
	// The pause between two looks grows with the wait.
	pollMin = 100 * time.Millisecond
	pollMax = 2 * time.Second
	// A wait is reported after reportAfter, as often again if its reason changes, and else every reportAgain.
	reportAfter = 3 * time.Second
	reportAgain = 30 * time.Second
)

var (
	errTimeout      = errors.New("gave up")
	errOtherCluster = errors.New("another cluster responds at the brokers' addresses")

	// lastingErrors are not worth another attempt. Any other is expected while nodes restart.
	lastingErrors = []error{
		errLockLost, errUnreadable, errOtherCluster,
		kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed,
		kerr.InvalidSessionTimeout, kerr.OffsetMetadataTooLarge,
	}
)

// sortError turns an error that may pass into a reason to wait.
func sortError(err error) (waiting string, lasting error) {
	if err == nil || slices.ContainsFunc(lastingErrors, func(e error) bool { return errors.Is(err, e) }) {
		return "", err
	}
	return err.Error(), nil
}

// poll calls look until that fails or has nothing to wait for. It gives up only on a look that began
// after the time was over, so that a pause of this process is not blamed on the cluster.
func (r *Roll) poll(ctx context.Context, timeout time.Duration, look func() (waiting string, err error)) error {
	began := time.Now()
	reportedAt, reported := began, ""
	for {
		waited := time.Since(began)
		waiting, err := look()
		switch {
		case ctx.Err() != nil:
			return cause(ctx)
		case err != nil || waiting == "":
			return err
		case waited >= timeout:
			return fmt.Errorf("%w after %v (--step-timeout): %s", errTimeout, timeout, waiting)
		}
		if quiet := time.Since(reportedAt); quiet >= reportAgain || quiet >= reportAfter && waiting != reported {
			r.report(StepWaiting, "%s", waiting)
			reportedAt, reported = time.Now(), waiting
		}
		if err := sleep(ctx, min(pollMin+waited/20, pollMax)); err != nil {
			return err
		}
	}
}

// await polls with a new survey for each look.
func (r *Roll) await(ctx context.Context, look func(*admin.Survey) (waiting string, err error)) error {
	return r.poll(ctx, r.StepTimeout, func() (string, error) {
		if err := r.survey(ctx); err != nil {
			return sortError(err)
		}
		return look(r.latest)
	})
}

func (r *Roll) retry(ctx context.Context, do func() error) error {
	return r.poll(ctx, r.StepTimeout, func() (string, error) { return sortError(do()) })
}

// survey updates r.latest.
func (r *Roll) survey(ctx context.Context) error {
	s, err := r.Cluster.Survey(ctx)
	if err != nil {
		return err
	}
	if s.ClusterID != r.ClusterID {
		return fmt.Errorf("%w: %s instead of %s; check the nodes' advertised.listeners and data directories", errOtherCluster, s.ClusterID, r.ClusterID)
	}
	r.latest = s
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return cause(ctx)
	}
}

// cause returns why ctx has ended: the failure of the command, or else the plain error.
func cause(ctx context.Context) error {
	if err := context.Cause(ctx); errors.Is(err, errCommand) {
		return err
	}
	return ctx.Err()
}
