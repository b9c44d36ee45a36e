package connecttest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
)

const (
	callTimeout     = time.Minute      // after which a worker reports a stall
	cancelTimeout   = 10 * time.Second // for a call whose context has ended
	progressTimeout = 30 * time.Second
	retryPause      = 50 * time.Millisecond
	outageTime      = 500 * time.Millisecond

	// faultsMax lets a connector finish that needs a long time between faults.
	faultsMax = 9
	tasksMax  = 3
)

// A scenario says what happens in a subtest.
type scenario struct {
	name        string
	steady      bool // nothing goes wrong, and the plugin's optional features are checked at the end
	restarts    bool // a task is restarted whenever it has stored something new
	crashes     bool
	rescales    bool // the number of tasks changes
	outage      bool
	atLeastOnce bool // a source's worker has no transactions
	dryRun      bool
	rejects     bool
}

// A run is what the subtests of sources and of sinks share.
type run struct {
	scenario
	ctx       context.Context
	plugin    connect.Plugin
	connector connect.Connector
	log       *slog.Logger
	random    *rand.Rand

	faults     int
	progressed time.Time
	lastErr    error // the last that was tolerated
}

// subtest runs a scenario, and reports its failure with the log.
func subtest(t *testing.T, s scenario, plugin connect.Plugin, test func(*run) error) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("CONNECTTEST_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("CONNECTTEST_SEED must be a whole number: %v", err)
	}
	var log lockedBuffer
	if err := test(newRun(t.Context(), s, plugin, seed, slog.NewTextHandler(&log, nil))); err != nil {
		t.Errorf("%v\nwith CONNECTTEST_SEED=%d, after:\n%s", err, seed, log.lastLines())
	}
}

func newRun(ctx context.Context, s scenario, plugin connect.Plugin, seed uint64, log slog.Handler) *run {
	return &run{scenario: s, ctx: ctx, plugin: plugin, log: slog.New(log), random: rand.New(rand.NewPCG(seed, 0))}
}

// configure validates a config as a worker does before it stores it.
func (r *run) configure(raw map[string]string, client []kgo.Opt) error {
	all := map[string]string{"name": "test", "connector.class": r.plugin.Class}
	maps.Copy(all, raw)
	cfg, err := r.plugin.Settings.Parse(all)
	r.connector = connect.Connector{Name: all["name"], Config: cfg, Logger: r.log.With("connector", all["name"]), OpenFile: os.OpenFile, ClientOptions: client}
	if view := r.task(0, 1).Connector; err == nil && r.plugin.Validate != nil {
		err = call(r.ctx, "Validate", func() error { return r.plugin.Validate(r.ctx, &view) })
	}
	if err != nil {
		return fmt.Errorf("the config is invalid: %w", err)
	}
	r.progressed = time.Now()
	return nil
}

func (r *run) task(id, count int) connect.Task {
	task := connect.Task{Connector: r.connector, ID: id, Count: count, Metrics: prometheus.NewRegistry()}
	task.Config = maps.Clone(task.Config)
	return task
}

// nextCount returns the number of tasks after a rebalance.
func (r *run) nextCount(count int) int {
	if !r.rescales {
		return 1
	}
	most := min(cmp.Or(r.plugin.MaxTasks, tasksMax), tasksMax)
	return (count+most-2)%most + 1 // counts down, from the most
}

// fault reports whether a fault is due, and numbers the faults so that their kinds can take turns.
func (r *run) fault() (n int, due bool) {
	if !r.crashes && !r.rescales || r.faults >= faultsMax || r.random.IntN(2) == 0 {
		return 0, false
	}
	r.faults++
	return r.faults, true
}

// stalled returns an error if the run has made no progress for too long.
func (r *run) stalled(what string) error {
	if time.Since(r.progressed) < progressTimeout {
		return nil
	}
	if r.lastErr != nil {
		return fmt.Errorf("%s for %v; the last error was: %v", what, progressTimeout, r.lastErr)
	}
	return fmt.Errorf("%s for %v", what, progressTimeout)
}

// tolerate reports whether a run goes on after a plugin's error, and pauses if so. With an outage a
// task may fail; otherwise it may only ask for a call to be repeated.
func (r *run) tolerate(err error) bool {
	if isViolation(err) || !r.outage && !connect.IsRetriable(err) || time.Since(r.progressed) >= progressTimeout {
		return false
	}
	r.log.Info("the connector returned an error", "err", err, "retriable", connect.IsRetriable(err))
	r.lastErr = err
	time.Sleep(retryPause)
	return true
}

// A violation is a failure that no outage excuses.
type violation struct{ error }

func isViolation(err error) bool {
	_, ok := errors.AsType[violation](err)
	return ok
}

// call calls a plugin, and gives up on it if it hangs. ctx is the context that the plugin has.
func call(ctx context.Context, name string, f func() error) error {
	result := make(chan error, 1)
	go func() { result <- plugins.Guard(f) }()
	timeout, late, ended := time.NewTimer(callTimeout), fmt.Sprintf("within %v", callTimeout), ctx.Done()
	defer timeout.Stop()
	for {
		select {
		case <-ended:
			timeout.Reset(cancelTimeout)
			late, ended = fmt.Sprintf("within %v of the end of its context", cancelTimeout), nil
		case <-timeout.C:
			return violation{fmt.Errorf("%s did not return %s", name, late)}
		case err := <-result:
			if _, panicked := errors.AsType[*plugins.PanicError](err); panicked {
				return violation{fmt.Errorf("%s: %w", name, err)}
			} else if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		}
	}
}

// onlyViolation is for a call whose error a worker only logs.
func onlyViolation(err error) error {
	if isViolation(err) {
		return err
	}
	return nil
}

type lockedBuffer struct {
	mu sync.Mutex
	b  []byte
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.b = append(l.b, p...)
	return len(p), nil
}

func (l *lockedBuffer) lastLines() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := bytes.SplitAfter(l.b, []byte("\n"))
	return bytes.Join(lines[max(len(lines)-200, 0):], nil)
}
