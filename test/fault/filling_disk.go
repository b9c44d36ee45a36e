//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/test/harness/history"
)

// Left alone, the disk would be full after fillSteps steps of fillPause.
const (
	fillSteps = 400
	fillPause = 100 * time.Millisecond
)

// fillingDisk writes only to the partitions that begin on the second of three disks: twice its size,
// or half of it while a foreign file takes all of it.
func (s *stage) fillingDisk(ctx context.Context, brokers int, foreign bool) error {
	r := s.newRun(0)
	dir := r.cluster.Node(2).Data
	r.cluster.Nodes = r.cluster.Nodes[:brokers]
	r.load.Brokers = r.load.Brokers[:brokers]
	r.load.Options = nil
	defer r.cluster.KillAll()
	if err := r.cluster.StartAll(ctx); err != nil {
		return err
	}
	hot, count, err := r.fill(ctx, dir, foreign)
	if err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	r.cluster.KillAll()
	if err := r.cluster.StartAll(ctx); err != nil {
		return err
	}
	if err := r.readFlood(ctx, hot, count); err != nil {
		return fmt.Errorf("reading: %w", err)
	}
	fmt.Printf("ok     brokers: %d, foreign file: %t: wrote %d MB without a rejection, and read it back after a kill\n",
		brokers, foreign, hot*count*smallDiskValueBytes/1e6)
	return r.cluster.StopAll()
}

// fill returns to how many partitions it has written, and how many records to each.
func (r *run) fill(ctx context.Context, dir string, foreign bool) (written, count int64, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	cl, err := r.load.Client(
		kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordDeliveryTimeout(recoveryMax),
		kgo.WithLogger(kgo.BasicLogger(rejections(fail), kgo.LogLevelDebug, nil)),
	)
	if err != nil {
		return 0, 0, err
	}
	defer cl.Close()
	var disk syscall.Statfs_t
	hot, err := createAndFind(ctx, kadm.NewClient(cl), dir)
	if err := errors.Join(err, syscall.Statfs(dir, &disk)); err != nil {
		return 0, 0, err
	}
	stepBytes := int64(disk.Blocks) * int64(disk.Bsize) / fillSteps
	steps, recordBytes := int64(2*fillSteps), stepBytes
	file := filepath.Join(dir, "foreign")
	defer os.Remove(file)
	if foreign {
		steps, recordBytes = fillSteps*5/4, stepBytes*2/5
	}
	acknowledged := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
		}
	}
	for step := int64(1); step <= steps && kclient.Sleep(ctx, fillPause); step++ {
		for ; count*int64(len(hot))*smallDiskValueBytes < step*recordBytes; count++ {
			for _, p := range hot {
				cl.Produce(ctx, &kgo.Record{Partition: p, Value: history.Value(history.ID{Partition: p, Seq: count}, smallDiskValueBytes)}, acknowledged)
			}
		}
		if foreign {
			acknowledged(nil, lengthen(file, stepBytes))
		}
	}
	return int64(len(hot)), count, errors.Join(cl.Flush(ctx), context.Cause(ctx))
}

// createAndFind creates the topic, and returns its partitions in dir.
func createAndFind(ctx context.Context, adm *kadm.Client, dir string) ([]int32, error) {
	const perDisk = 6
	if _, err := adm.CreateTopic(ctx, 3*perDisk, 1, nil, topic); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, recoveryMax)
	defer cancel()
	for {
		var found []int32
		all, err := adm.DescribeAllLogDirs(ctx, nil)
		for _, dirs := range all {
			dirs[dir].Topics.Each(func(p kadm.DescribedLogDirPartition) { found = append(found, p.Partition) })
		}
		if len(found) == perDisk {
			return found, nil
		}
		if !kclient.Sleep(ctx, fillPause) {
			return nil, errors.Join(fmt.Errorf("%s has the partitions %v", dir, found), err)
		}
	}
}

// lengthen appends to a file as far as its disk allows.
func lengthen(file string, by int64) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, by)); !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	return nil
}

// rejections finds in a client's log the writes that a full disk has rejected, which it retries in silence.
type rejections func(error)

func (fail rejections) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(kerr.KafkaStorageError.Message)) {
		fail(fmt.Errorf("a write was rejected: %s", line))
	}
	return len(line), nil
}
