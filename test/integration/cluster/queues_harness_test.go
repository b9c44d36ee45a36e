package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	group = "workers"
	topic = "jobs"
)

// queueCluster is a cluster whose clients write to the topic jobs.
type queueCluster struct {
	*testcluster.Cluster
	t   *testing.T
	ctx context.Context // ends when a test has waited far too long
}

// startQueue starts a cluster with the topics jobs and dead, and a group that reads from the earliest offset.
func startQueue(t *testing.T, nodes, partitions int, groupConfigs ...string) *queueCluster {
	return startQueueWith(t, []embedded.Option{embedded.Nodes(nodes), embedded.Topic(topic, partitions)}, "", groupConfigs...)
}

// startQueueWith is startQueue for a cluster whose options have the topic jobs, and whose clients may be a user.
func startQueueWith(t *testing.T, opts []embedded.Option, user string, groupConfigs ...string) *queueCluster {
	opts = append(opts, embedded.Topic("dead", 1),
		embedded.Config("share.coordinator.state.topic.num.partitions", "3"), embedded.Config("group.share.min.record.lock.duration.ms", "1000"),
		embedded.Config("group.share.heartbeat.interval.ms", "200"), embedded.Config("group.share.assignment.interval.ms", "0"))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	c := &queueCluster{Cluster: testcluster.Start(t, opts...), t: t, ctx: ctx}
	c = c.as(user)
	c.configure(append([]string{"share.auto.offset.reset=earliest"}, groupConfigs...)...)
	return c
}

func (c *queueCluster) as(user string) *queueCluster {
	return &queueCluster{Cluster: c.As(user, kgo.DefaultProduceTopic(topic)), t: c.t, ctx: c.ctx}
}

func (c *queueCluster) configure(configs ...string) {
	for _, broker := range c.Client.SeedBrokers() { // each responds only once it has applied the change
		c.Must(c.configureAt(broker, group, configs...))
	}
}

func (c *queueCluster) configureAt(broker *kgo.Broker, group string, configs ...string) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(c.ctx, broker)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

func numbered(n, keys int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint("key-", i%keys), fmt.Sprint(i)))
	}
	return records
}

func (c *queueCluster) worker(opts ...kgo.Opt) *kgo.Client {
	return c.NewClient(append(opts, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(200*time.Millisecond))...)
}

// poll waits for records.
func (c *queueCluster) poll(client *kgo.Client) []*kgo.Record {
	c.t.Helper()
	for {
		if records := client.PollFetches(c.ctx).Records(); len(records) > 0 {
			return records
		}
		c.Must(c.ctx.Err())
	}
}

// work gives the records of a worker to handle until that has seen n, and flushes the acknowledgements.
func (c *queueCluster) work(client *kgo.Client, n int, handle func(*kgo.Record) kgo.AckStatus) {
	c.t.Helper()
	for n > 0 {
		for _, r := range c.poll(client) {
			r.Ack(handle(r))
			n--
		}
		c.Must(client.FlushAcks(c.ctx))
	}
}

// awaitLag waits until the group's lag over all partitions is want.
func (c *queueCluster) awaitLag(want int64) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		if lag, err := c.lag(); err != nil || lag != want {
			return fmt.Errorf("the lag is %d, want %d: %v", lag, want, err)
		}
		return nil
	})
}

func (c *queueCluster) lag() (lag int64, err error) {
	resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}).RequestWith(c.ctx, c.Client)
	if err != nil {
		c.Client = c.NewClient() // for this request, franz-go would go on dialing a coordinator that has gone
		return -1, err
	}
	if len(resp.Groups[0].Topics) == 0 {
		return -1, kerr.ErrorForCode(resp.Groups[0].ErrorCode)
	}
	for _, p := range resp.Groups[0].Topics[0].Partitions {
		if p.Lag < 0 {
			return -1, fmt.Errorf("partition %d has start offset %d and error %d", p.Partition, p.StartOffset, p.ErrorCode)
		}
		lag += p.Lag
	}
	return lag, nil
}

func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}
