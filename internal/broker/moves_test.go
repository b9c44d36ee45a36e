package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// startMove reassigns partition 0 of a topic through node 1.
func (c *cluster) startMove(topic string, to ...int32) {
	c.t.Helper()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, to)
	resp, err := kadm.NewClient(c.client(0)).AlterPartitionAssignments(c.t.Context(), req)
	c.must(err)
	c.must(resp.Error())
}

// settled waits until every running node sees a topic of one partition in sync on these replicas.
func (c *cluster) settled(topic string, on ...int32) {
	c.t.Helper()
	for i, b := range c.nodes {
		if b != nil {
			c.until(i, topic, fmt.Sprint("settled on ", on), func(p kmsg.MetadataResponseTopicPartition) bool {
				return slices.Equal(p.Replicas, on) && len(p.ISR) == len(on)
			})
		}
	}
}

func (c *cluster) move(topic string, to ...int32) {
	c.t.Helper()
	c.startMove(topic, to...)
	c.settled(topic, to...)
}

// createOn creates a topic of one partition. configs are NAME, VALUE pairs.
func (c *cluster) createOn(topic string, on []int32, configs ...string) {
	c.t.Helper()
	set := map[string]*string{}
	for i := 0; i < len(configs); i += 2 {
		set[configs[i]] = &configs[i+1]
	}
	_, err := kadm.NewClient(c.client(0)).CreateTopic(c.t.Context(), 1, 1, set, topic)
	c.must(err)
	c.move(topic, on...)
}

// logOf returns node i's log of partition 0, or nil.
func (c *cluster) logOf(i int, topic string) *log.Log {
	return c.nodes[i].store.Log(ids.TopicPartition{Topic: topic})
}

// readUntil returns the committed values of a topic up to and including last.
func (c *cluster) readUntil(topic, last string) (values []string) {
	c.t.Helper()
	cl := c.client(0, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(50*time.Millisecond))
	ctx, cancel := context.WithTimeout(c.t.Context(), clusterPatience)
	defer cancel()
	for !slices.Contains(values, last) {
		fetches := cl.PollFetches(ctx)
		c.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func (c *cluster) producer(topic string, opts ...kgo.Opt) *kgo.Client {
	return c.client(0, append(opts, kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(50*time.Millisecond))...)
}

func (c *cluster) send(cl *kgo.Client, value string) {
	c.t.Helper()
	c.must(cl.ProduceSync(c.t.Context(), kgo.StringRecord(value)).FirstErr())
}

// A partition moves through every kind of change while an idempotent producer writes to it.
func TestMovesUnderLoad(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("log.dirs", "/data,/more")
		c.start(0, 1, 2)
		c.createOn("t", []int32{1})
		cl := c.producer("t")
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var written []string
		done := make(chan error, 1)
		go func() {
			var err error
			for ; err == nil && ctx.Err() == nil; time.Sleep(time.Millisecond) {
				written = append(written, fmt.Sprint(len(written)))
				err = cl.ProduceSync(t.Context(), kgo.StringRecord(written[len(written)-1])).FirstErr()
			}
			done <- err
		}()
		for _, to := range [][]int32{{2}, {1}, {1, 2, 3}, {3}, {1, 2}, {2, 3}, {2}} {
			c.move("t", to...)
			for i := range c.nodes {
				if has := c.logOf(i, "t") != nil; has != slices.Contains(to, int32(i+1)) {
					t.Errorf("after the move to %v, node %d has a log: %v", to, i+1, has)
				}
			}
		}
		stop()
		c.must(<-done)
		if got := c.readUntil("t", written[len(written)-1]); !slices.Equal(got, written) {
			t.Errorf("read %d records, wrote %d: %v", len(got), len(written), got)
		}
	})
}

func TestReplicasMovedWhileTheBrokerWasDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.createOn("t", []int32{3, 1})
		cl := c.producer("t")
		c.send(cl, "before")
		dir := c.logOf(2, "t").Dir()
		c.stop(2)
		c.leading()
		c.move("t", 1, 2)
		c.send(cl, "meanwhile")

		c.start(2)
		if _, err := c.disks[2].Stat(dir); err == nil {
			t.Errorf("%s is still there", dir)
		}
		c.move("t", 3)
		c.send(cl, "after")
		if got := c.readUntil("t", "after"); !slices.Equal(got, []string{"before", "meanwhile", "after"}) {
			t.Errorf("read %q", got)
		}
	})
}

// The new replica leads at once, with the log start, the transactions and the coordinators' state.
func TestMoveKeepsTransactionsAndGroups(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("offsets.topic.num.partitions", "1", "transaction.state.log.num.partitions", "1")
		c.start(0, 1, 2)
		c.createOn("t", []int32{1})
		c.write("t", 1, 1000)
		admin := kadm.NewClient(c.client(0, kgo.MetadataMinAge(50*time.Millisecond)))
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 1000, -1)
		_, err := admin.DeleteRecords(t.Context(), offsets)
		c.must(err)
		c.must(admin.CommitAllOffsets(t.Context(), "g", offsets))
		begin := func(id string) *kgo.Client {
			cl := c.producer("t", kgo.TransactionalID(id))
			c.must(cl.BeginTransaction())
			c.send(cl, id)
			return cl
		}
		c.must(begin("aborted before").EndTransaction(t.Context(), kgo.TryAbort))
		committed, aborted := begin("committed after"), begin("aborted after")

		for _, to := range []int32{3, 2} {
			for _, topic := range []string{"t", config.OffsetsTopic, config.TransactionsTopic} {
				c.move(topic, to)
			}
		}
		if l := c.logOf(1, "t"); l.StartOffset() != 1000 || l.LastStableOffset() != 1002 {
			t.Errorf("the new replica starts at %d and is stable up to %d, want 1000 and 1002", l.StartOffset(), l.LastStableOffset())
		}
		c.must(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		c.send(committed, "last")
		c.must(committed.EndTransaction(t.Context(), kgo.TryCommit))
		if got := c.readUntil("t", "last"); !slices.Equal(got, []string{"committed after", "last"}) {
			t.Errorf("read %q", got)
		}
		got, err := admin.FetchOffsets(t.Context(), "g")
		if o, _ := got.Lookup("t", 0); err != nil || o.At != 1000 {
			t.Errorf("the group is at %+v, %v, want 1000", o, err)
		}
	})
}

func TestMoveOfACompactedLog(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("log.cleaner.backoff.ms", "10")
		c.start(0, 1, 2)
		c.createOn("t", []int32{1}, "cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "0")
		cl := c.producer("t")
		last := ""
		wait.Until(t, "compaction has left a gap at the start", func() bool {
			last = fmt.Sprint(c.logOf(0, "t").EndOffset())
			c.must(cl.ProduceSync(t.Context(), kgo.KeyStringRecord("key", last)).FirstErr())
			return c.logOf(0, "t").CleanedOffset() > 10
		})
		end := c.logOf(0, "t").EndOffset()
		c.move("t", 2)
		if got := c.readUntil("t", last); got[0] == "0" || c.logOf(1, "t").EndOffset() != end {
			t.Errorf("read %v from a log that ends at %d, want a compacted one that ends at %d", got, c.logOf(1, "t").EndOffset(), end)
		}
	})
}
