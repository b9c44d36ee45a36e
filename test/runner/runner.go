//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"time"
)

const portsPerLane = 200 // the widest suite takes 160

// prelude precedes the command of every suite. The arguments are its needs.
const prelude = `set -eo pipefail; source tools/goflags.sh; source test/harness/needs.sh; needs $1; `

type runner struct {
	prelude   string
	env       []string // added for every suite
	out       io.Writer
	dir       string
	lanes     int
	firstPort int
	timeout   time.Duration // of one suite
	budget    time.Duration // after it, only suites of the stage ci start; 0 is no limit
	resume    bool          // suites that have passed are not run, and the output of the others is only in their logs
	keep      bool          // a pass counts on any basis

	basis        basis                 // at the start
	currentBasis func() (basis, error) // the tree can change during a run of hours
}

// pending returns the suites that have not passed. Those that were tried come last, so that
// a series of limited runs reaches every suite.
func (r *runner) pending(suites []suite) ([]suite, error) {
	var fresh, tried []suite
	for _, s := range suites {
		res, err := r.load(s)
		if err != nil {
			return nil, err
		}
		switch res.Outcome {
		case passed:
		case notRun, outdated:
			fresh = append(fresh, s)
		default:
			tried = append(tried, s)
		}
	}
	return append(fresh, tried...), nil
}

// queue returns the suites to run, in their order.
func (r *runner) queue(suites []suite) ([]suite, error) {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return nil, err
	}
	if !r.resume {
		for _, s := range suites {
			if err := r.save(s, result{Outcome: notRun}); err != nil {
				return nil, err
			}
		}
	}
	return r.pending(suites)
}

// fits reports whether s may start beside the suites in the lanes, of which free ones are nil.
func fits(s suite, lanes []*suite) bool {
	return !slices.ContainsFunc(lanes, func(other *suite) bool {
		if other == nil {
			return false
		}
		return s.kind == alone || other.kind == alone || s.kind == fixedPorts && other.kind == fixedPorts
	})
}

// run runs the suites until ctx ends. A suite that fails is a result, not an error.
func (r *runner) run(ctx context.Context, suites []suite) error {
	queue, err := r.queue(suites)
	if err != nil {
		return err
	}
	type ending struct {
		lane int
		err  error
	}
	ended := make(chan ending)
	lanes := make([]*suite, r.lanes)
	start := time.Now()
	for running := 0; ; {
		lane := slices.Index(lanes, nil)
		next := slices.IndexFunc(queue, func(s suite) bool { return fits(s, lanes) })
		if lane >= 0 && next >= 0 && ctx.Err() == nil {
			s := queue[next]
			queue = slices.Delete(queue, next, next+1)
			if r.budget > 0 && s.stage != stageCI && time.Since(start) > r.budget {
				err = errors.Join(err, r.save(s, result{Outcome: leftOut}))
				continue
			}
			lanes[lane] = &s
			running++
			go func() { ended <- ending{lane: lane, err: r.runSuite(ctx, s, lane)} }()
			continue
		}
		if running == 0 {
			return err
		}
		end := <-ended
		lanes[end.lane] = nil
		running--
		err = errors.Join(err, end.err)
	}
}

func (r *runner) runSuite(ctx context.Context, s suite, lane int) error {
	now, err := r.currentBasis()
	if err != nil {
		return err
	}
	res := result{basis: now, Outcome: stopped}
	if err := r.save(s, res); err != nil { // stays if the runner is killed
		return err
	}
	limited, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	seed := seedOf(s)
	cmd := r.command(limited, s, lane, seed)
	fmt.Fprintf(r.out, "=== %s: %s\n", s.name, s.command)
	start := time.Now()
	switch err := r.runLogged(cmd, r.file(s, ".log")); {
	case err == nil:
		res.Outcome = passed
	case ctx.Err() != nil:
	case limited.Err() != nil:
		res.Outcome = timedOut
	default:
		res.Outcome = failed
		fmt.Fprintf(r.out, "=== %s: %v\n", s.name, err)
	}
	res.Seconds = time.Since(start).Seconds()
	if state := cmd.ProcessState; state != nil {
		res.CPU = (state.UserTime() + state.SystemTime()).Seconds()
	}
	if res.Outcome == failed || res.Outcome == timedOut {
		log, _ := os.ReadFile(r.file(s, ".log")) // without it, the whole suite is repeated
		res.Repeat = repeatCommands(s, string(log), now.Variables, seed)
	}
	fmt.Fprintf(r.out, "=== %s: %s after %.0f s\n", s.name, res.Outcome, res.Seconds)
	return r.save(s, res)
}

func (r *runner) command(ctx context.Context, s suite, lane int, seed string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-c", r.prelude+s.command, s.name, s.needs)
	cmd.Env = append(os.Environ(), r.env...)
	if seed != "" {
		cmd.Env = append(cmd.Env, "SEED="+seed)
	}
	if r.lanes > 1 && s.kind == inLane {
		cmd.Env = append(cmd.Env, fmt.Sprint("PORT=", r.firstPort+lane*portsPerLane))
	}
	return cmd
}

func (r *runner) runLogged(cmd *exec.Cmd, logName string) error {
	log, err := os.Create(logName)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	if !r.resume {
		stop, err := follow(logName, r.out)
		if err != nil {
			return err
		}
		defer stop()
	}
	if err := runGroup(cmd); err != nil {
		return err
	}
	return checkTestsRan(logName)
}

var (
	goPackage      = regexp.MustCompile(`(?m)^ok +\t`)
	emptyGoPackage = regexp.MustCompile(`(?m)^ok +\t.*\[no tests to run\]$`)
)

// checkTestsRan fails if a suite has called go test, and that found no test in any package.
func checkTestsRan(logName string) error {
	log, err := os.ReadFile(logName)
	empty := len(emptyGoPackage.FindAll(log, -1))
	if empty > 0 && empty == len(goPackage.FindAll(log, -1)) {
		return errors.New("no test has run; check the names that select them")
	}
	return err
}
