//go:build linux

package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// queue names the share group and its user.
	queue = "workers"
	// releaseEvery is the period of the jobs that fail once, and so leave gaps among the accepted ones.
	releaseEvery = 7
	// jobKeyBytes does for jobsTopic what memoBytes does for legsTopic.
	jobKeyBytes = 6 << 10
)

func (o *original) submitJobs(ctx context.Context) error {
	cl, err := o.client(bankUser)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, cl.Close)
	for n := 0; sleep(ctx, 20*time.Millisecond) == nil; n++ {
		name := []byte(strconv.Itoa(n))
		cl.Produce(ctx, &kgo.Record{Topic: jobsTopic, Key: []byte(noise(jobKeyBytes)), Value: name}, func(r *kgo.Record, err error) {
			if err == nil {
				o.ledger.noteRecord(r)
			}
		})
	}
	return nil
}

// outcomes says of each partition whether all acknowledgements have succeeded since the last take.
// franz-go reports no offsets.
type outcomes struct {
	mu struct {
		sync.Mutex
		succeeded map[int32]bool
	}
}

func (o *outcomes) note(_ *kgo.Client, results kgo.ShareAckResults) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range results {
		succeeded, seen := o.mu.succeeded[r.Partition]
		o.mu.succeeded[r.Partition] = r.Err == nil && (succeeded || !seen)
	}
}

func (o *outcomes) take() map[int32]bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	taken := o.mu.succeeded
	o.mu.succeeded = map[int32]bool{}
	return taken
}

// work does jobs until ctx ends.
func (o *original) work(ctx context.Context) error {
	var acks outcomes
	acks.take()
	cl, err := o.client(queue, kgo.ShareGroup(queue), kgo.ConsumeTopics(jobsTopic), kgo.ShareAckCallback(acks.note))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, cl.Close)
	for sleep(ctx, 100*time.Millisecond) == nil {
		accepted := o.doJobs(ctx, cl, cl.PollFetches(ctx).Records())
		if cl.FlushAcks(ctx) != nil {
			break // ctx has ended
		}
		succeeded := acks.take()
		accepted = slices.DeleteFunc(accepted, func(p position) bool { return !succeeded[p.index] })
		o.ledger.note(func(p *promises) { p.accepted = append(p.accepted, accepted...) })
	}
	return nil
}

// doJobs accepts a job only once its receipt is acknowledged.
func (o *original) doJobs(ctx context.Context, cl *kgo.Client, jobs []*kgo.Record) (accepted []position) {
	var receipts []*kgo.Record
	jobOf := map[*kgo.Record]*kgo.Record{}
	for _, job := range jobs {
		if job.Offset%releaseEvery == 0 && job.DeliveryCount() == 1 {
			job.Ack(kgo.AckRelease)
			continue
		}
		receipt := &kgo.Record{Topic: receiptsTopic, Value: job.Value}
		receipts = append(receipts, receipt)
		jobOf[receipt] = job
	}
	for _, result := range cl.ProduceSync(ctx, receipts...) {
		job := jobOf[result.Record]
		if result.Err != nil {
			job.Ack(kgo.AckRelease)
			continue
		}
		o.ledger.noteRecord(result.Record)
		job.Ack(kgo.AckAccept)
		accepted = append(accepted, positionOf(job))
	}
	return accepted
}

// checkQueue checks that every job without a receipt is delivered, and none that was accepted before the mark.
func (d *drill) checkQueue(ctx context.Context) error {
	due, err := d.dueJobs(ctx)
	if err != nil {
		return err
	}
	cl, err := d.client(queue, kgo.ShareGroup(queue), kgo.ConsumeTopics(jobsTopic))
	if err != nil {
		return err
	}
	defer cl.Close()
	for len(due) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("the jobs in %v are not delivered: %w", slices.Collect(maps.Keys(due)), err)
		}
		for job := range fetches.RecordsAll() {
			if slices.Contains(d.mark.accepted, positionOf(job)) {
				return fmt.Errorf("the job in %v was accepted before point %d, and is delivered again", positionOf(job), d.mark.point)
			}
			job.Ack(kgo.AckAccept)
			delete(due, positionOf(job))
		}
	}
	return nil
}

// dueJobs adds a job to each partition, and returns those and the restored ones that have no receipt.
func (d *drill) dueJobs(ctx context.Context) (map[position]bool, error) {
	cl, err := d.client(bankUser, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	due := map[position]bool{}
	for index := range partitions[jobsTopic] {
		job := &kgo.Record{Topic: jobsTopic, Partition: index, Value: []byte("new")}
		if err := cl.ProduceSync(ctx, job).FirstErr(); err != nil {
			return nil, err
		}
		if end := d.ends[partitionOf(job)]; job.Offset != end {
			return nil, fmt.Errorf("a new record is in %v, and the partition ended at %d", positionOf(job), end)
		}
		due[positionOf(job)] = true
	}
	done := map[string]bool{}
	for _, receipt := range d.committed.of(receiptsTopic) {
		done[string(receipt.Value)] = true
	}
	for _, job := range d.committed.of(jobsTopic) {
		if !done[string(job.Value)] {
			due[positionOf(job)] = true
		}
		delete(done, string(job.Value))
	}
	if len(done) > 0 {
		return nil, fmt.Errorf("the jobs %v are missing, and have receipts", slices.Sorted(maps.Keys(done)))
	}
	return due, nil
}
