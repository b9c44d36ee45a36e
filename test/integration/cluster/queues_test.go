package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func accept(*kgo.Record) kgo.AckStatus { return kgo.AckAccept }

// runWorkers runs n workers until the group has no lag. handle is called for one record at a time.
func (c *queueCluster) runWorkers(n int, handle func(*kgo.Record) kgo.AckStatus) {
	ctx, stop := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	var mu sync.Mutex
	defer running.Wait()
	defer stop()
	for range n {
		client := c.worker(kgo.ShareMaxRecords(20), kgo.ShareMaxRecordsStrict())
		running.Go(func() {
			defer client.Close()
			for ctx.Err() == nil {
				for _, r := range client.PollFetches(ctx).Records() {
					mu.Lock()
					status := handle(r)
					mu.Unlock()
					r.Ack(status)
				}
			}
		})
	}
	c.awaitLag(0)
}

func TestWorkersShareOnePartition(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.record.lock.duration.ms=60000")
		c.Produce(numbered(3000, 7)...)
		seen := make(map[int64]int)
		c.runWorkers(4, func(r *kgo.Record) kgo.AckStatus {
			seen[r.Offset]++
			return kgo.AckAccept
		})
		for offset := range int64(3000) {
			if seen[offset] != 1 {
				t.Fatalf("offset %d was delivered %d times", offset, seen[offset])
			}
		}
	})
}

func TestRetriesEndInTheDeadLetterTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 3, 3, "share.delivery.count.limit=3", "share.retry.backoff=100ms,300ms", "errors.deadletterqueue.topic.name=dead", "share.record.lock.duration.ms=60000")
		records := numbered(30, 30)
		records[4].Headers = []kgo.RecordHeader{{Key: "trace", Value: []byte("abc")}}
		c.Produce(records...)
		var attempts []time.Time
		c.runWorkers(2, func(r *kgo.Record) kgo.AckStatus {
			switch string(r.Value) {
			case "4":
				attempts = append(attempts, time.Now())
				return kgo.AckRelease
			case "5", "6", "7":
				return kgo.AckReject
			}
			return kgo.AckAccept
		})
		for i := 1; i < len(attempts); i++ { // a busy machine only makes these longer
			if waited := attempts[i].Sub(attempts[i-1]); waited < 100*time.Millisecond {
				t.Errorf("attempt %d came after %v", i+1, waited)
			}
		}
		letters, reader := make(map[string]string), c.NewClient(kgo.ConsumeTopics("dead"))
		for len(letters) < 4 {
			for _, r := range c.poll(reader) {
				i, _ := strconv.Atoi(string(r.Value))
				if from := fmt.Sprint(group, topic, records[i].Partition, records[i].Offset); from != fmt.Sprint(header(r, "__dlq.errors.group"),
					header(r, "__dlq.errors.topic"), header(r, "__dlq.errors.partition")+" "+header(r, "__dlq.errors.offset")) {
					t.Errorf("letter %s is from %s, but has %v", r.Value, from, r.Headers)
				}
				letters[string(r.Key)] = header(r, "trace") + "|" + header(r, "__dlq.errors.message")
				if i == 4 {
					letters[string(r.Key)] += "|" + header(r, "__dlq.errors.delivery.count")
				}
			}
		}
		if letters["key-4"] != "abc|delivery count limit reached|3" || letters["key-7"] != "|rejected by the consumer" {
			t.Errorf("got %v", letters)
		}
	})
}

func TestWorkerGoesOnAfterALateAcknowledgement(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.record.lock.duration.ms=1000", "errors.deadletterqueue.topic.name=missing")
		c.Produce(numbered(1, 1)...)
		results := make(chan error, 1)
		late := c.worker(kgo.ShareMaxRecordsStrict(), kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) {
			select {
			case results <- r.Error():
			default:
			}
		}))
		held := c.poll(late)[0]
		other := c.worker(kgo.ShareMaxRecordsStrict())
		c.poll(other)[0].Ack(kgo.AckReject) // it has expired, and now stays unfinished for want of its dead-letter topic
		other.Close()
		held.Ack(kgo.AckAccept)
		c.Must(late.FlushAcks(c.ctx))
		if err := <-results; !errors.Is(err, kerr.InvalidRecordState) {
			t.Fatalf("the late acknowledgement has the result %v", err)
		}
		for range 3 { // a fetch may have been on its way
			c.Produce(numbered(1, 1)...)
			c.work(late, 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckAccept })
		}
	})
}

func TestRecordWaitsForItsDeadLetterTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "errors.deadletterqueue.topic.name=later")
		c.Produce(numbered(1, 1)...)
		worker := c.worker()
		c.work(worker, 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		c.Must(c.Crash())
		c.Must(c.Restart(c.ctx))
		c.awaitLag(1)
		_, err := kadm.NewClient(c.Client).CreateTopic(c.ctx, 1, 1, nil, "later")
		c.Must(err)
		c.runWorkers(1, func(r *kgo.Record) kgo.AckStatus {
			t.Errorf("offset %d came again", r.Offset)
			return kgo.AckAccept
		})
		if got := c.poll(c.NewClient(kgo.ConsumeTopics("later"))); string(got[0].Value) != "0" {
			t.Errorf("got %q", got[0].Value)
		}
	})
}

