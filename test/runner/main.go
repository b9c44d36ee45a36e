//go:build unix

// Command runner runs the suites of suites.txt, and keeps the log and the result of each. It runs
// in the root of the repository, where make and .ci/run start it.
//
//	runner list             prints the table
//	runner run NAME...      runs suites; * matches any text, and crash stands for crash-*
//	runner ci -base COMMIT  runs the stage ci, and the rows of the stage check whose paths have changed
//	runner check            runs the stages ci and check
//	runner full             runs all stages, without the suites that have passed at this commit
//
// A failure does not stop the other suites. The exit status is 1 if a suite has not passed, and 3
// if ci only had no time left for some. `runner full -h` lists the options.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
)

// ciBudget keeps a run that has everything to compile and to check within a CI job of
// 90 minutes. The race detector, which is the longest row, is the first after the stage ci.
const ciBudget = 45 * time.Minute

var (
	errFailed     = errors.New("a suite has not passed")
	errIncomplete = errors.New("a suite was left out")
)

func main() {
	switch err := run(os.Args[1:]); {
	case err == nil:
	case errors.Is(err, errIncomplete):
		os.Exit(3)
	case errors.Is(err, errFailed):
		os.Exit(1) // the summary has said so, and its count stays the last line
	default:
		fmt.Fprintln(os.Stderr, "runner:", err)
		os.Exit(2)
	}
}

// options are the flags that the runner itself does not need.
type options struct {
	base, only, skip string
	limit            time.Duration
	summary          bool
}

func run(args []string) error {
	if len(args) == 0 {
		return errors.New("usage: runner list|run|ci|check|full")
	}
	table, err := parseTable(tableText)
	if err != nil {
		return err
	}
	if args[0] == "list" {
		return printTable(os.Stdout, table)
	}
	r := &runner{prelude: prelude, out: os.Stdout, currentBasis: currentBasis}
	o, names, err := parseFlags(r, args[0], args[1:])
	if err != nil {
		return err
	}
	suites, err := choose(r, table, args[0], names, o.base)
	if err != nil {
		return err
	}
	if suites, err = filter(suites, o.only, o.skip); err != nil {
		return err
	}
	if r.basis, err = currentBasis(); err != nil {
		return err
	}
	if o.summary {
		return r.summarize(suites)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if o.limit > 0 {
		time.AfterFunc(o.limit, stop)
	}
	if err := r.run(ctx, suites); err != nil {
		return err
	}
	return r.summarize(suites)
}

func parseFlags(r *runner, command string, args []string) (options, []string, error) {
	var o options
	flags := flag.NewFlagSet(command, flag.ExitOnError)
	flags.StringVar(&r.dir, "dir", "test/runner/results", "where logs and results are kept")
	flags.IntVar(&r.lanes, "lanes", 1, "how many suites run at once; they can collide when they first install their tools")
	flags.IntVar(&r.firstPort, "port", 28000, "the first port of several lanes, of which each takes 200")
	flags.DurationVar(&r.timeout, "timeout", 6*time.Hour, "stop a suite after this long")
	flags.BoolVar(&r.keep, "keep", false, "accept passes of other commits and with other variables")
	flags.StringVar(&o.base, "base", "", "for ci: the commit from which changes count")
	flags.StringVar(&o.only, "only", "", "run only these suites: comma-separated, and * matches any text")
	flags.StringVar(&o.skip, "skip", "", "leave these suites out")
	flags.DurationVar(&o.limit, "limit", 0, "stop the run after this long; the stopped suite starts over in the next run, after the untried ones")
	flags.BoolVar(&o.summary, "summary", false, "print the results and run nothing")
	if err := flags.Parse(args); err != nil {
		return o, nil, err
	}
	if command != "run" && flags.NArg() > 0 {
		return o, nil, fmt.Errorf("unexpected argument %q; select suites with -only=A,B", flags.Arg(0))
	}
	if r.lanes < 1 {
		return o, nil, errors.New("-lanes must be at least 1")
	}
	var err error
	r.dir, err = filepath.Abs(r.dir) // the summary names it, and .ci/run is in a clone
	return o, flags.Args(), err
}

// choose returns the suites of a command, and sets how r runs them.
func choose(r *runner, table []suite, command string, names []string, base string) ([]suite, error) {
	switch command {
	case "run":
		if len(names) == 0 {
			return nil, errors.New("name a suite, as in make suite NAME=fault; make suites lists them")
		}
		return named(table, names)
	case "ci":
		if base == "" {
			return nil, errors.New("ci needs -base")
		}
		dropVariables(r.out)
		r.budget = ciBudget
		r.env = []string{"CI_BASE=" + base}
		touched, err := changed(ofStages(table, stageCheck), base)
		return append(ofStages(table, stageCI), touched...), err
	case "check":
		dropVariables(r.out)
		return ofStages(table, stageCI, stageCheck), nil
	case "full":
		r.resume = true
		return ofStages(table, stageCI, stageCheck, stageFull), nil
	}
	return nil, fmt.Errorf("unknown command %q; choose from list, run, ci, check and full", command)
}
