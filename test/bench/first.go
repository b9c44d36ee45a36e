package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runFirst reads the first batch of each of -partitions partitions. The broker need not be up yet.
func runFirst(args []string) error {
	const retry = 20 * time.Millisecond
	c := newConfig("first")
	ctx, cancel, err := c.parse(args)
	if err != nil {
		return err
	}
	defer cancel()
	m := c.meter()
	for askVersions(c.brokers) != nil {
		if err := sleep(ctx, retry); err != nil {
			return fmt.Errorf("the broker did not respond: %w", err)
		}
	}
	cl, err := c.client(kgo.ConsumeTopics(c.topic), kgo.MetadataMinAge(retry), kgo.RetryBackoffFn(func(int) time.Duration { return retry }))
	if err != nil {
		return err
	}
	defer cl.Close()
	served := map[int32]bool{}
	for len(served) < c.partitions {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("after %d partitions: %w", len(served), err)
		}
		var done []int32
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) > 0 {
				served[p.Partition] = true
				done = append(done, p.Partition)
			}
		})
		cl.PauseFetchPartitions(map[string][]int32{c.topic: done})
	}
	return m.Finish(int64(len(served)), 0).Print()
}
