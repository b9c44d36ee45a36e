//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	keys      = 100
	burst     = 30 // records
	burstGap  = 500 * time.Millisecond
	delayMost = 3 * time.Second
	// poison begins the value of a record that the ordered group always releases.
	poison = "poison-"
)

func newClient(brokers string, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.DisableClientMetrics(), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }))...)
}

// create creates the topics and configures the groups.
func (t *fireTest) create(ctx context.Context) error {
	for _, name := range []string{topic, deadTopic} {
		if _, err := kadm.NewClient(t.client).CreateTopic(ctx, partitions, 3, nil, name); err != nil {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
	}
	for _, g := range groups {
		resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.name}
		for name, value := range g.configs() {
			resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
		}
		for _, broker := range t.client.SeedBrokers() { // each responds once it has applied the change
			resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(ctx, broker)
			if err == nil {
				err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
			}
			if err != nil {
				return fmt.Errorf("configure group %s: %w", g.name, err)
			}
		}
	}
	return nil
}

// produce writes jobs until stop is closed, and returns the end offsets. It retries each until it is
// acknowledged, so the topic holds no others.
func (t *fireTest) produce(ctx context.Context, random *rand.Rand, stop <-chan struct{}) (ends [partitions]int64, _ error) {
	for n := 0; ; n += burst {
		select {
		case <-stop:
			return ends, nil
		case <-time.After(burstGap):
		}
		jobs, records := make([]job, burst), make([]*kgo.Record, burst)
		for i := range jobs {
			jobs[i], records[i] = newJob(random, n+i)
		}
		ctx, cancel := context.WithTimeout(ctx, patience)
		err := t.client.ProduceSync(ctx, records...).FirstErr()
		if cancel(); err != nil {
			return ends, fmt.Errorf("produce: %w", err)
		}
		for i, r := range records {
			jobs[i].position, ends[r.Partition] = position{r.Partition, r.Offset}, r.Offset+1
		}
		if err := appendLines(filepath.Join(t.dir, jobsFile), jobs); err != nil {
			return ends, err
		}
	}
}

func newJob(random *rand.Rand, n int) (job, *kgo.Record) {
	j := job{Key: fmt.Sprint("key-", random.IntN(keys)), Value: strconv.Itoa(n)}
	if random.IntN(200) == 0 {
		j.Value = poison + j.Value
	}
	r := &kgo.Record{Topic: topic, Key: []byte(j.Key), Value: []byte(j.Value), Timestamp: time.Now().Truncate(time.Millisecond)}
	delay := upTo(random, delayMost).Truncate(time.Millisecond)
	switch due := r.Timestamp.Add(delay); random.IntN(40) {
	case 0:
		j.NotBefore, r.Headers = due, []kgo.RecordHeader{{Key: "moldau.deliver.at", Value: fmt.Append(nil, due.UnixMilli())}}
	case 1:
		j.NotBefore, r.Headers = due, []kgo.RecordHeader{{Key: "moldau.deliver.after", Value: []byte(delay.String())}}
	}
	return j, r
}

// finished returns nil if a group's start offsets have reached the ends. It uses a new client,
// because for this request franz-go would go on dialing a coordinator that has gone.
func (t *fireTest) finished(ctx context.Context, g group, ends [partitions]int64) error {
	client, err := newClient(t.brokers.Addresses())
	if err != nil {
		return err
	}
	defer client.Close()
	resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.name}}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	var starts [partitions]int64
	for _, described := range resp.Groups[0].Topics {
		for _, p := range described.Partitions {
			starts[p.Partition] = p.StartOffset
		}
	}
	if starts != ends {
		return fmt.Errorf("the start offsets are %v, and the end offsets %v", starts, ends)
	}
	return nil
}

// saveLetters copies the dead-letter topic to its file.
func (t *fireTest) saveLetters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := newClient(t.brokers.Addresses(), kgo.ConsumeTopics(deadTopic))
	if err != nil {
		return err
	}
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, deadTopic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	var total int
	ends.Each(func(end kadm.ListedOffset) { total += int(end.Offset) })
	var letters []letter
	for len(letters) < total {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read the dead letters: %w", err)
		}
		for r := range fetches.RecordsAll() {
			at := position{int32(numberHeader(r, "__dlq.errors.partition")), numberHeader(r, "__dlq.errors.offset")}
			letters = append(letters, letter{position: at, Value: string(r.Value), Built: r.Timestamp})
		}
	}
	return appendLines(filepath.Join(t.dir, lettersFile), letters)
}

// numberHeader returns -1, which is no job's partition or offset, if there is no such number.
func numberHeader(r *kgo.Record, name string) int64 {
	for _, h := range r.Headers {
		if n, err := strconv.ParseInt(string(h.Value), 10, 64); h.Key == name && err == nil {
			return n
		}
	}
	return -1
}
