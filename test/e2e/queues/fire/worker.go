//go:build linux

package main

import (
	"context"
	"flag"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A worker processes records until it is killed.
type worker struct {
	client  *kgo.Client
	journal string
	ordered bool
	serial  int
	watch   *fetchWatch

	mu sync.Mutex
	// outcomes says of each partition whether all responses to the acknowledgements of this poll were
	// successes. franz-go reports no offsets.
	outcomes map[int32]bool
}

func runWorker(ctx context.Context, args []string) (err error) {
	flags := flag.NewFlagSet("worker", flag.ExitOnError)
	brokers := flags.String("brokers", "", "the addresses of the brokers, comma-separated")
	index := flags.Int("group", 0, "the index of the group")
	strict := flags.Bool("strict", false, "whether to use the acquire mode record_limit, without prefetching")
	w := &worker{watch: newFetchWatch(), outcomes: map[int32]bool{}}
	flags.StringVar(&w.journal, "journal", "", "the file to write")
	if err := flags.Parse(args); err != nil {
		return err
	}
	w.ordered = groups[*index].ordered
	opts := []kgo.Opt{
		kgo.ShareGroup(groups[*index].name), kgo.ConsumeTopics(topic), kgo.ShareMaxRecords(10), kgo.FetchMaxWait(400 * time.Millisecond),
		kgo.ShareAckCallback(w.noteOutcomes), kgo.Dialer(w.watch.dial),
	}
	if *strict {
		opts = append(opts, kgo.ShareMaxRecordsStrict())
	}
	if w.client, err = newClient(*brokers, opts...); err != nil {
		return err
	}
	for err == nil {
		fetches := w.client.PollFetches(ctx)
		fetches.EachError(func(_ string, partition int32, err error) { logf("fetch of partition %d: %v", partition, err) })
		if err = ctx.Err(); err == nil && fetches.NumRecords() > 0 {
			err = w.process(ctx, fetches.Records())
		}
	}
	return err
}

// process journals each step before it takes the next.
func (w *worker) process(ctx context.Context, records []*kgo.Record) (err error) {
	deliveries := make([]delivery, len(records))
	for i, r := range records {
		d := &deliveries[i]
		*d = delivery{position: position{r.Partition, r.Offset}, Serial: w.serial, Value: string(r.Value), Count: r.DeliveryCount()}
		if d.Asked, d.Received, err = w.watch.times(r); err != nil {
			return err
		}
		w.serial++
	}
	if err := appendLines(w.journal, deliveries); err != nil {
		return err
	}
	time.Sleep(workTime())
	for i := range deliveries {
		deliveries[i].Ack, deliveries[i].Sent = w.decide(deliveries[i].Value), time.Now()
	}
	if err := appendLines(w.journal, deliveries); err != nil {
		return err
	}
	for i, r := range records {
		r.Ack(statuses[deliveries[i].Ack])
	}
	if err := w.client.FlushAcks(ctx); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range deliveries {
		deliveries[i].Confirmed, deliveries[i].Settled = w.outcomes[deliveries[i].Partition], time.Now()
	}
	clear(w.outcomes)
	return appendLines(w.journal, deliveries)
}

var statuses = map[string]kgo.AckStatus{accept: kgo.AckAccept, release: kgo.AckRelease, reject: kgo.AckReject}

// workTime is now and then longer than the locks last.
func workTime() time.Duration {
	if rand.N(100) == 0 {
		return lockDuration + rand.N(2*time.Second)
	}
	return rand.N(50 * time.Millisecond)
}

func (w *worker) decide(value string) string {
	switch n := rand.N(100); {
	case n < 8, w.ordered && strings.HasPrefix(value, poison):
		return release
	case n < 10:
		return reject
	}
	return accept
}

func (w *worker) noteOutcomes(_ *kgo.Client, results kgo.ShareAckResults) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range results {
		ok, seen := w.outcomes[r.Partition]
		w.outcomes[r.Partition] = r.Err == nil && (ok || !seen)
		if r.Err != nil {
			logf("acknowledgement in partition %d: %v", r.Partition, r.Err)
		}
	}
}
