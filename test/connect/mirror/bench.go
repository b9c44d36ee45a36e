//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// targetRatio is how many times MirrorMaker 2's records per CPU second the mirror aims for.
const targetRatio = 3

func bench(ctx context.Context) error {
	if err := fill(ctx); err != nil {
		return err
	}
	rates := map[string]float64{}
	for side := range strings.FieldsSeq(*sides) {
		var err error
		if rates[side], err = measure(ctx, side); err != nil {
			return fmt.Errorf("%s: %w", side, err)
		}
	}
	if rates["go"] > 0 && rates["java"] > 0 {
		fmt.Printf("ratio %.1f (target %d)\n", rates["go"]/rates["java"], targetRatio)
	}
	return nil
}

// fill writes records with keys of 10 bytes and values of 100 to the source.
func fill(ctx context.Context) error {
	client := newClient(*sourceAddr, kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, nil, topic); err != nil {
		return err
	}
	value := make([]byte, 100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	var first kgo.FirstErrPromise
	for i := range *records {
		client.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Key: fmt.Appendf(nil, "%010d", i), Value: value}, first.Promise())
	}
	return cmp.Or(client.Flush(ctx), first.Err())
}

// measure returns a worker's records per CPU second, after half of the records have warmed it up.
func measure(ctx context.Context, side string) (float64, error) {
	w, err := startWorker(side, "disabled")
	if err != nil {
		return 0, err
	}
	defer w.Kill()
	err = putConnector(ctx, map[string]string{
		"connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector", "topics": topic,
		"source.cluster.alias": side, "source.cluster.bootstrap.servers": *sourceAddr, "target.cluster.bootstrap.servers": *targetAddr,
		"replication.factor": "1", "offset-syncs.topic.replication.factor": "1", "sync.topic.acls.enabled": "false",
	})
	if err != nil {
		return 0, err
	}
	var copied [2]int64
	var cpu [2]time.Duration
	var peak int64
	for i, goal := range []int64{*records / 2, *records} {
		if copied[i], err = awaitCopied(ctx, side+"."+topic, goal); err != nil {
			return 0, err
		}
		if cpu[i], peak, err = w.Usage(); err != nil {
			return 0, err
		}
	}
	rate := float64(copied[1]-copied[0]) / (cpu[1] - cpu[0]).Seconds()
	fmt.Printf("%-4s %8.0f records per CPU second (%d in %v; %v since the start), peak RSS %d MiB\n",
		side, rate, copied[1]-copied[0], cpu[1]-cpu[0], cpu[1], peak>>20)
	return rate, nil
}

// awaitCopied waits until a topic of the target has at least goal records, and returns how many.
func awaitCopied(ctx context.Context, name string, goal int64) (n int64, err error) {
	target := kadm.NewClient(newClient(*targetAddr))
	defer target.Close()
	err = await(ctx, "the copy", 5*patience, func() error {
		ends, err := target.ListEndOffsets(ctx, name)
		n = 0
		ends.Each(func(o kadm.ListedOffset) { n += max(0, o.Offset) })
		if err == nil && n < goal {
			err = fmt.Errorf("it has %d of %d records", n, goal)
		}
		return err
	})
	return n, err
}
