package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

const movePoll = 100 * time.Millisecond

// mover reassigns every partition of a topic with one replica to one broker.
type mover struct {
	*config
	admin  *kadm.Client
	to     int
	source string // the log directory of the broker that has the partitions now

	// If rate is not 0, one producer writes to the topic and one to bystander, first for the
	// duration rest and then during the move.
	rate      float64
	bystander string
	rest      time.Duration
}

func runMove(args []string) error {
	m := &mover{config: newConfig("move")}
	m.IntVar(&m.to, "to", 1, "the broker that gets every partition of the topic")
	m.StringVar(&m.source, "source", "", "the old broker's log directory; the run lasts until the topic's files there are deleted")
	m.Float64Var(&m.rate, "rate", 0, "records a second written to the topic, and as many to -bystander, before and during the move")
	m.StringVar(&m.bystander, "bystander", "bystander", "an existing topic that does not move")
	m.DurationVar(&m.rest, "rest", 10*time.Second, "how long to write before the move")
	ctx, cancel, err := m.parse(args)
	if err != nil {
		return err
	}
	defer cancel()
	cl, err := m.client(kgo.MetadataMinAge(movePoll))
	if err != nil {
		return err
	}
	defer cl.Close()
	m.admin = kadm.NewClient(cl)
	r, err := m.run(ctx)
	if err != nil {
		return err
	}
	return r.Print()
}

func (m *mover) run(ctx context.Context) (*measure.Result, error) {
	partitions, size, err := m.describe(ctx)
	if err != nil {
		return nil, err
	}
	if err := measure.TouchFreeMemory(size); err != nil {
		return nil, err
	}
	atRest, err := m.latencies(ctx, func() error { return sleep(ctx, m.rest) })
	if err != nil {
		return nil, err
	}
	meter := m.meter()
	var copying time.Duration
	reassign := func() (err error) {
		copying, err = m.reassign(ctx, partitions)
		return err
	}
	var moving map[string]*measure.Quantiles
	if m.rate == 0 {
		err = reassign()
	} else {
		moving, err = m.latencies(ctx, reassign)
	}
	if err != nil {
		return nil, err
	}
	if err := m.awaitDeletion(ctx); err != nil {
		return nil, err
	}
	if _, size, err = m.describe(ctx); err != nil { // with what was written meanwhile
		return nil, err
	}
	r := meter.Finish(0, size)
	r.Extra["copy_mb_s"] = measure.Round(float64(size) / 1e6 / copying.Seconds())
	for name := range moving {
		r.Extra[name+"_p99_us_at_rest"], r.Extra[name+"_p99_us_moving"] = atRest[name].P99, moving[name].P99
		r.Extra[name+"_max_us_moving"] = moving[name].Max
	}
	return r, nil
}

// describe returns the topic's partitions and the bytes of all their replicas.
func (m *mover) describe(ctx context.Context) (partitions kadm.TopicsSet, size int64, err error) {
	topics, err := m.admin.ListTopics(ctx, m.topic)
	if err := errors.Join(err, topics.Error()); err != nil {
		return nil, 0, err
	}
	partitions = topics.TopicsSet()
	dirs, err := m.admin.DescribeAllLogDirs(ctx, partitions)
	dirs.Each(func(d kadm.DescribedLogDir) { size += d.Size() })
	return partitions, size, err
}

// reassign starts the moves and returns how long they took.
func (m *mover) reassign(ctx context.Context, partitions kadm.TopicsSet) (time.Duration, error) {
	var req kadm.AlterPartitionAssignmentsReq
	partitions.Each(func(topic string, p int32) { req.Assign(topic, p, []int32{int32(m.to)}) })
	start := time.Now()
	responses, err := m.admin.AlterPartitionAssignments(ctx, req)
	if err := errors.Join(err, responses.Error()); err != nil {
		return 0, err
	}
	for {
		if err := sleep(ctx, movePoll); err != nil {
			return 0, fmt.Errorf("topic %s is still moving: %w", m.topic, err)
		}
		left, err := m.admin.ListPartitionReassignments(ctx, partitions)
		if err != nil || len(left.Sorted()) == 0 {
			return time.Since(start), err
		}
	}
}

// awaitDeletion waits for the old replicas to be deleted, which is part of what a move costs.
func (m *mover) awaitDeletion(ctx context.Context) error {
	for m.source != "" {
		left, err := filepath.Glob(filepath.Join(m.source, m.topic+"-*"))
		if err != nil || len(left) == 0 {
			return err
		}
		if err := sleep(ctx, movePoll); err != nil {
			return fmt.Errorf("%s is not deleted: %w", left[0], err)
		}
	}
	return nil
}

// latencies runs the producers until during returns. It does nothing if there is no -rate.
func (m *mover) latencies(ctx context.Context, during func() error) (map[string]*measure.Quantiles, error) {
	if m.rate == 0 {
		return nil, nil
	}
	return m.writeDuring(ctx, map[string]string{"moved": m.topic, "bystander": m.bystander}, m.rate, during)
}

// writeDuring writes rate records a second to each of the topics until during returns. It returns the
// latencies under the topics' keys.
func (c *config) writeDuring(ctx context.Context, topics map[string]string, rate float64, during func() error) (map[string]*measure.Quantiles, error) {
	writers := map[string]*writer{}
	for name, topic := range topics {
		cl, err := c.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			return nil, err
		}
		defer cl.Close()
		// The first record gets the metadata and a producer id.
		if err := cl.ProduceSync(ctx, &kgo.Record{}).FirstErr(); err != nil {
			return nil, err
		}
		writers[name] = &writer{cl: cl, values: measure.Payloads(1024, 1), latency: measure.NewHistogram()}
	}
	writing, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, w := range writers {
		wg.Go(func() { w.run(ctx, measure.NewPacer(rate), func(int64) bool { return writing.Err() == nil }) })
	}
	err := during()
	stop()
	wg.Wait()
	quantiles := map[string]*measure.Quantiles{}
	for name, w := range writers {
		if failed := w.err.Load(); failed != nil {
			return nil, *failed
		}
		quantiles[name] = measure.Summarize(w.latency)
	}
	return quantiles, err
}
