package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// setRate sets a throttle for all brokers and waits until they have it.
func (c *cluster) setRate(name string, rate int64) {
	c.t.Helper()
	_, err := kadm.NewClient(c.client(0)).AlterBrokerConfigs(c.t.Context(), []kadm.AlterConfig{{Name: name, Value: kmsg.StringPtr(fmt.Sprint(rate))}})
	c.must(err)
	for _, b := range c.nodes {
		wait.Until(c.t, name, func() bool {
			now := b.current.Load().Throttles
			return now.Leader == rate || now.Follower == rate || now.Balancer == rate
		})
	}
}

// At a rate of 0 a new replica gets nothing, while the in-sync replicas of its partition and the
// other partitions of its fetcher go on. A higher rate lets the move complete.
func TestThrottles(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.createOn("other", []int32{1, 2, 3})
		other := c.producer("other")
		for _, tc := range []struct{ rate, list, replicas string }{
			{"leader.replication.throttled.rate", "leader.replication.throttled.replicas", "0:1,0:2"},
			{"follower.replication.throttled.rate", "follower.replication.throttled.replicas", "*"},
			{"balancer.throttle.bytes.per.second", "follower.replication.throttled.replicas", "0:1,1:3"},
		} {
			topic, _, _ := strings.Cut(tc.rate, ".")
			c.createOn(topic, []int32{1, 2}, tc.list, tc.replicas)
			cl := c.producer(topic, kgo.ProducerBatchCompression(kgo.NoCompression()))
			c.send(cl, "before")
			c.setRate(tc.rate, 0)
			if topic == "balancer" {
				req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
				balance.Attach(&req.UnknownTags, balance.Command{Action: balance.SetFactor, Factor: 3, Topics: []string{topic}})
				_, err := req.RequestWith(t.Context(), c.client(0))
				c.must(err)
			} else {
				c.startMove(topic, 1, 2, 3)
			}
			wait.Until(t, "node 3 has a replica", func() bool { return c.logOf(2, topic) != nil })
			for range 20 {
				c.send(cl, strings.Repeat("x", 10_000))
				c.send(other, "acks=all waits for node 3")
			}
			if end := c.logOf(2, topic).EndOffset(); end != ids.Offset(0) {
				t.Errorf("%s=0: the new replica has copied %d records", tc.rate, end)
			}
			c.setRate(tc.rate, 400_000+int64(len(topic)))
			c.inSync(0, topic, 3)
		}
	})
}
