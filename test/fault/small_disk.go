//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/history"
)

const (
	smallDiskFactor     = 10 // the size of the topic over that of the disk
	smallDiskValueBytes = 10_000
)

// smallDisk writes a tiered topic that is far larger than the only node's disk, and reads it back.
func (s *stage) smallDisk(ctx context.Context) error {
	r := s.newRun(0)
	r.cluster.Nodes = r.cluster.Nodes[:1]
	r.load.Brokers = r.load.Brokers[:1]
	r.load.Options = nil
	var disk syscall.Statfs_t
	if err := syscall.Statfs(r.cluster.Node(1).Data, &disk); err != nil {
		return err
	}
	diskBytes := int64(disk.Blocks) * int64(disk.Bsize)
	perPartition := smallDiskFactor*diskBytes/smallDiskValueBytes/partitions + 1
	defer r.cluster.KillAll()
	if err := r.cluster.StartAll(ctx); err != nil {
		return err
	}
	begun := time.Now()
	if err := r.flood(ctx, perPartition); err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	fmt.Printf("ok     wrote %d MB through a disk of %d MB in %v\n",
		perPartition*partitions*smallDiskValueBytes/1e6, diskBytes/1e6, time.Since(begun).Round(time.Second))
	r.cluster.KillAll()
	if err := r.cluster.StartAll(ctx); err != nil {
		return err
	}
	begun = time.Now()
	if err := r.readFlood(ctx, partitions, perPartition); err != nil {
		return fmt.Errorf("reading: %w", err)
	}
	fmt.Printf("ok     read it back after a kill, once and in order, in %v\n", time.Since(begun).Round(time.Second))
	return errors.Join(r.cluster.StopAll(), r.cluster.Sound(), r.verifyBucket(ctx))
}

// flood creates the topic, and writes count records to each partition as fast as the node takes them.
func (r *run) flood(ctx context.Context, count int64) error {
	cl, err := r.load.Client(
		kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedBytes(32<<20),
	)
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 1, map[string]*string{"remote.storage.enable": new("true")}, topic); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stalled := time.AfterFunc(recoveryMax, func() { fail(fmt.Errorf("no acknowledgement for %v", recoveryMax)) })
	defer stalled.Stop()
	acknowledged := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
		}
		stalled.Reset(recoveryMax)
	}
	for n := int64(0); n < count*partitions && ctx.Err() == nil; n++ {
		id := history.ID{Partition: int32(n % partitions), Seq: n / partitions}
		cl.Produce(ctx, &kgo.Record{Partition: id.Partition, Value: history.Value(id, smallDiskValueBytes)}, acknowledged)
	}
	return errors.Join(cl.Flush(ctx), context.Cause(ctx))
}

// readFlood checks the records of flood as they arrive, because they do not fit into memory. It
// expects count records in each of so many partitions.
func (r *run) readFlood(ctx context.Context, written, count int64) error {
	cl, err := r.load.Client(kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	next := map[int32]int64{}
	for left := count * written; left > 0; {
		polling, cancel := context.WithTimeout(ctx, recoveryMax)
		fetches := cl.PollFetches(polling)
		cancel()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("at offsets %v of %d: %w", next, count, err)
		}
		for rec := range fetches.RecordsAll() {
			want := next[rec.Partition]
			if id, intact := history.Open(rec.Partition, rec.Value); !intact || id.Seq != want || rec.Offset != want || want == count {
				return fmt.Errorf("partition %d has %+v (intact: %t) at offset %d, where record %d of %d is due", rec.Partition, id, intact, rec.Offset, want, count)
			}
			next[rec.Partition]++
			left--
		}
	}
	return nil
}
