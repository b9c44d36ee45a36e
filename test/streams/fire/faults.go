//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

const (
	// maxFailover is the documented time from an instance's death to committed output of all its
	// tasks, with the default settings.
	maxFailover = 15 * time.Second
	// maxLag is how old the oldest unprocessed input may become during the faults.
	maxLag = 90 * time.Second
)

// faultTest is one run of "fire faults".
type faultTest struct {
	cluster *nodes.Cluster
	faults  schedule
	input   writer
	output  reader
}

func runFaults(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("faults", flag.ExitOnError)
	moldau := flags.String("moldau", "bin/moldau", "the broker's binary")
	dir := flags.String("dir", "", "the directory with node1.properties to node3.properties, for data and logs")
	port := flags.Int("port", 0, "the port of the first node")
	seed := flags.Uint64("seed", 1, "the seed of the input and the faults")
	length := flags.Duration("length", 10*time.Minute, "how long faults are injected")
	failovers := flags.Int("failovers", 3, "how many failovers are timed before the faults")
	rate := flags.Int64("rate", 500, "orders a second, and payments a second")
	_ = flags.Parse(args) // exits on an error; the remaining arguments are for the instances

	t := &faultTest{cluster: nodes.New(*moldau, *dir, *port)}
	t.input.rate, t.input.random = *rate, rand.New(rand.NewPCG(*seed, 0))
	t.output.results, t.output.progress = newResults(), map[outputPartition]progress{}
	t.faults = schedule{random: rand.New(rand.NewPCG(*seed, 1)), brokers: t.cluster.Nodes, down: map[*nodes.Node]time.Time{}}
	for id := 1; id <= 3; id++ {
		n := newInstance(id, *dir, "faults-instance", append([]string{"-brokers", t.cluster.Addresses()}, flags.Args()...)...)
		t.faults.instances = append(t.faults.instances, n)
		defer n.Kill()
	}
	defer t.cluster.KillAll()
	if err := t.cluster.StartAll(ctx); err != nil {
		return err
	}
	return errors.Join(t.run(ctx, *failovers, *length), t.cluster.Sound())
}

func (t *faultTest) run(ctx context.Context, failovers int, length time.Duration) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	consumer, err := t.connect(ctx)
	if err != nil {
		return err
	}
	defer t.input.client.Close()
	defer consumer.Close()

	stopInput := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() {
		if err := t.input.run(ctx, stopInput); err != nil {
			fail(err)
		}
	})
	go func() { fail(t.output.run(ctx, consumer)) }()

	slowest, err := t.timeFailovers(ctx, failovers)
	if err != nil {
		return err
	}
	if err := t.injectFaults(ctx, length); err != nil {
		return err
	}
	close(stopInput)
	writing.Wait()
	if err := t.checkResults(ctx); err != nil {
		return err
	}
	if slowest > maxFailover {
		return fmt.Errorf("a failover took %.1f s, and the limit is %v", slowest.Seconds(), maxFailover)
	}
	return nil
}

// connect creates the topics and the input's client, and returns the output's client.
func (t *faultTest) connect(ctx context.Context) (consumer *kgo.Client, err error) {
	brokers := strings.Split(t.cluster.Addresses(), ",")
	if t.input.client, err = t.cluster.Client(brokers...); err != nil {
		return nil, err
	}
	created, err := kadm.NewClient(t.input.client).CreateTopics(ctx, partitions, 3, nil,
		orders.Name(), payments.Name(), totals.Name(), pairs.Name())
	if err := errors.Join(err, created.Error()); err != nil {
		return nil, fmt.Errorf("create topics: %w", err)
	}
	return committedReader(brokers, totals.Name(), pairs.Name())
}

