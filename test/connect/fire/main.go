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
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// patience limits every wait, and so the time to recover from a fault.
const patience = 2 * time.Minute

// A fireTest is one run. It belongs to one goroutine, but for what pipeline.mu guards.
type fireTest struct {
	random    *rand.Rand
	brokers   *nodes.Cluster
	workers   *nodes.Cluster
	client    *kgo.Client
	pipelines []*pipeline
	// away has the processes that are killed or frozen.
	away map[*nodes.Node]bool
	// injected counts the faults by kind.
	injected map[string]int
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fire:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	moldau := flag.String("moldau", "bin/moldau", "the binary of the brokers and workers")
	dir := flag.String("dir", "", "the directory with node1.properties to node3.properties, for data and logs")
	port := flag.Int("port", 0, "the port of the first broker")
	seed := flag.Uint64("seed", 1, "the seed of the faults")
	length := flag.Duration("length", 10*time.Minute, "how long faults are injected")
	exactlyOnce := flag.Bool("exactly-once", true, "whether the sources use transactions")
	flag.Parse()

	t := &fireTest{random: rand.New(rand.NewPCG(*seed, 0)), brokers: nodes.New(*moldau, *dir, *port), away: map[*nodes.Node]bool{}, injected: map[string]int{}}
	for _, boundary := range []string{"poll", "interval"} {
		t.pipelines = append(t.pipelines, &pipeline{name: boundary, file: filepath.Join(*dir, boundary+".txt")})
	}
	var err error
	if t.workers, err = newWorkers(t.brokers, *dir, *exactlyOnce); err != nil {
		return err
	}
	defer t.brokers.KillAll()
	defer t.workers.KillAll()
	if err := t.brokers.StartAll(ctx); err != nil {
		return err
	}
	if err := t.connect(ctx); err != nil {
		return err
	}
	defer t.client.Close()

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	go func() { fail(t.readTopics(ctx)) }()
	err = t.startConnectors(ctx)
	if err == nil {
		err = t.injectFaults(ctx, *length)
	}
	if err == nil {
		err = t.finish(ctx)
	}
	return errors.Join(err, t.brokers.Sound(), t.workers.Sound())
}

// connect creates the topics and the checker's client. The client returns transaction markers too:
// without them, franz-go reports data loss after passing a marker that was the first of a new epoch.
func (t *fireTest) connect(ctx context.Context) (err error) {
	t.client, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(t.brokers.Addresses(), ",")...), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	for _, p := range t.pipelines {
		configs := map[string]*string{"message.timestamp.type": new("LogAppendTime")}
		if _, err := kadm.NewClient(t.client).CreateTopic(ctx, topicPartitions, 3, configs, p.name); err != nil {
			return fmt.Errorf("create topic %s: %w", p.name, err)
		}
		t.client.AddConsumeTopics(p.name)
	}
	return nil
}

// readTopics checks the committed records until ctx ends or one is wrong.
func (t *fireTest) readTopics(ctx context.Context) error {
	for ctx.Err() == nil {
		fetches := t.client.PollFetches(ctx)
		for _, e := range fetches.Errors() {
			if _, lost := errors.AsType[*kgo.ErrDataLoss](e.Err); lost {
				return e.Err // other errors are those of dead brokers
			}
		}
		for r := range fetches.RecordsAll() {
			p := t.pipelines[slices.IndexFunc(t.pipelines, func(p *pipeline) bool { return p.name == r.Topic })]
			if err := p.add(r); err != nil {
				return fmt.Errorf("topic %s, partition %d, offset %d: %w", r.Topic, r.Partition, r.Offset, err)
			}
		}
	}
	return nil
}

// awaitProgress waits until every source partition has a committed record that was written after the
// call, and then until the sinks' files have everything up to those.
func (t *fireTest) awaitProgress(ctx context.Context) error {
	start := time.Now()
	for _, p := range t.pipelines {
		if err := t.await(ctx, "source "+p.name, func() error { return p.writtenAfter(start) }); err != nil {
			return err
		}
	}
	return t.awaitSinks(ctx)
}

func (t *fireTest) awaitSinks(ctx context.Context) error {
	for _, p := range t.pipelines {
		want := p.positions()
		if err := t.await(ctx, "sink "+p.name, func() error { return p.copied(want) }); err != nil {
			return err
		}
	}
	return nil
}

// finish checks that all tasks run. It then stops the sources, and compares their stored offsets, the
// whole topics and the files.
func (t *fireTest) finish(ctx context.Context) error {
	if err := t.await(ctx, "all tasks to run", func() error { return t.allRunning(ctx) }); err != nil {
		return err
	}
	for _, p := range t.pipelines {
		if err := t.call(ctx, "PUT", p.source()+"/stop", nil); err != nil {
			return err
		}
	}
	for _, p := range t.pipelines {
		if err := t.await(ctx, "the end of topic "+p.name, func() error { return t.readToEnd(ctx, p) }); err != nil {
			return err
		}
	}
	if err := t.awaitSinks(ctx); err != nil {
		return err
	}
	for _, p := range t.pipelines {
		logf("%s: %s", p.name, p.summary())
	}
	return errors.Join(t.workers.StopAll(), context.Cause(ctx))
}

// readToEnd returns nil if the checker has passed the end of a topic, which an open transaction would
// prevent, and the source's stored offsets are exactly after the last records.
func (t *fireTest) readToEnd(ctx context.Context, p *pipeline) error {
	stored, err := t.storedPositions(ctx, p)
	if err != nil {
		return err
	}
	ends, err := kadm.NewClient(t.client).ListEndOffsets(ctx, p.name)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	for partition, end := range ends[p.name] {
		if read := p.offset(partition); read < end.Offset {
			return fmt.Errorf("partition %d is read up to offset %d of %d", partition, read, end.Offset)
		}
	}
	if read := p.positions(); read != stored {
		return fmt.Errorf("the topic has %v records of each source partition, but the stored offsets are %v", read, stored)
	}
	return nil
}

// await polls until done returns nil. It fails at once if a process exits without being killed.
func (t *fireTest) await(ctx context.Context, what string, done func() error) error {
	for start := time.Now(); ; {
		for _, n := range t.present(slices.Concat(t.brokers.Nodes, t.workers.Nodes)) {
			if n.Ended() {
				return fmt.Errorf("a process exited by itself; see %s", n.Log)
			}
		}
		err := done()
		if err == nil {
			return nil
		}
		if time.Since(start) > patience {
			return fmt.Errorf("waited %v for %s: %w", patience, what, err)
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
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

// logf prints a line with the time, for comparison with the logs of the processes.
func logf(format string, args ...any) {
	fmt.Println(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
