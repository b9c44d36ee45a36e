package queues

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
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	group = "workers"
	topic = "jobs"
)

type cluster struct {
	*embedded.Cluster
	t      *testing.T
	ctx    context.Context // ends when a test has waited far too long
	client *kgo.Client
	user   string
}

// start starts a cluster with the topics jobs and dead, and a group that reads from the earliest offset.
func start(t *testing.T, nodes, partitions int, groupConfigs ...string) *cluster {
	return startWith(t, []embedded.Option{embedded.Nodes(nodes), embedded.Topic(topic, partitions)}, "", groupConfigs...)
}

// startWith is start for a cluster whose options have the topic jobs, and whose clients may be a user.
func startWith(t *testing.T, opts []embedded.Option, user string, groupConfigs ...string) *cluster {
	t.Parallel()
	c := &cluster{t: t, user: user, Cluster: embedded.Start(t, append(opts, embedded.Topic("dead", 1),
		embedded.Config("share.coordinator.state.topic.num.partitions", "3"), embedded.Config("group.share.min.record.lock.duration.ms", "1000"),
		embedded.Config("group.share.heartbeat.interval.ms", "200"), embedded.Config("group.share.assignment.interval.ms", "0"),
	)...)}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c.ctx, c.client = ctx, c.connect()
	c.configure(append([]string{"share.auto.offset.reset=earliest"}, groupConfigs...)...)
	return c
}

func (c *cluster) connect(opts ...kgo.Opt) *kgo.Client {
	defaults := append(c.ClientOptions(c.user), kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(100*time.Millisecond))
	client, err := kgo.NewClient(append(defaults, opts...)...)
	c.check(err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) configure(configs ...string) {
	for _, broker := range c.client.SeedBrokers() { // each responds only once it has applied the change
		c.check(c.configureAt(broker, group, configs...))
	}
}

func (c *cluster) configureAt(broker *kgo.Broker, group string, configs ...string) error {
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

func (c *cluster) produce(records ...*kgo.Record) {
	c.t.Helper()
	c.check(c.client.ProduceSync(c.ctx, records...).FirstErr())
}

func numbered(n, keys int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint("key-", i%keys), fmt.Sprint(i)))
	}
	return records
}

func (c *cluster) worker(opts ...kgo.Opt) *kgo.Client {
	return c.connect(append(opts, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(200*time.Millisecond))...)
}

// poll waits for records.
func (c *cluster) poll(client *kgo.Client) []*kgo.Record {
	c.t.Helper()
	for {
		if records := client.PollFetches(c.ctx).Records(); len(records) > 0 {
			return records
		}
		c.check(c.ctx.Err())
	}
}

// work gives the records of a worker to handle until that has seen n, and flushes the acknowledgements.
func (c *cluster) work(client *kgo.Client, n int, handle func(*kgo.Record) kgo.AckStatus) {
	c.t.Helper()
	for n > 0 {
		for _, r := range c.poll(client) {
			r.Ack(handle(r))
			n--
		}
		c.check(client.FlushAcks(c.ctx))
	}
}

// awaitLag waits until the group's lag over all partitions is want.
func (c *cluster) awaitLag(want int64) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		if lag, err := c.lag(); err != nil || lag != want {
			return fmt.Errorf("the lag is %d, want %d: %v", lag, want, err)
		}
		return nil
	})
}

func (c *cluster) lag() (lag int64, err error) {
	resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}).RequestWith(c.ctx, c.client)
	if err != nil {
		c.client = c.connect() // for this request, franz-go would go on dialing a coordinator that has gone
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
