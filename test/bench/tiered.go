package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

const offloadPoll = 100 * time.Millisecond

// A tieredStep does something with a whole topic, which has no transactions.
type tieredStep struct {
	*config
	cl          *kgo.Client
	first, next map[int32]int64

	size      int
	rate      float64
	bystander string
	rest      time.Duration
}

func runOffload(args []string) error { return runTieredStep("offload", args, (*tieredStep).offload) }

func runCold(args []string) error { return runTieredStep("cold", args, (*tieredStep).read) }

func runTieredStep(name string, args []string, step func(*tieredStep, context.Context) (*measure.Result, error)) error {
	s := &tieredStep{config: newConfig(name)}
	s.IntVar(&s.size, "size", 1024, "bytes of the values that the topic has")
	s.Float64Var(&s.rate, "rate", 0, "records a second written to -bystander, before and during the step")
	s.StringVar(&s.bystander, "bystander", "bystander", "an existing topic")
	s.DurationVar(&s.rest, "rest", 5*time.Second, "how long to write before the step")
	ctx, cancel, err := s.parse(args)
	if err != nil {
		return err
	}
	defer cancel()
	if s.first, s.next, err = s.bounds(ctx); err != nil {
		return err
	}
	if s.cl, err = s.client(); err != nil {
		return err
	}
	defer s.cl.Close()
	r, err := s.withBystander(ctx, func() (*measure.Result, error) { return step(s, ctx) })
	if err != nil {
		return err
	}
	return r.Print()
}

// withBystander runs the step, and with -rate adds a producer's latencies to its result.
func (s *tieredStep) withBystander(ctx context.Context, step func() (*measure.Result, error)) (r *measure.Result, _ error) {
	if s.rate == 0 {
		return step()
	}
	topics := map[string]string{s.bystander: s.bystander}
	atRest, err := s.writeDuring(ctx, topics, s.rate, func() error { return sleep(ctx, s.rest) })
	if err != nil {
		return nil, err
	}
	during, err := s.writeDuring(ctx, topics, s.rate, func() (err error) {
		r, err = step()
		return err
	})
	if err != nil {
		return nil, err
	}
	r.Extra["p99_us_at_rest"] = atRest[s.bystander].P99
	r.Extra["p99_us_during"] = during[s.bystander].P99
	return r, nil
}

func (s *tieredStep) records() (n int64) {
	for p, first := range s.first {
		n += s.next[p] - first
	}
	return n
}

// offload turns tiering on, and returns when the leaders' disks have no record of the topic.
func (s *tieredStep) offload(ctx context.Context) (*measure.Result, error) {
	if err := measure.TouchFreeMemory(s.records() * int64(s.size)); err != nil {
		return nil, err
	}
	admin := kadm.NewClient(s.cl)
	meter := s.meter()
	responses, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{
		{Name: "remote.storage.enable", Value: new("true")},
		{Name: "local.retention.ms", Value: new("1")},
	}, s.topic)
	if err != nil {
		return nil, err
	}
	if r := responses[0]; r.Err != nil {
		return nil, fmt.Errorf("tiering %s: %w: %s", s.topic, r.Err, r.ErrMessage)
	}
	for local := true; local; {
		if err := sleep(ctx, offloadPoll); err != nil {
			return nil, fmt.Errorf("topic %s still has local records: %w", s.topic, err)
		}
		starts, err := admin.ListLocalLogStartOffsets(ctx, s.topic)
		if err := errors.Join(err, starts.Error()); err != nil {
			return nil, err
		}
		local = false
		starts.Each(func(o kadm.ListedOffset) { local = local || o.Offset < s.next[o.Partition] })
	}
	return meter.Finish(s.records(), s.records()*int64(s.size)), nil
}

// read reads the topic with one consumer that has default settings.
func (s *tieredStep) read(ctx context.Context) (*measure.Result, error) {
	from := map[int32]kgo.Offset{}
	for p, offset := range s.first {
		from[p] = kgo.NewOffset().At(offset)
	}
	meter := s.meter()
	cl, err := s.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: from}))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	var records int64
	var first time.Duration
	for want := s.records(); records < want; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		if records == 0 {
			first = time.Since(meter.Start)
		}
		records += int64(fetches.NumRecords())
	}
	r := meter.Finish(records, records*int64(s.size))
	r.Extra["first_record_ms"] = measure.Round(first.Seconds() * 1e3)
	return r, nil
}
