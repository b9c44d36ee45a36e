//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 4
	valueBytes = 100
)

// input is a topic of records with uniformly random keys, one for each millisecond of event time.
type input struct {
	topic         string
	records, keys int
}

type workload struct {
	name        string
	topology    string
	inputs      []input
	exactlyOnce bool
	// commit is the commit interval of both sides. It decides how many updates a table coalesces.
	commit time.Duration
	// resume kills the worker after half of the input, and measures its next start.
	resume bool
	target float64 // the ratio of records per CPU second to reach, or 0
}

var (
	long     = []input{{"long", 6_000_000, 100_000}}
	fewKeys  = []input{{"few-keys", 3_000_000, 100_000}}
	manyKeys = []input{{"many-keys", 2_000_000, 1_000_000}}
	twoSides = []input{{"left", 1_000_000, 100_000}, {"right", 1_000_000, 100_000}}
	twoLarge = []input{{"large-left", 1_000_000, 1_000_000}, {"large-right", 1_000_000, 1_000_000}}
	busyKeys = []input{{"busy-keys", 600_000, 20_000}}
)

var workloads = []workload{
	{name: "map", topology: "map", inputs: long, commit: time.Second, target: 3},
	{name: "count-100k", topology: "count", inputs: fewKeys, commit: time.Second, target: 5},
	{name: "count-1m", topology: "count", inputs: manyKeys, commit: time.Second, target: 3},
	{name: "join", topology: "join", inputs: twoSides, commit: time.Second, target: 2},
	{name: "join-large", topology: "long-join", inputs: twoLarge, commit: time.Second},
	{name: "sliding", topology: "sliding", inputs: busyKeys, commit: time.Second},
	{name: "exactly-once", topology: "count", inputs: fewKeys, exactlyOnce: true, commit: 100 * time.Millisecond, target: 4},
	{name: "resume", topology: "count", inputs: manyKeys, exactlyOnce: true, commit: 100 * time.Millisecond, resume: true},
}

// write creates and fills the topic, unless an earlier workload has.
func (in input) write(ctx context.Context, client *kgo.Client, start time.Time) error {
	_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, nil, in.topic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	} else if err != nil {
		return fmt.Errorf("create topic %s: %w", in.topic, err)
	}
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(in.topic))), 0))
	pool := make([]byte, 1<<20)
	for i := range pool {
		pool[i] = byte(random.Uint32())
	}
	sent := kgo.AbortingFirstErrPromise(client)
	for i := range in.records {
		client.Produce(ctx, &kgo.Record{
			Topic:     in.topic,
			Key:       fmt.Appendf(nil, "key-%07d", random.IntN(in.keys)),
			Value:     pool[random.IntN(len(pool)-valueBytes):][:valueBytes],
			Timestamp: start.Add(time.Duration(i) * time.Millisecond),
		}, sent.Promise())
	}
	return sent.Err()
}
