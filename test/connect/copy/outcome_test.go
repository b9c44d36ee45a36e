//go:build manual && unix

package copy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/wait"
)

// lastingFailure is how long a task must go on failing to count as stopped: the worker restarts it,
// which gets it past the consequences of a kill.
const lastingFailure = 8 * time.Second

// awaitOutcome waits until the connectors have nothing left to do and the copy is equal, or until one
// of them has stopped.
func (r *trial) awaitOutcome() (outcome, cause string) {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(brokerAddress()), kgo.MetadataMinAge(10*time.Millisecond))
	check(r.t, err)
	defer admin.Close()
	stored := r.product.markEnd()
	var failingSince time.Time
	wait.For(r.t, "an equal copy", func() error {
		failure, states := r.failure()
		if failure != "" && failingSince.IsZero() {
			failingSince = time.Now()
		}
		if failure != "" && time.Since(failingSince) > lastingFailure {
			outcome, cause = stopped, failure
			return nil
		}
		err := r.checkIdle(admin, stored)
		if err == nil {
			err = r.compareAll()
		}
		if err != nil {
			return fmt.Errorf("%w\n%s", err, states)
		}
		outcome = equal
		return nil
	})
	if outcome == equal {
		r.crossCheck()
	} else if strings.Contains(cause, "panic") {
		r.t.Errorf("a task has crashed: %s", cause)
	}
	return outcome, cause
}

// failure returns why a task has failed, or "", and the state of every task.
func (r *trial) failure() (cause, states string) {
	for _, name := range append(list(r.name), r.sinks...) {
		var status struct {
			Tasks []struct{ State, Trace string }
		}
		check(r.t, r.worker.request(r.t.Context(), "GET", "/connectors/"+name+"/status", nil, &status))
		states += fmt.Sprintf("%s: %v\n", name, status.Tasks)
		for _, task := range status.Tasks {
			if task.State == "FAILED" && task.Trace != "" && cause == "" {
				cause = name + ": " + task.Trace
			}
		}
	}
	return cause, states
}

// checkIdle returns what the connectors have yet to do with the changes up to a place in the log.
func (r *trial) checkIdle(admin *kadm.Client, stored func() error) error {
	if err := stored(); err != nil {
		return err
	}
	var snapshots []struct{ Table, State string }
	if err := r.worker.request(r.t.Context(), "GET", "/connectors/"+r.name+"/snapshots", nil, &snapshots); err != nil {
		return err
	}
	for _, s := range snapshots {
		if s.State == "waiting" || s.State == "running" {
			return fmt.Errorf("the snapshot of %s is %s", s.Table, s.State)
		}
	}
	for _, sink := range r.sinks {
		lags, err := admin.Lag(r.t.Context(), "connect-"+sink)
		if lag := lags["connect-"+sink].Lag.Total(); lag > 0 || err != nil {
			return errors.Join(err, fmt.Errorf("%s has %d records left", sink, lag))
		}
	}
	return nil
}

func (r *trial) compareAll() (errs error) {
	for _, t := range r.product.copiedTables() {
		want, got := r.product.rows(t)
		if !slices.Equal(got, want) {
			errs = errors.Join(errs, fmt.Errorf("%s (%s) has %d rows for %d\n  only in the source: %.700s\n  only in the copy:   %.700s",
				t, columnNames(t.writable()), len(got), len(want), firstNotIn(want, got), firstNotIn(got, want)))
		}
	}
	return errs
}

func firstNotIn(rows, others []string) string {
	if i := slices.IndexFunc(rows, func(row string) bool { return !slices.Contains(others, row) }); i >= 0 {
		return rows[i]
	}
	return ""
}

// crossCheck has moldau connect verify look at a copy that is known to be equal.
func (r *trial) crossCheck() {
	args := list(r.name, r.name+"-public")
	for _, t := range r.product.copiedTables() {
		if t.schema == "public" {
			args = append(args, "public."+t.name)
		}
	}
	_, reports := r.worker.verify(args...)
	for _, report := range reports {
		unexpected := slices.DeleteFunc(report.NotCompared, func(reason string) bool {
			return strings.HasSuffix(reason, "the copy has no such column") || strings.Contains(reason, "does not read its topic") ||
				!r.restored && strings.Contains(reason, "its type geometry cannot be compared") // the sink makes it JSON
		})
		if report.Result == "different" || len(report.Rows) > 0 || len(unexpected) > 0 {
			r.t.Errorf("verify disagrees about %s: %s %.1000s %q", report.Table, report.Result, fmt.Sprint(report.Rows), unexpected)
		}
	}
}
