//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

const (
	portsPerLane = 200         // the widest part takes 160
	cleanupTime  = time.Minute // for a stopped part to end its servers and remove its files
)

type runner struct {
	command   []string // runs the target that is appended to it
	dir       string
	lanes     int
	firstPort int
	timeout   time.Duration // of one part
	keep      bool          // a pass counts on any basis

	basis        basis                 // at the start
	currentBasis func() (basis, error) // the tree can change during a run of hours
}

// pending returns the parts that have not passed. Those that were tried come last, so that
// a series of limited runs reaches every part.
func (r *runner) pending(parts []part) ([]part, error) {
	var fresh, tried []part
	for _, p := range parts {
		res, err := r.load(p)
		if err != nil {
			return nil, err
		}
		switch res.Outcome {
		case passed:
		case notRun, outdated:
			fresh = append(fresh, p)
		default:
			tried = append(tried, p)
		}
	}
	return append(fresh, tried...), nil
}

// fits reports whether p may start beside the parts in the lanes, of which free ones are nil.
func fits(p part, lanes []*part) bool {
	return !slices.ContainsFunc(lanes, func(other *part) bool {
		if other == nil {
			return false
		}
		return p.kind == alone || other.kind == alone || p.kind == fixedPorts && other.kind == fixedPorts
	})
}

// run runs the pending parts until ctx ends. A part that fails is a result, not an error.
func (r *runner) run(ctx context.Context, parts []part) error {
	queue, err := r.pending(parts)
	if err != nil {
		return err
	}
	type ending struct {
		lane int
		err  error
	}
	ended := make(chan ending)
	lanes := make([]*part, r.lanes)
	for running := 0; ; {
		lane := slices.Index(lanes, nil)
		next := slices.IndexFunc(queue, func(p part) bool { return fits(p, lanes) })
		if lane >= 0 && next >= 0 && ctx.Err() == nil {
			p := queue[next]
			queue = slices.Delete(queue, next, next+1)
			lanes[lane] = &p
			running++
			go func() { ended <- ending{lane: lane, err: r.runPart(ctx, p, lane)} }()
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

func (r *runner) runPart(ctx context.Context, p part, lane int) error {
	now, err := r.currentBasis()
	if err != nil {
		return err
	}
	res := result{basis: now, Outcome: stopped}
	if err := r.save(p, res); err != nil { // stays if the runner is killed
		return err
	}
	log, err := os.Create(r.file(p, ".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	limited, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	cmd := exec.CommandContext(limited, r.command[0], slices.Concat(r.command[1:], []string{p.target})...)
	cmd.Stdout = log
	cmd.Stderr = log
	if p.kind == inLane {
		cmd.Env = append(os.Environ(), fmt.Sprint("PORT=", r.firstPort+lane*portsPerLane))
	}
	fmt.Println("started", p.target)
	start := time.Now()
	switch err := runGroup(cmd); {
	case err == nil:
		res.Outcome = passed
	case ctx.Err() != nil:
	case limited.Err() != nil:
		res.Outcome = timedOut
	default:
		res.Outcome = failed
		fmt.Fprintln(log, err)
	}
	res.Seconds = time.Since(start).Seconds()
	if state := cmd.ProcessState; state != nil {
		res.CPU = (state.UserTime() + state.SystemTime()).Seconds()
	}
	fmt.Printf("%s %s after %.0f s\n", res.Outcome, p.target, res.Seconds)
	return r.save(p, res)
}

// runGroup runs cmd in a process group of its own, and leaves nothing of it to hold the lane's ports.
func runGroup(cmd *exec.Cmd) error {
	signal := func(s syscall.Signal) error { return syscall.Kill(-cmd.Process.Pid, s) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return signal(syscall.SIGTERM) }
	cmd.WaitDelay = cleanupTime
	if err := cmd.Start(); err != nil {
		return err
	}
	err := cmd.Wait()
	for deadline := time.Now().Add(cleanupTime); signal(0) == nil; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			_ = signal(syscall.SIGKILL) // fails only if the group has just ended
			break
		}
	}
	return err
}
