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
	"slices"
	"syscall"
	"time"

	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/schemas/load"
)

var (
	moldau  = flag.String("moldau", "bin/moldau", "the binary of the registry")
	brokers = flag.String("brokers", "", "the brokers")
	dir     = flag.String("dir", "", "the directory for logs")
	port    = flag.Int("port", 0, "the port of the first instance")
	seed    = flag.Uint64("seed", 1, "the seed of the faults")
	length  = flag.Duration("length", 5*time.Minute, "how long faults are injected")
	start   = flag.Bool("start", false, "measure the start of an instance instead")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	run := fire
	if *start {
		run = measureStarts
	}
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fire:", err)
		os.Exit(1)
	}
}

// newInstance returns a process that is not started yet, and its URL.
func newInstance(id int, args ...string) (*nodes.Node, string) {
	address := fmt.Sprint("127.0.0.1:", *port+id)
	command := append([]string{*moldau, "registry", "serve", "-b", *brokers, "--listen", address}, args...)
	return nodes.FromCommand(id, command, filepath.Join(*dir, "registry{}.log")), "http://" + address
}

type fireTest struct {
	random    *rand.Rand
	processes nodes.Cluster
	urls      [2]string
	// gaps has, by kind of fault, how long it was until writes went on.
	gaps map[string][]time.Duration
}

func fire(ctx context.Context) error {
	t := &fireTest{random: rand.New(rand.NewPCG(*seed, 0)), gaps: map[string][]time.Duration{}}
	defer t.processes.KillAll()
	for i := range t.urls {
		n, url := newInstance(i)
		t.processes.Nodes, t.urls[i] = append(t.processes.Nodes, n), url
		if err := n.Start(); err != nil {
			return err
		}
	}
	ids, err := load.Run(ctx, t.urls, t.injectFaults, func() (string, error) {
		t.processes.KillAll()
		if err := t.processes.Nodes[0].Start(); err != nil {
			return "", err
		}
		return t.urls[0], load.AwaitReady(ctx, t.urls[0])
	})
	if err := errors.Join(err, t.processes.Sound()); err != nil {
		return err
	}
	for _, kind := range []string{"kill", "pause"} {
		if gaps := slices.Sorted(slices.Values(t.gaps[kind])); len(gaps) > 0 {
			fmt.Printf("%s: %d times; writes went on after %v (median), %v at most\n", kind, len(gaps), gaps[len(gaps)/2], gaps[len(gaps)-1])
		}
	}
	fmt.Printf("ok: %d ids acknowledged, none reused or lost\n", ids)
	return nil
}

func (t *fireTest) injectFaults(ctx context.Context, l *load.Load) error {
	for end, round := time.Now().Add(*length), 0; time.Now().Before(end); round++ {
		writer, err := load.AwaitWriter(ctx, t.urls)
		if err == nil {
			err = l.AwaitWrites(ctx, 20+t.random.IntN(40))
		}
		if err != nil {
			return err
		}
		n := t.processes.Nodes[writer]
		kind, inject, repair := "kill", func() error { n.Kill(); return nil }, func() error { return n.Start() }
		if round%4 == 3 {
			kind, inject, repair = "pause", n.Pause, n.Continue
		}
		time.Sleep(time.Duration(t.random.IntN(20_000)) * time.Microsecond) // to hit every step of a write
		began := time.Now()
		// More writes than there are clients: some may have been on their way.
		if err := errors.Join(inject(), l.AwaitWrites(ctx, load.Clients+1)); err != nil {
			return err
		}
		t.gaps[kind] = append(t.gaps[kind], time.Since(began).Round(time.Millisecond))
		if err := repair(); err != nil {
			return err
		}
	}
	return l.AwaitWrites(ctx, 20)
}
