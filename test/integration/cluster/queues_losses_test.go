package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// awaitFinding waits until a problem or a warning of a queue contains a text.
func (c *queueCluster) awaitFinding(queue, text string) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		queues, err := admin.DescribeQueues(c.ctx, c.Client, queue)
		if len(queues) != 1 {
			return fmt.Errorf("%d queues are described: %v", len(queues), err)
		}
		found := fmt.Sprint(queues[0].Problems, queues[0].Warnings)
		if !strings.Contains(found, text) {
			return fmt.Errorf("%q is not in %s: %v", text, found, err)
		}
		return nil
	})
}

func (c *queueCluster) alter(kind admin.ResourceKind, name, config, value string) error {
	return admin.AlterConfigs(c.ctx, c.Client, admin.Resource{Kind: kind, Name: name}, map[string]*string{config: &value}, false)
}

// workOff has a worker accept n records and leave.
func (c *queueCluster) workOff(n int) (values []string) {
	c.t.Helper()
	worker := c.worker()
	defer worker.Close()
	c.work(worker, n, func(r *kgo.Record) kgo.AckStatus {
		values = append(values, string(r.Value))
		return kgo.AckAccept
	})
	return values
}

func TestAddedPartitionIsReadFromItsStart(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1)
		c.Produce(numbered(1, 1)...)
		c.workOff(1)
		c.configure("share.auto.offset.reset=latest")
		_, err := kadm.NewClient(c.Client).UpdatePartitions(c.ctx, 2, topic)
		c.Must(err)
		producer := c.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		c.Must(producer.ProduceSync(c.ctx, &kgo.Record{Partition: 1, Value: []byte("early")}).FirstErr())
		c.awaitFinding(group, "has no workers, and 1 unfinished record")
		if got := c.workOff(1); got[0] != "early" {
			t.Errorf("got %q", got)
		}
	})
}

func TestDeletedJobsAreNamedBeforeAndAfterTheWorkersReturn(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 3, 1)
		c.Produce(numbered(1, 1)...)
		c.workOff(1)
		c.Produce(numbered(5, 1)...)
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, 4, -1)
		_, err := kadm.NewClient(c.Client).DeleteRecords(c.ctx, offsets)
		c.Must(err)
		c.awaitFinding(group, "deleted before it finished them: offsets 1 to 3 of jobs-0")
		c.workOff(2)
		c.Must(c.Stop())
		c.Must(c.Restart(c.ctx))
		c.awaitFinding(group, "missed 3 records that retention or a trim deleted first")
	})
}

func TestUncleanElectionSkipsNoNewRecord(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 3, 1)
		adm := kadm.NewClient(c.Client)
		_, err := adm.DeleteTopic(c.ctx, topic)
		c.Must(err)
		_, err = adm.CreateTopic(c.ctx, 1, 2, map[string]*string{"unclean.leader.election.enable": new("true"), "min.insync.replicas": new("1")}, topic)
		c.Must(err)
		c.Produce(numbered(1, 1)...)
		c.workOff(1)
		topics, err := kadm.NewClient(c.NewClient()).ListTopics(c.ctx, topic)
		c.Must(err)
		first, second := int(topics[topic].Partitions[0].Replicas[0]), int(topics[topic].Partitions[0].Replicas[1])

		c.Must(c.Stop(second))
		c.Produce(numbered(3, 1)...)
		c.workOff(3)
		c.Must(c.Crash(first))
		c.Must(c.Restart(c.ctx, second))
		c.Client = c.NewClient()
		c.Produce(kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c"), kgo.StringRecord("d"))
		if got := c.workOff(1); got[0] != "a" {
			t.Errorf("got %q", got)
		}
		c.awaitFinding(group, "offsets 1 to 3 of jobs-0")
	})
}