func TestKeyOrder(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.key.order.enable=true", "share.partition.max.waiting.records=100", "share.delivery.count.limit=10", "share.record.lock.duration.ms=60000")
		c.Produce(numbered(1000, 25)...)
		next := make(map[string]int)
		c.runWorkers(4, func(r *kgo.Record) kgo.AckStatus {
			if i, _ := strconv.Atoi(string(r.Value)); i/25 != next[string(r.Key)] {
				t.Errorf("record %d of %s came while number %d was due", i/25, r.Key, next[string(r.Key)])
			}
			if r.Offset%7 == 0 && r.DeliveryCount() == 1 {
				return kgo.AckRelease
			}
			next[string(r.Key)]++
			return kgo.AckAccept
		})
		if next["key-0"] != 40 || next["key-24"] != 40 {
			t.Errorf("got %v", next)
		}
	})
}

func TestDelayedRecordsDoNotHoldOthersBack(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.delay.enable=true")
		due := time.Now().Add(2 * time.Second).Truncate(time.Millisecond)
		records := numbered(4, 4)
		records[0].Headers = []kgo.RecordHeader{{Key: "moldau.deliver.after", Value: []byte("24h")}}
		records[1].Headers = []kgo.RecordHeader{{Key: "moldau.deliver.at", Value: fmt.Append(nil, due.UnixMilli())}}
		records[2].Headers = []kgo.RecordHeader{{Key: "moldau.deliver.at", Value: []byte("soon")}}
		c.Produce(records...)
		c.work(c.worker(), 3, func(r *kgo.Record) kgo.AckStatus {
			if r.Offset == 0 || r.Offset == 1 && time.Now().Before(due) {
				t.Errorf("offset %d came early", r.Offset)
			}
			return kgo.AckAccept
		})
		c.awaitLag(1)
	})
}

func TestReadCommitted(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.isolation.level=read_committed")
		producer := c.NewClient(kgo.TransactionalID("p"))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
			c.Must(producer.BeginTransaction())
			c.Must(producer.ProduceSync(c.ctx, kgo.StringRecord(fmt.Sprint(end))).FirstErr())
			c.Must(producer.EndTransaction(c.ctx, end))
		}
		c.Produce(kgo.StringRecord("plain"))
		var got []string
		c.work(c.worker(), 2, func(r *kgo.Record) kgo.AckStatus {
			got = append(got, string(r.Value))
			return kgo.AckAccept
		})
		if c.awaitLag(0); !slices.Equal(got, []string{"true", "plain"}) {
			t.Errorf("got %v", got)
		}
	})
}

func TestAcceptedRecordsSurviveEveryNodesCrash(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 3, 2, "share.record.lock.duration.ms=60000")
		for node := 1; node <= 3; node++ {
			records := numbered(50, 50)
			for _, r := range records {
				r.Value = fmt.Append(nil, node)
			}
			c.Produce(records...)
			c.runWorkers(2, func(r *kgo.Record) kgo.AckStatus {
				if string(r.Value) != fmt.Sprint(node) {
					t.Errorf("a record of round %s came in round %d", r.Value, node)
				}
				return kgo.AckAccept
			})
			c.Must(c.Crash(node))
			c.awaitLag(0)
			c.Must(c.Restart(c.ctx, node))
		}
	})
}

// untilEmpty repeats a request while the group still has the member that has just left.
func (c *queueCluster) untilEmpty(request func() int16) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		if code := request(); code != 0 {
			return kerr.ErrorForCode(code)
		}
		return nil
	})
}

func (c *queueCluster) resetTo(offset int64) {
	c.t.Helper()
	c.untilEmpty(func() int16 {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
		}}).RequestWith(c.ctx, c.Client)
		c.Must(err)
		return resp.ErrorCode
	})
}

func (c *queueCluster) deleteGroup() int16 {
	resp, err := (&kmsg.DeleteGroupsRequest{Groups: []string{group}}).RequestWith(c.ctx, c.Client)
	c.Must(err)
	return resp.Groups[0].ErrorCode
}

// A group that a reset creates has the state epoch that the deleted one had.
func TestResetAfterDelete(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.retry.backoff=1h") // a record that sleeps keeps the partition in memory
		c.Produce(numbered(10, 1)...)
		for _, from := range []int64{0, 0, 5} {
			c.resetTo(from)
			var offsets []int64
			worker := c.worker()
			c.work(worker, int(10-from), func(r *kgo.Record) kgo.AckStatus {
				if offsets = append(offsets, r.Offset); r.Offset == from {
					return kgo.AckRelease
				}
				return accept(r)
			})
			if worker.Close(); offsets[0] != from {
				t.Errorf("after a reset to %d: got %v", from, offsets)
			}
			c.untilEmpty(c.deleteGroup)
		}
	})
}

func TestResetAndDelete(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.retry.backoff=1h") // a record that sleeps keeps the partition in memory
		c.Produce(numbered(10, 1)...)
		consume := func(n int) (offsets []int64) {
			worker := c.worker()
			defer worker.Close()
			c.work(worker, n, func(r *kgo.Record) kgo.AckStatus {
				if offsets = append(offsets, r.Offset); r.Offset == 9 {
					return kgo.AckRelease
				}
				return accept(r)
			})
			return offsets
		}
		consume(10)
		c.resetTo(7)
		if c.awaitLag(3); !slices.Equal(consume(3), []int64{7, 8, 9}) {
			t.Error("the group did not go on at its new offset")
		}
		for _, remove := range []func() int16{
			func() int16 {
				resp, err := (&kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}).RequestWith(c.ctx, c.Client)
				c.Must(err)
				return resp.ErrorCode
			},
			c.deleteGroup,
		} {
			c.untilEmpty(remove)
			if c.awaitLag(-1); len(consume(10)) != 10 {
				t.Error("the group did not begin anew")
			}
		}
	})
}
