//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"text/tabwriter"
)

type outcome string

const (
	passed   outcome = "passed"
	failed   outcome = "FAILED"
	timedOut outcome = "TIMED OUT"
	stopped  outcome = "stopped" // by -limit or a signal
	notRun   outcome = "not run"
	outdated outcome = "outdated" // passed on another basis
	leftOut  outcome = "left out" // the budget was used up
)

type result struct {
	basis
	Outcome outcome  `json:"outcome"`
	Seconds float64  `json:"seconds"`
	CPU     float64  `json:"cpu_seconds"`      // without processes that nobody waited for, such as Apache Kafka's
	Repeat  []string `json:"repeat,omitempty"` // a command for each failure
}

func (r *runner) file(s suite, extension string) string {
	return filepath.Join(r.dir, s.name+extension)
}

func (r *runner) save(s suite, res result) error {
	data, err := json.Marshal(res)
	if err != nil {
		return err
	}
	if err := os.WriteFile(r.file(s, ".tmp"), append(data, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(r.file(s, ".tmp"), r.file(s, ".json"))
}

func (r *runner) load(s suite) (result, error) {
	res := result{Outcome: notRun}
	data, err := os.ReadFile(r.file(s, ".json"))
	if errors.Is(err, fs.ErrNotExist) {
		return res, nil
	}
	if err != nil {
		return res, err
	}
	if err := json.Unmarshal(data, &res); err != nil {
		return res, fmt.Errorf("%s is damaged; remove it: %w", r.file(s, ".json"), err)
	}
	if r.resume && res.Outcome == passed && res.basis != r.basis && !r.keep {
		res.Outcome = outdated
	}
	return res, nil
}

// summarize prints the last result of each suite, the commands that repeat the failures, and a count.
// It returns errFailed or errIncomplete unless all have passed.
func (r *runner) summarize(suites []suite) error {
	var repeat []string
	count := map[outcome]int{}
	seconds := 0.0
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nSUITE\tRESULT\tSECONDS\tCPU\tCOMMIT\tVARIABLES")
	for _, s := range suites {
		res, err := r.load(s)
		if err != nil {
			return err
		}
		count[res.Outcome]++
		seconds += res.Seconds
		repeat = append(repeat, res.Repeat...)
		fmt.Fprintf(table, "%s\t%s\t%.0f\t%.0f\t%s\t%s\n", s.name, res.Outcome, res.Seconds, res.CPU, res.Commit, res.Variables)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "%.0f s in all; the logs are in %s\n", seconds, r.dir)
	for _, command := range repeat {
		fmt.Fprintln(r.out, repeatPrefix+command)
	}
	return r.printCount(count[passed], len(suites)-count[passed]-count[leftOut], count[leftOut])
}

func (r *runner) printCount(passes, failures, left int) error {
	var err error
	line := fmt.Sprintf("%d passed, %d failed", passes, failures)
	if left > 0 {
		fmt.Fprintf(r.out, "no suite of the stage check starts after %.0f minutes; make check runs them all\n", r.budget.Minutes())
		line += fmt.Sprintf(", %d skipped", left)
		err = errIncomplete
	}
	fmt.Fprintln(r.out, line)
	if failures > 0 {
		return errFailed
	}
	return err
}