func TestQueuesThatFeedEachOtherDoNotCircle(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "errors.deadletterqueue.topic.name=dead")
		c.Must(c.alter(admin.GroupResource, "back", "share.auto.offset.reset", "earliest"))
		c.Must(c.alter(admin.GroupResource, "back", admin.DeadLetterTopicConfig, topic)) // neither reads anything yet
		c.Produce(numbered(1, 1)...)
		reject := func(*kgo.Record) kgo.AckStatus { return kgo.AckReject }
		c.work(c.worker(), 1, reject)
		c.work(c.NewClient(kgo.ShareGroup("back"), kgo.ConsumeTopics("dead")), 1, reject)
		c.awaitFinding("back", "gave up 1 record whose dead letters would have gone in a circle")
		c.awaitLag(0)
	})
}

func TestDeadLetterTopicThatCannotWorkIsRefused(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 3, 1, "errors.deadletterqueue.topic.name=dead")
		adm := kadm.NewClient(c.Client)
		_, err := adm.CreateTopic(c.ctx, 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "compacted")
		c.Must(err)
		var offsets kadm.Offsets
		offsets.AddOffset("dead", 0, 0, -1)
		c.Produce(numbered(1, 1)...)
		c.workOff(1)
		_, err = adm.AlterShareGroupOffsets(c.ctx, "back", offsets)
		c.Must(err)
		c.configure("errors.deadletterqueue.topic.name=dead") // an unchanged value, through every broker
		for _, broker := range c.Client.SeedBrokers() {
			for _, refused := range [][2]string{{group, "compacted"}, {group, topic}, {"back", topic}} {
				if err := c.configureAt(broker, refused[0], admin.DeadLetterTopicConfig+"="+refused[1]); !errors.Is(err, kerr.InvalidConfig) {
					t.Errorf("%v: got %v", refused, err)
				}
			}
		}
		if err := c.alter(admin.TopicResource, "dead", "cleanup.policy", "compact"); err == nil || !strings.Contains(err.Error(), "compaction would remove letters") {
			t.Errorf("compacting the dead-letter topic: got %v", err)
		}
	})
}

func TestStallsSayWhatTheyWaitFor(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.delay.enable=true", "share.partition.max.waiting.records=100", "errors.deadletterqueue.topic.name=dead")
		c.Must(c.alter(admin.TopicResource, "dead", "max.message.bytes", "100"))
		records := numbered(102, 1)
		for _, r := range records[1:] {
			r.Headers = []kgo.RecordHeader{{Key: "moldau.deliver.after", Value: []byte("1d")}}
		}
		c.Produce(records...)
		c.work(c.worker(), 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		c.awaitFinding(group, "cannot write the dead letters of jobs-0 from offset 0")
		c.Must(c.alter(admin.TopicResource, "dead", "max.message.bytes", "10000"))
		c.awaitFinding(group, "holds back jobs-0 from offset 101, even records that are due")
	})
}

func TestReleasedAbortedRecordStaysHiddenAfterAChangeOfIsolation(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1)
		producer := c.NewClient(kgo.TransactionalID("t"))
		transact := func(value string, commit kgo.TransactionEndTry) {
			c.Must(producer.BeginTransaction())
			c.Must(producer.ProduceSync(c.ctx, kgo.StringRecord(value)).FirstErr())
			c.Must(producer.EndTransaction(c.ctx, commit))
		}
		transact("aborted", kgo.TryAbort)
		worker := c.worker()
		held := c.poll(worker)[0]
		c.configure("share.isolation.level=read_committed")
		held.Ack(kgo.AckRelease)
		c.Must(worker.FlushAcks(c.ctx))
		transact("committed", kgo.TryCommit)
		if got := c.poll(worker); slices.ContainsFunc(got, func(r *kgo.Record) bool { return string(r.Value) != "committed" }) {
			t.Errorf("got %q", got[0].Value)
		}
	})
}

func TestOrderByKeyAppliesToRecordsThatWereReadAhead(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "share.retry.backoff=1h")
		c.Produce(append(numbered(5, 1), kgo.KeyStringRecord("other", "last"))...)
		first := c.worker(kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
		c.work(first, 1, func(*kgo.Record) kgo.AckStatus { return kgo.AckRelease })
		first.Close()
		c.configure("share.key.order.enable=true")
		if got := c.poll(c.worker()); string(got[0].Value) != "last" {
			t.Errorf("got %q, although an earlier record of its key waits", got[0].Value)
		}
	})
}
