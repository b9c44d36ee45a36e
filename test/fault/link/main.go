//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// patience limits every wait. It only makes a broken run end.
const patience = 3 * time.Minute

func main() {
	var s stage
	flag.StringVar(&s.moldau, "moldau", "", "the program")
	flag.StringVar(&s.kafka, "kafka", "", "test/harness/kafka/kafka.sh")
	flag.StringVar(&s.dir, "dir", "", "the directory with the configs, in source and target")
	flag.IntVar(&s.port, "port", 0, "the first of 160 ports")
	flag.DurationVar(&s.duration, "duration", 0, "how long the load and the faults last")
	flag.Uint64Var(&s.seed, "seed", 1, "of the load and the faults")
	flag.Parse()
	if s.moldau == "" || s.kafka == "" || s.dir == "" || s.port == 0 || s.duration <= 0 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := s.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "link: seed %d: %v\n", s.seed, err)
		os.Exit(1)
	}
	say("ok")
}

func (s *stage) run(ctx context.Context) error {
	defer s.close()
	steps := []struct {
		what string
		do   func(context.Context) error
	}{
		{"starting both clusters", s.start},
		{"creating the topics and the link", s.createLink},
		{"running the load and the faults", s.underFire},
		{"comparing both sides", s.judgeAll},
		{"comparing what was served during the faults", s.judgeWitnesses},
		{"comparing the replicas' files", s.compareFiles},
		{"truncating the source by an unclean election", s.electUnclean},
		{"copying the stopped topics anew", s.copyAnew},
		{"running link verify", s.verify},
		{"promoting", s.promote},
		{"reading a promoted partition with Kafka's tools", s.readWithKafkaTools},
	}
	for _, step := range steps {
		say("== %s", step.what)
		if err := step.do(ctx); err != nil {
			return errors.Join(fmt.Errorf("%s: %w", step.what, err), s.target.Sound())
		}
	}
	return s.target.Sound()
}

// underFire returns with all processes up, the line mended, and no transaction open.
func (s *stage) underFire(ctx context.Context) error {
	if err := s.startWitnesses(); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	lasting, cancel := context.WithTimeout(ctx, s.duration)
	defer cancel()
	tasks := []func(ctx, lasting context.Context) error{s.killSource, s.killTarget, s.breakLine, s.changeTopics, s.watchStatus}
	for _, w := range s.newWriters() {
		tasks = append(tasks, w.run)
	}
	for _, w := range s.witnesses {
		tasks = append(tasks, w.follow)
	}
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() {
			if err := task(ctx, lasting); err != nil {
				fail(err)
			}
		})
	}
	running.Wait()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return s.settleSource(ctx)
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
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !sleep(ctx, 250*time.Millisecond) {
			return fmt.Errorf("waiting until %s: %w: %w", what, context.Cause(ctx), last)
		}
	}
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func say(format string, args ...any) {
	fmt.Println(time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
