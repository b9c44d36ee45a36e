package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// inSync waits until every partition of a topic has that many replicas in sync, as node i sees it.
func (c *cluster) inSync(i int, topic string, want int) {
	c.t.Helper()
	c.until(i, topic, fmt.Sprintf("in sync on %d replicas", want), func(p kmsg.MetadataResponseTopicPartition) bool {
		return len(p.ISR) == want && p.Leader != int32(ids.NoNode)
	})
}

// Records are on every replica, whoever leads: each broker ends in turn, the others go on, and it is in sync again after it has come back.
func TestReplicationOutlivesEachBroker(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		admin := kadm.NewClient(c.client(0))
		if _, err := admin.CreateTopic(t.Context(), 4, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		written := 0
		seeds := kgo.SeedBrokers(c.clients[0], c.clients[1], c.clients[2])
		write := func(count int) {
			t.Helper()
			cl := testclient.New(t, seeds, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
			defer cl.Close()
			for range count {
				if err := cl.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(written))).FirstErr(); err != nil {
					t.Fatal(err)
				}
				written++
			}
		}
		write(50)
		c.inSync(0, "t", 3)
		for round := range 3 {
			c.stop(round)
			write(50)
			c.inSync((round+1)%3, "t", 2)
			c.start(round)
			c.inSync(round, "t", 3)
			write(10)
		}
		cl := testclient.New(t, seeds, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		defer cl.Close()
		seen := map[string]int{}
		for len(seen) < written {
			fetches := cl.PollFetches(t.Context())
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++ })
		}
		for value, n := range seen {
			if n != 1 {
				t.Errorf("record %s is there %d times", value, n)
			}
		}
	})
}

// committed asks for a group's offsets with a client of its own: one that knows a coordinator goes on dialling it.
func (c *cluster) committed(group string, seeds kgo.Opt) (kadm.OffsetResponses, error) {
	cl, err := kgo.NewClient(testclient.Options(seeds)...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return kadm.NewClient(cl).FetchOffsets(c.t.Context(), group)
}

// A group goes on after its coordinator is lost: what was committed is known to the next one, and does not go back.
func TestGroupsOutliveTheirCoordinator(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		admin := kadm.NewClient(c.client(0))
		if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		for i := range c.nodes {
			c.inSync(i, "t", 3)
		}
		seeds := kgo.SeedBrokers(c.clients[0], c.clients[1], c.clients[2])
		for round := range 3 {
			cl := testclient.New(t, seeds)
			admin := kadm.NewClient(cl)
			for n := range 10 {
				var offsets kadm.Offsets
				offsets.AddOffset("t", 0, int64(10*round+n), -1)
				if err := admin.CommitAllOffsets(t.Context(), "g", offsets); err != nil {
					t.Fatal(err)
				}
			}
			coordinators := admin.FindGroupCoordinators(t.Context(), "g")
			if err := coordinators.Error(); err != nil {
				t.Fatal(err)
			}
			cl.Close()
			ended := int(coordinators["g"].NodeID) - 1
			c.stop(ended)
			var committed kadm.OffsetResponses
			wait.NoError(t, func() (err error) { // a broker may not know yet that the coordinator has ended
				committed, err = c.committed("g", seeds)
				return err
			})
			if o, ok := committed.Lookup("t", 0); !ok || o.At != int64(10*round+9) {
				t.Fatalf("after broker %d has ended the group is at %+v, it had committed %d", ended+1, o, 10*round+9)
			}
			c.start(ended)
			c.inSync(ended, "__consumer_offsets", 3)
		}
	})
}

