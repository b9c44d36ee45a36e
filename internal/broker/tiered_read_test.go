package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/wait"
)

// remoteFetchWait is the default of remote.fetch.max.wait.ms. Like all durations here, it is virtual.
const remoteFetchWait = 500 * time.Millisecond

// failReads makes every read of a segment's object meet a fault.
func (c *tieredCluster) failReads(fault objstore.Fault) {
	c.store.SetHook(func(op objstore.Op, _ string) objstore.Fault {
		if op == objstore.OpGetRange {
			return fault
		}
		return objstore.Fault{}
	})
}

// coldTopics creates tiered topics on node 1, each with a record that is only in the bucket.
func (c *tieredCluster) coldTopics(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.createOn(name, []int32{1}, "remote.storage.enable", "true", "segment.ms", "1", "local.retention.ms", "1")
		c.send(c.producer(name), name)
	}
	for _, name := range names {
		wait.Until(c.t, "the local deletion of "+name, func() bool { return c.logOf(0, name).LocalStartOffset() == 1 })
	}
}

// fetchOf returns a request for offset 0 of the only partition of each topic.
func (c *tieredCluster) fetchOf(minBytes int32, maxWait time.Duration, topics ...string) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes = minBytes
	req.MaxWaitMillis = int32(maxWait.Milliseconds())
	for _, name := range topics {
		topic, _ := c.nodes[0].metadata.Image().Topic(name)
		p := kmsg.NewFetchRequestTopicPartition()
		p.PartitionMaxBytes = 1 << 20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	return req
}

// wantFetch checks when a fetch returns, and what for each partition: records, none or an error.
func (c *tieredCluster) wantFetch(to *kgo.Broker, req *kmsg.FetchRequest, after time.Duration, want string) {
	c.t.Helper()
	began := time.Now()
	resp, err := req.RequestWith(c.t.Context(), to)
	c.must(err)
	var got []string
	for _, topic := range resp.Topics {
		switch p := topic.Partitions[0]; {
		case p.ErrorCode != 0:
			got = append(got, kerr.TypedErrorForCode(p.ErrorCode).Message)
		case len(p.RecordBatches) > 0:
			got = append(got, "records")
		default:
			got = append(got, "none")
		}
	}
	if took := time.Since(began); strings.Join(got, " ") != want || (took-after).Abs() > 50*time.Millisecond {
		c.t.Errorf("got %q after %v, want %q after %v", got, took, want, after)
	}
}

// Kafka served one remote partition in a fetch (apache/kafka#20045), then exceeded the size limit
// (apache/kafka#20088) and leaked the results (apache/kafka#20654).
func TestFetchOfColdPartitions(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.coldTopics("a", "b", "c", "d")
		c.createOn("warm", []int32{1})
		c.send(c.producer("warm"), "x")
		leader := c.client(0).Broker(1)
		c.failReads(objstore.Fault{Delay: 2 * time.Second})

		c.wantFetch(leader, c.fetchOf(1, 5*time.Second, "a", "warm", "b"), 0, "none records none")
		c.wantFetch(leader, c.fetchOf(1, 0, "a", "b"), remoteFetchWait, "none none")
		// A tool of 0.2.0 would take an empty response for the end of the partition.
		c.wantFetch(leader, c.fetchOf(0, 0, "a", "b"), remoteFetchWait, "OFFSET_NOT_AVAILABLE OFFSET_NOT_AVAILABLE")
		c.wantFetch(leader, c.fetchOf(1, 5*time.Second, "a"), time.Second, "records")
		time.Sleep(time.Millisecond)
		c.wantFetch(leader, c.fetchOf(1, 5*time.Second, "a", "warm", "b"), 0, "records records records")
		small := c.fetchOf(1, 5*time.Second, "b", "a")
		small.MaxBytes = 100
		c.wantFetch(leader, small, 0, "records none")

		c.failReads(objstore.Fault{Err: objstore.ErrInjected})
		c.wantFetch(leader, c.fetchOf(1, 700*time.Millisecond, "c"), 700*time.Millisecond, "KAFKA_STORAGE_ERROR")
		c.wantFetch(leader, c.fetchOf(1, 5*time.Second, "c", "warm"), 0, "KAFKA_STORAGE_ERROR records")
		c.failReads(objstore.Fault{Corrupt: true})
		c.wantFetch(leader, c.fetchOf(1, time.Second, "d"), time.Second, "CORRUPT_MESSAGE")
		c.failReads(objstore.Fault{Delay: time.Second})
		c.wantFetch(leader, c.fetchOf(1, 5*time.Second, "c"), time.Second, "records")

		time.Sleep(6 * time.Minute)
		if stats := c.nodes[0].brokerRole.remote.reader.Stats(); stats.CachedBytes != 0 || stats.Waiting != 0 {
			t.Errorf("an idle broker has %+v", stats)
		}
	})
}

func TestToolsWaitForASlowBucket(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(5)
		c.onlyRemote()
		c.failReads(objstore.Fault{Delay: 3 * remoteFetchWait})
		cl := c.client(0)
		read := 0
		reader := kclient.Reader{Client: cl, Topic: "t"}
		c.must(reader.Read(t.Context(), 0, 5, func(*kgo.Record) error { read++; return nil }))

		c.leadWith(2, 1, 3) // its cache is empty
		scan, err := records.Cluster{Client: cl, Metadata: cl}.Open(t.Context(), records.Query{Topic: "t", Limit: 100})
		c.must(err)
		defer scan.Close()
		scanned := 0
		for {
			r, err := scan.Next(t.Context())
			c.must(err)
			if r == nil {
				break
			}
			scanned++
		}
		if read != 5 || scanned != 5 || len(scan.Warnings()) > 0 {
			t.Errorf("read %d and scanned %d of 5 records: %q", read, scanned, scan.Warnings())
		}

		follower := c.fetchOf(1, time.Minute, "t")
		follower.ReplicaID = -2
		follower.ReplicaState.ID = -2
		c.wantFetch(cl.Broker(3), follower, 3*remoteFetchWait, "records")
	})
}

