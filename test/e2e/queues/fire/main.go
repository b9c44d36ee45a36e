//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

const (
	workerCount = 20
	// patience limits every wait, and so the time to recover from a fault.
	patience = 2 * time.Minute
)

// A fireTest is one run. It belongs to one goroutine, but the producer uses dir and client too.
type fireTest struct {
	dir     string
	client  *kgo.Client
	random  *rand.Rand
	brokers *nodes.Cluster
	workers nodes.Cluster
	started int // worker processes
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := dispatch(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fire:", err)
		os.Exit(1)
	}
}

func dispatch(ctx context.Context, args []string) error {
	switch {
	case len(args) > 0 && args[0] == "run":
		return run(ctx, args[1:])
	case len(args) > 0 && args[0] == "worker":
		return runWorker(ctx, args[1:])
	case len(args) == 2 && args[0] == "check":
		return checkRun(args[1])
	}
	return errors.New("usage: fire run FLAGS | fire check DIRECTORY | fire worker FLAGS")
}

func run(ctx context.Context, args []string) (err error) {
	flags := flag.NewFlagSet("run", flag.ExitOnError)
	moldau := flags.String("moldau", "bin/moldau", "the binary of the brokers")
	dir := flags.String("dir", "", "the directory with node1.properties to node3.properties, for data, logs and journals")
	port := flags.Int("port", 0, "the port of the first broker")
	seed := flags.Uint64("seed", 1, "the seed of the input and the faults")
	length := flags.Duration("length", 10*time.Minute, "how long faults are injected")
	if err := flags.Parse(args); err != nil {
		return err
	}
	t := &fireTest{dir: *dir, random: rand.New(rand.NewPCG(*seed, 0)), brokers: nodes.New(*moldau, *dir, *port)}
	if t.client, err = newClient(t.brokers.Addresses()); err != nil {
		return err
	}
	defer t.client.Close()
	defer t.brokers.KillAll()
	defer t.workers.KillAll()
	if err := t.start(ctx); err != nil {
		return err
	}
	if err = t.exercise(ctx, rand.New(rand.NewPCG(*seed, 1)), *length); err == nil {
		err = checkRun(t.dir)
	}
	return errors.Join(err, t.brokers.Sound(), t.workers.Sound())
}

func (t *fireTest) start(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := t.brokers.StartAll(ctx); err != nil {
		return err
	}
	if err := t.create(ctx); err != nil {
		return err
	}
	for i := range workerCount {
		t.workers.Nodes = append(t.workers.Nodes, nodes.FromCommand(i+1, []string{self}, filepath.Join(t.dir, "worker{}.log")))
		if err := t.startWorker(i); err != nil {
			return err
		}
	}
	return nil
}

// exercise produces jobs under faults, waits until both groups have finished them, and completes the files.
func (t *fireTest) exercise(ctx context.Context, input *rand.Rand, length time.Duration) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stop, produced := make(chan struct{}), make(chan [partitions]int64, 1)
	go func() {
		ends, err := t.produce(ctx, input, stop)
		if err != nil {
			fail(err)
		}
		produced <- ends
	}()
	if err := t.injectFaults(ctx, length); err != nil {
		return err
	}
	close(stop)
	ends := <-produced
	for _, g := range groups {
		if err := t.await(ctx, "group "+g.name+" to finish", func() error { return t.finished(ctx, g, ends) }); err != nil {
			return err
		}
	}
	t.workers.KillAll()
	return t.saveLetters(ctx)
}

// await polls until done returns nil. All processes must be running.
func (t *fireTest) await(ctx context.Context, what string, done func() error) error {
	for start := time.Now(); ; {
		if err := errors.Join(sleep(ctx, time.Second), running(t.brokers.Nodes...), running(t.workers.Nodes...)); err != nil {
			return err
		}
		err := done()
		if err == nil {
			return nil
		}
		if time.Since(start) > patience {
			return fmt.Errorf("waited %v for %s: %w", patience, what, err)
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

// logf prints a line with the time, for comparison with the logs of the brokers.
func logf(format string, args ...any) {
	fmt.Println(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