// Every coordinator forgets the offsets of a topic that is deleted, whether or not its broker had a replica: a group reads the next
// topic of that name from where it says, not from where the last one ended.
func TestOffsetsOfADeletedTopicAreForgotten(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		// Later versions ask by topic id and are not told of topics that are gone.
		admin := kadm.NewClient(c.client(0, kgo.MaxVersions(kversion.V4_0_0())))
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		for i := range c.nodes {
			c.inSync(i, "t", 1)
		}
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 7, -1)
		coordinators := make(map[int32]string) // a group of each
		for n := 0; len(coordinators) < len(c.nodes); n++ {
			group := fmt.Sprint("g", n)
			if err := admin.CommitAllOffsets(t.Context(), group, offsets); err != nil {
				t.Fatal(err)
			}
			coordinators[admin.FindGroupCoordinators(t.Context(), group)[group].NodeID] = group
		}
		if _, err := admin.DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		for node, group := range coordinators {
			wait.NoError(t, func() error {
				committed, err := admin.FetchOffsets(t.Context(), group)
				if o, ok := committed.Lookup("t", 0); ok && err == nil {
					err = fmt.Errorf("the coordinator on broker %d has offset %d of the deleted topic", node, o.At)
				}
				return err
			})
		}
	})
}

// Whoever begins to lead is followed at once, though its followers are waiting for news of other partitions.
func TestNewLeaderIsFollowedAtOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("replica.fetch.wait.max.ms", "120000", "replica.lag.time.max.ms", "240000")
		c.start(0, 1, 2)
		admin := kadm.NewClient(c.client(0))
		if _, err := admin.CreateTopic(t.Context(), 6, 3, nil, "idle"); err != nil {
			t.Fatal(err)
		}
		c.inSync(0, "idle", 3)
		write := func(to int, topic string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := c.client(to).ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr(); err != nil {
				t.Fatalf("%s: %v", topic, err)
			}
		}
		const topics = 20
		for i := range topics {
			topic := fmt.Sprint(i)
			if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, topic); err != nil {
				t.Fatal(err)
			}
			write(i%3, topic)
		}
		c.stop(2)
		for i := range topics {
			write(0, fmt.Sprint(i))
		}
	})
}

// The replicas of a partition get another order, of which every broker knows. Who leads goes on until the first of them is elected.
func TestPreferredLeaderChanges(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("auto.leader.rebalance.enable", "false", "broker.session.timeout.ms", "60000")
		c.start(0, 1, 2)
		admin := kadm.NewClient(c.client(0))
		if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.inSync(0, "t", 3)
		before := c.metadata(c.client(0), "t").Topics[0].Partitions[0]
		order := slices.Clone(before.Replicas)
		slices.Reverse(order)
		ledBy := func(leader, epoch int32) {
			t.Helper()
			for i := range c.nodes {
				c.until(i, "t", fmt.Sprintf("on %v, led by %d in epoch %d", order, leader, epoch), func(p kmsg.MetadataResponseTopicPartition) bool {
					return slices.Equal(p.Replicas, order) && p.Leader == leader && p.LeaderEpoch == epoch && len(p.ISR) == 3
				})
			}
		}
		var to kadm.AlterPartitionAssignmentsReq
		to.Assign("t", 0, order)
		altered, err := admin.AlterPartitionAssignments(t.Context(), to)
		if err = errors.Join(err, altered.Error()); err != nil {
			t.Fatal(err)
		}
		ledBy(before.Leader, before.LeaderEpoch)
		if moving, err := admin.ListPartitionReassignments(t.Context(), nil); err != nil || len(moving) > 0 {
			t.Errorf("%v are being reassigned, %v", moving, err)
		}
		elected, err := admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
		if err = errors.Join(err, elected["t"][0].Err); err != nil {
			t.Fatal(err)
		}
		ledBy(order[0], before.LeaderEpoch+1)
		if err := c.client(1).ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	})
}

// A batch that grows when compression.type takes it apart is refused where no follower would take the answer with it.
func TestBatchesFitFollowers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := started(t, vfs.NewMem(), [2]string{"socket.request.max.bytes", "100000"}, [2]string{"message.max.bytes", "2147483647"},
			[2]string{"compression.type", "uncompressed"})
		defer stopped(t, b)
		produce(t, b, "t")
		cl := clientOf(t, b, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
		defer cl.Close()
		for size, want := range map[int]error{90_000: nil, 110_000: kerr.MessageTooLarge} {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, size)}).FirstErr(); !errors.Is(err, want) {
				t.Errorf("%d bytes: %v, want %v", size, err, want)
			}
		}
	})
}
