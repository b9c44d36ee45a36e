//go:build unix

// Command full runs the parts of `make full`, keeps the log and the result of each, and resumes
// where an earlier run ended. It runs in the root of the repository. See docs/develop/testing.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "full:", err)
		os.Exit(1)
	}
}

func run() error {
	r := &runner{command: []string{"make"}, currentBasis: currentBasis}
	flag.StringVar(&r.dir, "dir", "test/full/results", "where logs and results are kept")
	flag.IntVar(&r.lanes, "lanes", 1, "how many parts run at once")
	flag.IntVar(&r.firstPort, "port", 28000, "the first port of the lanes, of which each takes 200")
	flag.DurationVar(&r.timeout, "timeout", 6*time.Hour, "stop a part after this long")
	flag.BoolVar(&r.keep, "keep", false, "accept passes of other commits and with other variables")
	only := flag.String("only", "", "run only these parts: comma-separated, and * matches any text")
	skip := flag.String("skip", "", "leave these parts out")
	limit := flag.Duration("limit", 0, "stop the run after this long; 0 is no limit")
	summary := flag.Bool("summary", false, "print the results and run nothing")
	flag.Parse()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; select parts with -only=A,B", flag.Arg(0))
	}
	if r.lanes < 1 {
		return errors.New("-lanes must be at least 1")
	}
	makefile, err := os.ReadFile("Makefile")
	if err != nil {
		return err
	}
	parts, err := listParts(string(makefile), partList)
	if err != nil {
		return err
	}
	if parts, err = selectParts(parts, *only, *skip); err != nil {
		return err
	}
	if r.basis, err = currentBasis(); err != nil {
		return err
	}
	if *summary {
		return r.summarize(os.Stdout, parts)
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *limit > 0 {
		time.AfterFunc(*limit, stop)
	}
	err = r.run(ctx, parts)
	return errors.Join(err, r.summarize(os.Stdout, parts))
}
