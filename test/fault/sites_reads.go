//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

const (
	// rackTopic is what the consumers read. It has the cluster's default settings.
	rackTopic = "racks"
	// A bulk write is large beside the heartbeats and the load that also cross the links.
	bulkRecords, bulkRecordSize = 8, 256 << 10 // per partition
	bulkSize                    = partitions * bulkRecords * bulkRecordSize
	// promptMax is half of replica.fetch.wait.max.ms, which is how late a quiet follower would
	// learn of a commit if its leader did not tell it.
	promptMax = 250 * time.Millisecond
)

// checkRackReads runs before the load, while the links carry little else and partitions are quiet.
func (r *sitesRun) checkRackReads(ctx context.Context) (err error) {
	r.writer, err = r.load.Client(kgo.DefaultProduceTopic(rackTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	if _, err := kadm.NewClient(r.writer).CreateTopic(ctx, partitions, -1, nil, rackTopic); err != nil {
		return err
	}
	if err := r.cluster.Await(ctx, "the preferred site leads", r.checkPlacement); err != nil {
		return err
	}
	if err := r.write(ctx, bulkRecords, bulkRecordSize); err != nil {
		return err
	}
	// A consumer that names a rack without brokers shows that the links are really counted.
	control, share, err := r.readBulk(ctx, r.commands[0], "elsewhere")
	if err != nil {
		return err
	}
	if control.stop(); share < 1 {
		return fmt.Errorf("only %.2f of the topic crossed the links to a consumer without a replica in its rack", share)
	}
	fmt.Printf("ok     %s in a rack without brokers: %.2f of the topic came from other sites\n", control.name, share)
	for _, command := range r.commands {
		c, share, err := r.readBulk(ctx, command, rack(consumerSite))
		if err != nil {
			return err
		}
		if r.consumers = append(r.consumers, c); share > 0.1 {
			return fmt.Errorf("%s got %.2f of the topic from other sites", c.name, share)
		}
		fmt.Printf("ok     %s in %s: %.3f of the topic came from other sites\n", c.name, rack(consumerSite), share)
	}
	return r.checkPrompt(ctx)
}

// checkPlacement fails unless every partition has a replica in each site and is led in leaderSite.
func (r *sitesRun) checkPlacement(ctx context.Context) error {
	topics, err := kadm.NewClient(r.writer).ListTopics(ctx, rackTopic)
	if err := errors.Join(err, topics.Error()); err != nil {
		return err
	}
	for _, p := range topics[rackTopic].Partitions {
		if p.Leader != leaderSite || len(p.ISR) != nodes.Count {
			return fmt.Errorf("partition %d has leader %d and in-sync replicas %v", p.Partition, p.Leader, p.ISR)
		}
	}
	return nil
}

// readBulk has a new consumer in consumerSite read the topic. It returns the bytes that entered the
// site meanwhile, relative to the topic's size.
func (r *sitesRun) readBulk(ctx context.Context, command, rack string) (*rackConsumer, float64, error) {
	before := r.network.received(consumerSite)
	c, err := r.startConsumer(ctx, consumerSite, command, rack)
	return c, float64(r.network.received(consumerSite)-before) / bulkSize, err
}

// startConsumer returns once the new consumer has read the topic.
func (r *sitesRun) startConsumer(ctx context.Context, site int32, command, rack string) (*rackConsumer, error) {
	fill := strings.NewReplacer("{brokers}", r.cluster.Addresses(), "{topic}", rackTopic, "{rack}", rack)
	c, err := startRackConsumer(site, fill.Replace(command), r.dir)
	if err != nil {
		return nil, err
	}
	if _, err := c.await(ctx, r.ends); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

// checkPrompt writes single records to quiet partitions, and compares when each consumer gets them
// with when they were acknowledged. The consumers' own fetches wait for much longer than promptMax.
func (r *sitesRun) checkPrompt(ctx context.Context) error {
	delays := make([][]time.Duration, len(r.consumers))
	for i := range 11 {
		if err := pause(ctx, 300*time.Millisecond); err != nil {
			return err
		}
		if err := r.produce(ctx, &kgo.Record{Partition: int32(i % partitions), Value: []byte("quiet")}); err != nil {
			return err
		}
		acked := time.Now()
		for j, c := range r.consumers {
			got, err := c.await(ctx, r.ends)
			if err != nil {
				return err
			}
			delays[j] = append(delays[j], got.Sub(acked).Round(time.Millisecond))
		}
	}
	for j, c := range r.consumers {
		slices.Sort(delays[j])
		median := delays[j][len(delays[j])/2]
		if median > promptMax {
			return fmt.Errorf("%s gets the records of quiet partitions %v after their acknowledgement", c.name, delays[j])
		}
		fmt.Printf("ok     %s on quiet partitions: records arrive %v after their acknowledgement, at most %v\n", c.name, median, slices.Max(delays[j]))
	}
	return nil
}

// checkLocalAgain checks that the consumers return to their own site after the faults. A write then
// enters the site once, for its replica, and not once more for each consumer.
func (r *sitesRun) checkLocalAgain(ctx context.Context) error {
	var copies float64
	err := r.cluster.Await(ctx, "the consumers read from their own site again", func(context.Context) error {
		before := r.network.received(consumerSite)
		if err := errors.Join(r.write(ctx, bulkRecords, bulkRecordSize), r.awaitConsumers(ctx)); err != nil {
			return err
		}
		if copies = float64(r.network.received(consumerSite)-before) / bulkSize; copies > 1.5 {
			return fmt.Errorf("a write entered their site %.2f times", copies)
		}
		return nil
	})
	if err == nil {
		fmt.Printf("ok     after the faults, a write enters %s %.2f times for its replica and %d consumers\n", rack(consumerSite), copies, len(r.consumers))
	}
	return err
}

// write writes count records of the given size to every partition.
func (r *sitesRun) write(ctx context.Context, count, size int) error {
	var records []*kgo.Record
	for i := range count * partitions {
		records = append(records, &kgo.Record{Partition: int32(i % partitions), Value: make([]byte, size)})
	}
	return r.produce(ctx, records...)
}

func (r *sitesRun) produce(ctx context.Context, records ...*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryMax)
	defer cancel()
	if err := r.writer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("writing to %s: %w", rackTopic, err)
	}
	for _, record := range records {
		r.ends[record.Partition] = max(r.ends[record.Partition], record.Offset+1)
	}
	return nil
}

func (r *sitesRun) awaitConsumers(ctx context.Context) error {
	for _, c := range r.consumers {
		if _, err := c.await(ctx, r.ends); err != nil {
			return err
		}
	}
	return nil
}

func (r *sitesRun) stopClients() {
	for _, c := range r.consumers {
		c.stop()
	}
	if r.writer != nil {
		r.writer.Close()
	}
}
