package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/test/harness/virtual"
)

func (c *queueCluster) openLetters(opts ...kgo.Opt) *admin.DeadLetters {
	c.t.Helper()
	client := c.NewClient(append(admin.RedriveOptions(), opts...)...)
	queues, err := admin.DescribeQueues(c.ctx, client, group)
	c.Must(err)
	letters, err := admin.OpenDeadLetters(c.ctx, client, queues[0], time.Minute)
	c.Must(err)
	return letters
}

func (c *queueCluster) redrive(allowUnverified bool) admin.Redriven {
	c.t.Helper()
	letters := c.openLetters()
	letters.AllowUnverified = allowUnverified
	done, err := letters.Redrive(c.ctx, false)
	c.Must(err)
	return done
}

func TestRedriveLeavesOutWhatAnotherRunHasWritten(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueue(t, 1, 1, "errors.deadletterqueue.topic.name=dead")
		c.Produce(numbered(3, 1)...)
		c.runWorkers(1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		late := c.openLetters()
		c.redrive(false)
		if done, err := late.Redrive(c.ctx, false); len(done.Topics) > 0 || err != nil {
			t.Errorf("got %+v: %v", done, err)
		}
	})
}

// beforeProduce calls a function before its client produces a record.
type beforeProduce func(*kgo.Record)

func (f beforeProduce) OnProduceRecordBuffered(r *kgo.Record) { f(r) }

func TestRedriveNoticesWritesToACompactedTopicMeanwhile(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueueWith(t, []embedded.Option{embedded.Topic(topic, 1, "cleanup.policy=compact")}, "", "errors.deadletterqueue.topic.name=dead")
		c.Produce(numbered(4, 4)...)
		c.runWorkers(1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })
		letters := c.openLetters(kgo.WithHooks(beforeProduce(func(r *kgo.Record) {
			switch isLedger := r.Topic != topic; {
			case isLedger && strings.Contains(string(r.Value), `"offsets":{}`): // after the first check
				c.Produce(kgo.KeyStringRecord("key-0", "new"))
			case isLedger: // after the write
				c.Produce(kgo.KeyStringRecord("key-2", "newest"))
			case string(r.Key) == "key-1": // after the last check
				c.Produce(kgo.KeyStringRecord("key-1", "new"), kgo.KeyStringRecord("key-2", "new"), kgo.KeyStringRecord("other", "new"))
			}
		})))
		done, err := letters.Redrive(c.ctx, false)
		if done.Topics[topic] != 3 || done.Refused != 1 || !strings.Contains(done.Refusals[0], "newer record of its key at offset 4") {
			t.Errorf("got %+v", done)
		}
		if text := fmt.Sprint(err); strings.Count(text, "has replaced it") != 1 || !strings.Contains(text, "cat jobs -p 0 --from 5 -n 1 -o json | moldau put jobs") {
			t.Errorf("the error is %v", err)
		}
	})
}

// The user mallory may write only to the dead-letter topic, which the broker recompresses.
func TestOnlyLettersOfBrokersAreRedriven(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startQueueWith(t, []embedded.Option{
			embedded.Nodes(3), embedded.Topic(topic, 3), embedded.Config("compression.type", "gzip"),
			embedded.User("admin", "sesame"), embedded.Config("super.users", "User:admin"),
			embedded.User("mallory", "sesame"), embedded.Allow("mallory", "topic:dead", "Write"),
		}, "admin", "errors.deadletterqueue.topic.name=dead")
		c.Produce(numbered(30, 30)...)
		c.runWorkers(1, func(*kgo.Record) kgo.AckStatus { return kgo.AckReject })

		mallory := c.As("mallory").Client
		var origin []kgo.RecordHeader
		for name, value := range map[string]string{"group": group, "topic": topic, "partition": "0", "offset": "0"} {
			origin = append(origin, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
		}
		forged, replay := &kgo.Record{Topic: "dead", Value: []byte("forged"), Headers: origin}, &kgo.Record{Topic: "dead", Headers: origin}
		c.Must(mallory.ProduceSync(c.ctx, forged, replay).FirstErr())
		if code := c.produceMarked(mallory); code != kerr.InvalidRecord.Code {
			t.Errorf("a client's batch with the mark of brokers has error code %d", code)
		}

		if done := c.redrive(false); done.Topics[topic] != 30 || done.Refused != 2 || !strings.Contains(done.Refusals[0], "--allow-unverified") {
			t.Errorf("got %+v", done)
		}
		if done := c.redrive(true); done.Topics[topic] != 2 {
			t.Errorf("allowing unverified letters: got %+v", done)
		}
	})
}

// produceMarked sends the leader of the dead-letter topic a batch like a broker's, and returns the error code.
func (c *queueCluster) produceMarked(client *kgo.Client) int16 {
	batch := record.NewBuilder().Append(time.Now().UnixMilli(), nil, []byte("forged"))
	batch.ProducerEpoch = record.DeadLetterEpoch
	topics, err := admin.FetchTopics(c.ctx, client, []string{"dead"})
	c.Must(err)
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "dead", TopicID: topics[0].TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.MustBuild()}}},
	}}
	resp, err := req.RequestWith(c.ctx, client.Broker(int(topics[0].Partitions[0].Leader)))
	c.Must(err)
	return resp.Topics[0].Partitions[0].ErrorCode
}
