//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/test/harness/nodes"
)

// A fault is injected by the call, and lasts until heal is called.
type fault func(ctx context.Context) (heal func() error, err error)

// A round is a fault, and whether it lasts until the other processes have taken over or for seconds.
type round struct {
	fault         fault
	untilTakeover bool
}

// injectFaults runs rounds in a random order, in which each kind recurs equally often.
func (t *fireTest) injectFaults(ctx context.Context, length time.Duration) error {
	kinds := []round{{t.killWorker, false}, {t.killWorker, true}, {t.freezeWorker, true}, {t.killBroker, false}, {t.killBroker, true}}
	var longest time.Duration
	for i, end := 0, time.Now().Add(length); time.Now().Before(end); i++ {
		if i%len(kinds) == 0 {
			t.random.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
		}
		start := time.Now()
		if err := t.runRound(ctx, kinds[i%len(kinds)]); err != nil {
			return err
		}
		longest = max(longest, time.Since(start))
		logf("all connectors have made progress %.1f s after the fault", time.Since(start).Seconds())
	}
	logf("injected %v; the longest round took %.1f s", t.injected, longest.Seconds())
	return nil
}

func (t *fireTest) runRound(ctx context.Context, r round) error {
	// The pause lets a returning process get work, and moves the fault within a transaction.
	if err := sleep(ctx, t.upTo(3*time.Second)); err != nil {
		return err
	}
	heal, err := r.fault(ctx)
	if err != nil {
		return err
	}
	others := []fault{t.changeTasks, t.changeTasks, t.pause, t.restart, t.killWorker, t.killBroker, t.nothing}
	healOther, err := others[t.random.IntN(len(others))](ctx)
	if err == nil {
		err = sleep(ctx, t.upTo(4*time.Second))
	}
	if err == nil {
		err = healOther()
	}
	if err == nil && r.untilTakeover {
		err = t.awaitProgress(ctx)
	}
	if err == nil {
		err = heal()
	}
	if err == nil {
		err = t.awaitProgress(ctx)
	}
	if err != nil {
		return err
	}
	// A second broker must not be killed before the first is in sync again.
	return t.await(ctx, "healthy brokers", func() error { return t.brokers.Well(ctx) })
}

func (t *fireTest) nothing(context.Context) (func() error, error) {
	return func() error { return nil }, nil
}

func (t *fireTest) killWorker(context.Context) (func() error, error) {
	return t.kill("kill worker", t.pick(t.workers)), nil
}

// killBroker keeps two brokers up, which is a quorum.
func (t *fireTest) killBroker(ctx context.Context) (func() error, error) {
	if len(t.present(t.brokers.Nodes)) < nodes.Count {
		return t.nothing(ctx)
	}
	return t.kill("kill broker", t.pick(t.brokers)), nil
}

func (t *fireTest) kill(kind string, n *nodes.Node) (heal func() error) {
	n.Kill()
	t.note(kind, n.ID)
	t.away[n] = true
	return func() error {
		delete(t.away, n)
		return n.Start()
	}
}

// freezeWorker stops a worker for longer than its session, so that it returns as a zombie.
func (t *fireTest) freezeWorker(ctx context.Context) (func() error, error) {
	n, expired := t.pick(t.workers), time.Now().Add(sessionTimeout+time.Second)
	t.note("freeze worker", n.ID)
	t.away[n] = true
	return func() error {
		delete(t.away, n)
		if err := sleep(ctx, time.Until(expired)); err != nil {
			return err
		}
		if err := n.Continue(); err != nil {
			return fmt.Errorf("cannot continue worker %d: %w; see %s", n.ID, err, n.Log)
		}
		return nil
	}, n.Pause()
}

func (t *fireTest) changeTasks(ctx context.Context) (func() error, error) {
	source, tasks := t.pickPipeline().source(), strconv.Itoa(1+t.random.IntN(5))
	t.note("set tasks.max", source+" to "+tasks)
	if err := t.call(ctx, "PATCH", source+"/config", map[string]string{"tasks.max": tasks}); err != nil {
		return nil, err
	}
	return t.nothing(ctx)
}

func (t *fireTest) pause(ctx context.Context) (func() error, error) {
	connector := t.pickConnector()
	t.note("pause", connector)
	return func() error { return t.call(ctx, "PUT", connector+"/resume", nil) }, t.call(ctx, "PUT", connector+"/pause", nil)
}

func (t *fireTest) restart(ctx context.Context) (func() error, error) {
	connector := t.pickConnector()
	t.note("restart", connector)
	if err := t.call(ctx, "POST", connector+"/restart?includeTasks=true", nil); err != nil {
		return nil, err
	}
	return t.nothing(ctx)
}

func (t *fireTest) note(kind string, target any) {
	t.injected[kind]++
	logf("%s %v", kind, target)
}

func (t *fireTest) present(all []*nodes.Node) []*nodes.Node {
	return slices.DeleteFunc(slices.Clone(all), func(n *nodes.Node) bool { return t.away[n] })
}

// pick returns a process that is neither killed nor frozen.
func (t *fireTest) pick(c *nodes.Cluster) *nodes.Node {
	present := t.present(c.Nodes)
	return present[t.random.IntN(len(present))]
}

func (t *fireTest) pickPipeline() *pipeline { return t.pipelines[t.random.IntN(len(t.pipelines))] }

func (t *fireTest) pickConnector() string {
	p := t.pickPipeline()
	return []string{p.source(), p.sink()}[t.random.IntN(2)]
}

func (t *fireTest) upTo(d time.Duration) time.Duration {
	return time.Duration(t.random.Int64N(int64(d)))
}
