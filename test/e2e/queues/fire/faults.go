//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/moldau/moldau/test/harness/nodes"
)

// injectFaults runs rounds in which one broker is killed, or in every eighth all three. Workers are
// killed throughout.
func (t *fireTest) injectFaults(ctx context.Context, length time.Duration) error {
	rounds, kills := 0, 0
	for end := time.Now().Add(length); time.Now().Before(end); rounds++ {
		if err := t.killWorkersFor(ctx, 3*time.Second+upTo(t.random, 4*time.Second)); err != nil {
			return err
		}
		victims := t.brokers.Nodes
		if rounds%8 != 7 {
			victims = []*nodes.Node{victims[t.random.IntN(len(victims))]}
		}
		if err := t.killBrokers(ctx, victims); err != nil {
			return err
		}
		kills += len(victims)
	}
	logf("%d rounds: killed %d brokers and %d workers", rounds, kills, t.started-len(t.workers.Nodes))
	return nil
}

// killBrokers returns once they are in sync again. Some return before the others have taken over.
func (t *fireTest) killBrokers(ctx context.Context, victims []*nodes.Node) error {
	for _, n := range victims {
		n.Kill()
		logf("killed broker %d", n.ID)
	}
	if err := t.killWorkersFor(ctx, upTo(t.random, 8*time.Second)); err != nil {
		return err
	}
	for _, n := range victims {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return t.await(ctx, "healthy brokers", func() error { return t.brokers.Well(ctx) })
}

// killWorkersFor replaces a worker about every 1.5 s.
func (t *fireTest) killWorkersFor(ctx context.Context, d time.Duration) error {
	for {
		pause := upTo(t.random, 3*time.Second)
		if pause >= d {
			return sleep(ctx, d)
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
		d -= pause
		i := t.random.IntN(len(t.workers.Nodes))
		if err := running(t.workers.Nodes[i]); err != nil {
			return err
		}
		t.workers.Nodes[i].Kill()
		if err := t.startWorker(i); err != nil {
			return err
		}
	}
}

// startWorker starts the ith worker with a new journal. Each group has workers of both acquire modes.
func (t *fireTest) startWorker(i int) error {
	t.started++
	index := i % len(groups)
	n := t.workers.Nodes[i]
	n.Args = []string{
		"worker", "-brokers", t.brokers.Addresses(), fmt.Sprint("-group=", index), fmt.Sprint("-strict=", i/len(groups)%2 == 0),
		"-journal", filepath.Join(t.dir, fmt.Sprintf("%s-%d.journal", groups[index].name, t.started)),
	}
	return n.Start()
}

func running(processes ...*nodes.Node) error {
	for _, n := range processes {
		if n.Ended() {
			return fmt.Errorf("a process exited by itself; see %s", n.Log)
		}
	}
	return nil
}

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}
