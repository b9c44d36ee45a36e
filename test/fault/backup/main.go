//go:build linux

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

// patience limits every wait. It only makes a broken run end.
const patience = 2 * time.Minute

// stage is what all clusters of a run share.
type stage struct {
	moldau string
	dir    string
	port   int
}

func main() {
	var s stage
	flag.StringVar(&s.moldau, "moldau", "", "the program")
	flag.StringVar(&s.dir, "dir", "", "an empty directory for the data, the buckets and the logs")
	flag.IntVar(&s.port, "port", 19692, "the first of 60 ports")
	points := flag.Int("points", 20, "how many points to restore")
	flag.Parse()
	if s.moldau == "" || s.dir == "" || *points < 1 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := s.run(ctx, *points)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "backup:", err)
		os.Exit(1)
	}
}

func (s stage) run(ctx context.Context, points int) error {
	o, err := s.newOriginal(ctx)
	if err != nil {
		return err
	}
	if err := o.live(ctx, points); err != nil {
		return fmt.Errorf("the original cluster: %w", err)
	}
	return o.restorePoints(ctx, points)
}

// await calls done until it returns no error.
func await(ctx context.Context, what string, done func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var last error
	for {
		err := done(ctx)
		if err == nil {
			return nil
		}
		if last == nil || !errors.Is(err, context.DeadlineExceeded) {
			last = err
		}
		if cause := sleep(ctx, 50*time.Millisecond); cause != nil {
			return fmt.Errorf("waiting until %s: %w: %w", what, cause, last)
		}
	}
}

// sleep returns the cause if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

func say(format string, args ...any) {
	fmt.Println(time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