// timeFailovers starts the instances, kills one at a time in a healthy cluster, and returns the
// longest time until all tasks had committed results of input that was written after the kill.
func (t *faultTest) timeFailovers(ctx context.Context, rounds int) (slowest time.Duration, err error) {
	for _, n := range t.faults.instances {
		if err := n.Start(); err != nil {
			return 0, err
		}
	}
	for round := 0; ; round++ {
		if err := t.await(ctx, "balanced tasks", t.balanced); err != nil || round == rounds {
			return slowest, err
		}
		n := t.faults.kill("instance", t.faults.instances[round%3:][:1], 0)
		start, next := time.Now(), t.input.next.Load()
		if err := t.await(ctx, "failover", func() error { return t.output.reached(next) }); err != nil {
			return 0, err
		}
		slowest = max(slowest, time.Since(start))
		logf("the tasks of instance %d committed output elsewhere after %.1f s", n.ID, time.Since(start).Seconds())
		if err := t.faults.restart(time.Now()); err != nil {
			return 0, err
		}
	}
}

// balanced returns nil if each instance writes a third of the output partitions.
func (t *faultTest) balanced() error {
	for _, n := range t.faults.instances {
		if owned := t.output.owned(n.Pid()); owned != 2*partitions/3 {
			return fmt.Errorf("instance %d writes %d of %d partitions", n.ID, owned, 2*partitions)
		}
	}
	return nil
}

// injectFaults fails unless the application makes progress while the faults last.
func (t *faultTest) injectFaults(ctx context.Context, length time.Duration) error {
	first := t.input.next.Load()
	err := t.faults.run(ctx, length, func() error {
		return t.output.reached(t.input.next.Load() - int64(maxLag.Seconds())*t.input.rate)
	})
	if err != nil {
		return err
	}
	written := t.input.next.Load()
	counted, _ := t.output.size()
	logf("killed %d instances and %d brokers, and deleted %d state directories", t.faults.instanceKills, t.faults.brokerKills, t.faults.deletions)
	logf("%d of %d orders were counted when the faults ended", counted, written)
	if due := int64(length.Seconds()) * t.input.rate; written-first < due/2 {
		return fmt.Errorf("the brokers accepted only %d of %d orders during the faults", written-first, due)
	}
	if err := t.output.reached(first + (written-first)/4); err != nil {
		return fmt.Errorf("too little progress during the faults: %w", err)
	}
	return nil
}

// checkResults waits for the expected output, and then stops the instances and checks that nothing
// follows it.
func (t *faultTest) checkResults(ctx context.Context) error {
	want := batch(t.input.orders, t.input.payments)
	if err := t.await(ctx, "the results", func() error { return t.output.diff(want) }); err != nil {
		return err
	}
	for _, n := range t.faults.instances {
		if err := n.Stop(); err != nil {
			return fmt.Errorf("%w; see %s", err, n.Log)
		}
	}
	t.faults.instances = nil
	if err := t.readToEnd(ctx); err != nil {
		return err
	}
	if err := t.output.diff(want); err != nil {
		return err
	}
	counted, joined := t.output.size()
	logf("%d orders in %d totals and %d pairs equal the batch computation; the longest stall of a task was %.1f s",
		counted, products, joined, t.output.stall().Seconds())
	return nil
}

// readToEnd waits until the reader has seen the whole output, by writing a sentinel to the end of
// each partition. An open transaction would hold it back.
func (t *faultTest) readToEnd(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(t.cluster.Address(1)), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	var sentinels []*kgo.Record
	for p := range int32(partitions) {
		sentinels = append(sentinels, &kgo.Record{Topic: totals.Name(), Partition: p}, &kgo.Record{Topic: pairs.Name(), Partition: p})
	}
	if err := client.ProduceSync(ctx, sentinels...).FirstErr(); err != nil {
		return fmt.Errorf("write sentinels: %w", err)
	}
	return t.await(ctx, "the end of the output", func() error { return t.output.reached(sentinel) })
}

// await polls until done returns nil.
func (t *faultTest) await(ctx context.Context, what string, done func() error) error {
	for start := time.Now(); ; {
		err := done()
		if err == nil {
			return nil
		}
		if time.Since(start) > patience {
			return fmt.Errorf("waited %v for %s: %w", patience, what, err)
		}
		if err := errors.Join(t.faults.checkRunning(), sleep(ctx, 100*time.Millisecond)); err != nil {
			return err
		}
	}
}