func offsetsRequest(timestamp int64, topics ...string) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	for _, topic := range topics {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = timestamp
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}})
	}
	return req
}

// wantOffsets checks the offsets that node 1 lists for timestamps in topic t.
func (c *tieredCluster) wantOffsets(timestamps []int64, want ...int64) {
	c.t.Helper()
	leader := c.client(0).Broker(1)
	var got []int64
	for _, timestamp := range timestamps {
		resp, err := offsetsRequest(timestamp, "t").RequestWith(c.t.Context(), leader)
		c.must(err)
		c.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
		got = append(got, resp.Topics[0].Partitions[0].Offset)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the offsets of %v are %v, want %v", timestamps, got, want)
	}
}

func TestOffsetsOfATieredTopic(t *testing.T) {
	withTieredTopic(t, []string{"retention.ms", "-1"}, func(t *testing.T, c *tieredCluster) {
		specials := []int64{-2, -4, -5, -6, -1, -3}
		c.wantOffsets(specials, 0, 0, -1, -1, 0, -1)
		base := time.Now().UnixMilli() - 1000
		producer := c.producer("t")
		write := func(times ...int64) {
			for _, ms := range times {
				c.must(producer.ProduceSync(t.Context(), &kgo.Record{Timestamp: time.UnixMilli(base + ms)}).FirstErr())
				c.written++
			}
		}
		write(10, 90, 30)
		c.onlyRemote()
		c.wantOffsets(specials, 0, 3, 2, -1, 3, 1)
		c.set("segment.ms", "3600000", "local.retention.ms", "3600000")
		write(90, 50)
		c.wantOffsets(specials, 0, 3, 2, 3, 5, 1)
		write(95)
		c.wantOffsets([]int64{0, base + 11, base + 91, base + 96, -3}, 0, 1, 5, -1, 5)

		lag := offsetsRequest(-1, "t")
		lag.Version = 7
		wire.SetRecordTimes(&lag.Topics[0].Partitions[0].UnknownTags, []int64{2, 4})
		times := wire.RecordTimes(&c.nodes[0].handlers.ListOffsetsForNode(lag).Topics[0].Partitions[0].UnknownTags)
		if !slices.Equal(times, []int64{base + 30, base + 50}) {
			t.Errorf("the records have the times %v, from %d", times, base)
		}
		c.trim(2)
		c.wantOffsets([]int64{-2, 0, base + 31}, 2, 2, 3)
	})
}

func TestColdOffsetsAreListedInParallelAndInTime(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.coldTopics("a", "b", "c")
		c.failReads(objstore.Fault{Delay: time.Second})
		leader := c.client(0).Broker(1)
		for _, step := range []struct {
			timeout time.Duration
			want    error
		}{{500 * time.Millisecond, kerr.RequestTimedOut}, {2500 * time.Millisecond, nil}} {
			req := offsetsRequest(0, "a", "t", "b", "c")
			req.TimeoutMillis = int32(step.timeout.Milliseconds())
			resp, err := req.RequestWith(t.Context(), leader)
			c.must(err)
			for _, topic := range resp.Topics {
				want := step.want
				if topic.Topic == "t" { // it has nothing in the bucket
					want = nil
				}
				if got := kerr.ErrorForCode(topic.Partitions[0].ErrorCode); !errors.Is(got, want) {
					t.Errorf("topic %s within %v: got %v, want %v", topic.Topic, step.timeout, got, want)
				}
			}
		}
	})
}

func (c *tieredCluster) setQueue(group string, configs ...string) {
	c.t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for pair := range slices.Chunk(configs, 2) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(c.t.Context(), c.client(0))
	c.must(err)
	c.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// In virtual time, a share fetch that spun while it waits for the bucket would never end.
func TestQueueReadsFromTheBucket(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(2)
		time.Sleep(10 * time.Minute)
		producer := c.producer("t", kgo.TransactionalID("tx"))
		for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
			c.must(producer.BeginTransaction())
			c.send(producer, fmt.Sprint("tx", i))
			c.must(producer.EndTransaction(t.Context(), end))
			c.written += 2
			c.onlyRemote()
		}
		c.createOn("dead", []int32{1})
		c.setQueue("q", "share.auto.offset.reset", "by_duration:PT9M", "share.isolation.level", "read_committed",
			"errors.deadletterqueue.topic.name", "dead", "errors.deadletterqueue.copy.record.enable", "true")
		c.failReads(objstore.Fault{Delay: time.Second})

		worker := c.client(0, kgo.ShareGroup("q"), kgo.ConsumeTopics("t"))
		defer worker.Close()
		ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
		defer cancel()
		var got []string
		for len(got) < 2 {
			fetches := worker.PollFetches(ctx)
			c.must(fetches.Err())
			for r := range fetches.RecordsAll() {
				got = append(got, string(r.Value))
				c.write(1) // a commit, after which the cached block must be confirmed again
				c.onlyRemote()
				r.Ack(kgo.AckReject)
			}
		}
		c.must(worker.FlushAcks(ctx))
		if letters := c.readUntil("dead", "tx2"); fmt.Sprint(got[:2], letters[:2]) != "[tx0 tx2] [tx0 tx2]" {
			t.Errorf("delivered %q, with the dead letters %q", got, letters)
		}
	})
}
