package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// deletedRetention is the delete.topic.retention.ms of these tests.
const deletedRetention = 90 * time.Second

// undeleteCluster has a topic t of one partition on all nodes, led by node 1, and keeps deleted topics.
type undeleteCluster struct{ *tieredCluster }

func withKeptTopic(t *testing.T, test func(*testing.T, undeleteCluster)) {
	t.Parallel()
	virtual.Always(t, func(t *testing.T) { test(t, startWithKeptTopic(newCluster(t))) })
}

func startWithKeptTopic(plain *cluster) undeleteCluster {
	c := undeleteCluster{&tieredCluster{cluster: plain}}
	c.addSettings(
		"auto.leader.rebalance.enable", "false", "transaction.state.log.num.partitions", "1",
		"offsets.topic.num.partitions", "1", "share.coordinator.state.topic.num.partitions", "1",
	)
	c.start(0, 1, 2)
	c.keepDeleted()
	c.createOn("t", []int32{1, 2, 3}, "max.message.bytes", "5000")
	c.write(5)
	c.inSync(0, "t", 3)
	return c
}

func (c undeleteCluster) keepDeleted() {
	c.t.Helper()
	set := []kadm.AlterConfig{{Name: undelete.RetentionConfig, Value: new(fmt.Sprint(deletedRetention.Milliseconds()))}}
	altered, err := c.admin().AlterBrokerConfigs(c.t.Context(), set)
	c.must(err)
	c.must(altered[0].Err)
}

// remove deletes or purges a topic, and returns once all running nodes have applied that.
func (c undeleteCluster) remove(name string, purge bool) *undelete.Outcome {
	c.t.Helper()
	cl := c.client(c.anyNode())
	defer cl.Close()
	deleted, err := admin.DeleteTopics(c.t.Context(), cl, []string{name}, purge, clusterPatience)
	c.must(err)
	c.must(deleted[0].Err)
	time.Sleep(time.Second)
	return deleted[0].Outcome
}

func (c undeleteCluster) deleted() []undelete.Topic {
	c.t.Helper()
	cl := c.client(c.anyNode())
	defer cl.Close()
	list, err := admin.ListDeleted(c.t.Context(), cl)
	c.must(err)
	return list.Topics
}

func (c undeleteCluster) undelete(topic undelete.Topic, partial bool) error {
	cl := c.client(c.anyNode())
	defer cl.Close()
	return admin.Undelete(c.t.Context(), cl, topic, admin.UndeleteOptions{Partial: partial})
}

// mustReturn undeletes t, and checks its records with the given number of replicas in sync.
func (c undeleteCluster) mustReturn(topic undelete.Topic, from, inSync int) {
	c.t.Helper()
	c.must(c.undelete(topic, false))
	c.inSync(c.anyNode(), "t", inSync)
	c.write(1)
	c.mustRead(from)
	c.noneAside()
}

func (c undeleteCluster) noneAside() {
	c.t.Helper()
	for _, b := range c.nodes {
		if b != nil && len(b.store.Aside()) > 0 {
			c.t.Fatalf("set aside: %+v", b.store.Aside())
		}
	}
}

// retainedDirs returns the directories that node i keeps for undeletes.
func (c undeleteCluster) retainedDirs(i int) []string { return c.dirsWith(i, "-retained") }

// dirsWith returns the entries of node i's data directory whose names contain a text.
func (c undeleteCluster) dirsWith(i int, text string) []string {
	c.t.Helper()
	dir := c.nodes[c.anyNode()].cfg.LogDirs[0]
	names, err := c.disks[i].List(dir)
	c.must(err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, text) })
	for n := range names {
		names[n] = dir + "/" + names[n]
	}
	return names
}

func (c undeleteCluster) awaitRetainedDirs(i, want int) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		if got := c.retainedDirs(i); len(got) != want {
			return fmt.Errorf("node %d keeps %q, want %d directories", i+1, got, want)
		}
		return nil
	})
}

// losePower stops all nodes with only what they have synced. The disks are cut at one instant: a voter that
// acknowledged entries after its cut would break the quorum's promises.
func (c undeleteCluster) losePower() {
	synctest.Wait()
	var left []*vfs.Mem
	for _, disk := range c.disks {
		left = append(left, disk.CrashClone(vfs.NoUnsynced, 1))
	}
	c.stopAll()
	copy(c.disks[:], left)
}

func (c undeleteCluster) mustBeOffline() {
	c.t.Helper()
	time.Sleep(10 * time.Second)
	if p, _ := c.nodes[c.anyNode()].metadata.Image().Partition(ids.TopicPartition{Topic: "t"}); p.Leader != ids.NoNode {
		c.t.Fatalf("the partition is %+v, want it offline", p)
	}
}

func TestUndeleteAfterPowerLoss(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.trim(2)
		id := c.key().Topic
		c.remove("t", false)
		c.losePower()
		c.start(0, 1, 2)
		c.mustReturn(c.deleted()[0], 2, 3)
		topic, _ := c.nodes[0].metadata.Image().Topic("t")
		if topic.ID != id || c.log(0).Config().MaxMessageBytes != 5000 || len(c.deleted()) > 0 {
			t.Errorf("topic %+v with %+v, and deleted ones %v", topic, c.log(0).Config(), c.deleted())
		}
	})
}

func TestUndeleteWithBrokersDown(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.stop(2) // misses the deletion
		c.write(2)
		c.remove("t", false)
		old := c.deleted()[0]
		c.createOn("t", []int32{1, 2})
		c.start(2)
		c.awaitRetainedDirs(2, 1)
		if err := c.undelete(old, false); !errors.Is(err, kerr.TopicAlreadyExists) {
			t.Fatalf("undelete over a new topic: %v", err)
		}
		c.remove("t", false)
		if both := c.deleted(); len(both) != 2 || both[1].ID != old.ID {
			t.Fatalf("deleted topics %+v, want %s last", both, old.ID)
		}
		c.stop(0) // misses the undelete
		c.mustReturn(old, 0, 2)
		c.start(0)
		c.inSync(0, "t", 3)
		c.sameLogs("t")
	})
}

// The brokers that have lost their copies come first, and unclean elections are allowed.
func TestUndeleteWaitsForTheLastCopy(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.set("unclean.leader.election.enable", "true")
		c.remove("t", false)
		c.stop(2)
		for i := range 2 {
			c.must(c.disks[i].RemoveAll(c.retainedDirs(i)[0])) // the broker does not know
		}
		c.must(c.undelete(c.deleted()[0], false))
		c.mustBeOffline()
		c.start(2)
		c.inSync(0, "t", 3)
		c.mustRead(0)
	})
}

func TestUndeleteIgnoresACopyThatWasBehind(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.set("unclean.leader.election.enable", "true", "min.insync.replicas", "1")
		c.move("t", 1, 3)
		c.stop(2)
		c.write(2)
		c.remove("t", false)
		c.start(2)
		c.stop(0)
		c.must(c.undelete(c.deleted()[0], false))
		c.mustBeOffline()
		c.start(0)
		c.inSync(0, "t", 2)
		c.mustRead(0)
	})
}

func TestShortDiskErasesOldestDeletedTopic(t *testing.T) {
	t.Parallel()
	virtual.Always(t, func(t *testing.T) {
		plain := newCluster(t)
		plain.NoReserve = false
		c := startWithKeptTopic(plain)
		c.createOn("big", []int32{1})
		c.send(c.producer("big", kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat("x", 500_000))
		c.remove("big", false)
		c.remove("t", false)
		free, total, err := c.disks[0].Usage("/")
		c.must(err)
		used := int64(total - free)
		c.disks[0].SetCapacity(used + max(used/9, 4*c.nodes[0].reservedBytes()) - 100_000)
		time.Sleep(5 * time.Second)
		big, kept := c.deleted()[0], c.deleted()[1]
		if len(big.Lost) != 1 || len(kept.Lost) != 0 || len(c.retainedDirs(0)) != 1 {
			t.Fatalf("deleted topics %+v in %q", c.deleted(), c.retainedDirs(0))
		}
		if err := c.undelete(big, false); err == nil || !strings.Contains(err.Error(), "no complete copy") {
			t.Fatalf("undelete without a copy: %v", err)
		}
		c.mustReturn(kept, 0, 3)
	})
}

func TestUndeleteWithoutAnyCopy(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.remove("t", false)
		for i := range c.nodes {
			dir := c.retainedDirs(i)[0]
			c.stop(i)
			c.must(c.disks[i].RemoveAll(dir))
			c.start(i)
		}
		time.Sleep(5 * time.Second)
		if err := c.undelete(c.deleted()[0], false); !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("undelete without a copy: %v", err)
		}
		c.must(c.undelete(c.deleted()[0], true))
		c.mustBeOffline()
	})
}

func TestUndeleteWithAWipedBroker(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		broker := c.AddNode(4, config.Roles{Broker: true})
		broker.FS = vfs.NewMem()
		c.StartNodes(broker)
		c.move("t", 4, 1, 2)
		c.leadWith(4, 1, 2)
		c.remove("t", false)
		c.StopNodes(broker)
		broker.FS = vfs.NewMem()
		c.StartNodes(broker)
		c.mustReturn(c.deleted()[0], 0, 3)
	})
}

func TestDeletedTopicsExpireOrArePurged(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.createOn("u", []int32{1})
		c.remove("u", false)
		c.createOn("u", []int32{1})
		c.remove("t", false)
		c.awaitRetainedDirs(0, 2)
		c.remove("u", true)
		c.awaitRetainedDirs(0, 1)
		c.stop(2)
		time.Sleep(deletedRetention)
		c.start(2)
		for i := range c.nodes {
			c.awaitRetainedDirs(i, 0)
		}
		if img := c.nodes[0].metadata.Image(); len(c.deleted()) > 0 || img.TopicCount() > 0 {
			t.Errorf("%d topics, and the deleted ones %+v", img.TopicCount(), c.deleted())
		}
		c.noneAside()
	})
}

func TestUndeleteTieredTopic(t *testing.T) {
	t.Parallel()
	withTieredTopic(t, nil, func(t *testing.T, tiered *tieredCluster) {
		c := undeleteCluster{tiered}
		c.keepDeleted()
		c.write(3)
		c.onlyRemote()
		c.remove("t", false)
		time.Sleep(6 * tieredGrace)
		c.mustReturn(c.deleted()[0], 0, 3)
		c.onlyRemote()
		c.remove("t", false)
		time.Sleep(deletedRetention + 6*tieredGrace)
		if left := c.objects.Objects("topics/"); len(left) > 0 {
			t.Errorf("the bucket still has %v", left)
		}
	})
}

func (c undeleteCluster) commit(group string, offset int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, offset, -1)
	wait.NoError(c.t, func() error { return c.admin().CommitAllOffsets(c.t.Context(), group, offsets) })
}

// mustHaveCommitted checks all offsets of a group: one in t, or none if want is -1.
func (c undeleteCluster) mustHaveCommitted(group string, want int64) {
	c.t.Helper()
	var all kadm.OffsetResponses
	wait.NoError(c.t, func() (err error) {
		all, err = c.admin().FetchOffsets(c.t.Context(), group)
		return err
	})
	if got, ok := all.Lookup("t", 0); ok != (want >= 0) || ok && got.At != want || len(all) > 1 {
		c.t.Fatalf("group %s has %+v, want offset %d", group, all, want)
	}
}

func TestUndeleteBringsOffsetsBack(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.commit("idle", 2)
		c.commit("busy", 3)
		c.remove("t", false)
		old := c.deleted()[0]
		c.createOn("t", []int32{1, 2, 3})
		c.mustHaveCommitted("busy", -1)
		c.commit("busy", 0)
		c.mustHaveCommitted("busy", 0)
		c.remove("t", false)
		next := c.deleted()[0]
		c.stopAll()
		c.start(0, 1, 2)
		c.mustReturn(old, 0, 3)
		c.mustHaveCommitted("idle", 2)
		c.mustHaveCommitted("busy", 3)

		c.remove("t", false)
		c.must(c.undelete(next, false))
		c.inSync(0, "t", 3)
		for _, b := range c.nodes { // the client asks any of them for the name of an offset's topic
			wait.Until(t, "every broker knows the topic", func() bool {
				_, known := b.metadata.Image().TopicByID(next.ID)
				return known
			})
		}
		c.mustHaveCommitted("idle", -1)
		c.mustHaveCommitted("busy", 0)
	})
}

// take accepts the next records of queue q, and returns their values.
func (c undeleteCluster) take(count int) (values []string) {
	c.t.Helper()
	worker := c.client(c.anyNode(), kgo.ShareGroup("q"), kgo.ConsumeTopics("t"))
	defer worker.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), clusterPatience)
	defer cancel()
	for len(values) < count {
		fetches := worker.PollFetches(ctx)
		c.must(fetches.Err())
		for r := range fetches.RecordsAll() {
			values = append(values, string(r.Value))
			r.Ack(kgo.AckAccept)
		}
	}
	c.must(worker.FlushAcks(ctx))
	return values
}

func TestUndeleteBringsQueuePositionsBack(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.setQueue("q", "share.auto.offset.reset", "earliest")
		c.take(5)
		c.write(1)
		c.remove("t", false)
		old := c.deleted()[0]
		c.createOn("t", []int32{1, 2, 3})
		c.send(c.producer("t"), "new")
		if got := c.take(1); got[0] != "new" {
			t.Fatalf("the new topic delivered %q", got)
		}
		c.remove("t", false)
		c.stopAll()
		c.start(0, 1, 2)
		c.mustReturn(old, 0, 3)
		if got := c.take(2); fmt.Sprint(got) != "[5 6]" {
			t.Errorf("delivered %q, want 5 and 6", got)
		}
	})
}

func TestUndeleteEndsTransactionsAsDecided(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		producers := map[string]*kgo.Client{}
		for _, name := range []string{"committed", "aborted", "open"} {
			producers[name] = c.producer("t", kgo.TransactionalID(name))
			c.must(producers[name].BeginTransaction())
			c.send(producers[name], name)
		}
		c.remove("t", false)
		old := c.deleted()[0]
		c.must(producers["committed"].EndTransaction(t.Context(), kgo.TryCommit))
		c.createOn("t", []int32{1, 2, 3}) // gets the next marker
		c.must(producers["aborted"].EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		c.remove("t", false)
		c.must(c.undelete(old, false))
		c.inSync(0, "t", 3)
		c.must(producers["open"].EndTransaction(t.Context(), kgo.TryCommit))
		c.send(c.producer("t"), "last")
		if got := c.readUntil("t", "last"); fmt.Sprint(got) != "[0 1 2 3 4 committed open last]" {
			t.Errorf("read %q", got)
		}
	})
}

func TestUndeleteFromABrokerThatMissedTheDeletion(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.move("t", 3)
		c.stop(2)
		c.remove("t", false)
		c.start(2)
		time.Sleep(5 * time.Second)
		if c.nodes[2].store.RetainedBytes() == 0 {
			t.Error("the deleted topic holds no bytes")
		}
		c.mustReturn(c.deleted()[0], 0, 1)
		if bytes := c.nodes[2].store.RetainedBytes(); bytes != 0 {
			t.Errorf("deleted topics hold %d bytes", bytes)
		}

		c.stop(2) // misses both
		c.remove("t", false)
		c.must(c.undelete(c.deleted()[0], false))
		c.start(2)
		c.inSync(0, "t", 1)
		c.mustRead(0)
	})
}

func TestPurgeErasesAtOnceAndNamesBrokersThatAreDown(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.remove("t", false)
		c.createOn("t", []int32{1, 2, 3}, "file.delete.delay.ms", "3600000")
		c.send(c.producer("t"), "new")
		c.stop(2)
		if down := c.remove("t", true).Down; !slices.Equal(down, []ids.NodeID{3}) {
			t.Errorf("brokers %v are named as down", down)
		}
		for i := range 2 {
			if left := c.dirsWith(i, "t-0"); len(left) > 0 {
				t.Errorf("node %d still has %q", i+1, left)
			}
		}
		c.start(2)
		wait.Until(t, "node 3 has erased its copies", func() bool {
			time.Sleep(10 * time.Second)
			return len(c.dirsWith(2, "t-0")) == 0
		})
	})
}

func TestDeletionKeepsNothingByDefault(t *testing.T) {
	t.Parallel()
	virtual.Always(t, func(t *testing.T) {
		c := undeleteCluster{&tieredCluster{cluster: newCluster(t)}}
		c.start(0, 1, 2)
		c.createOn("t", []int32{1})
		c.write(1)
		if outcome := c.remove("t", false); !outcome.Until.IsZero() || len(c.deleted()) > 0 || len(c.dirsWith(0, "-delete")) != 1 {
			t.Errorf("outcome %+v, deleted topics %+v, directories %q", outcome, c.deleted(), c.dirsWith(0, "t-0"))
		}
	})
}

func TestUndeleteTheOffsetsTopic(t *testing.T) {
	withKeptTopic(t, func(t *testing.T, c undeleteCluster) {
		c.commit("g", 2)
		c.remove(config.OffsetsTopic, false)
		c.must(c.undelete(c.deleted()[0], false))
		c.mustHaveCommitted("g", 2)
		c.commit("g", 3)
	})
}

// The points around the undelete must stay whole while those before it expire.
func TestUndeletedTopicIsBackedUpAgainAndPurged(t *testing.T) {
	t.Parallel()
	withExpiringBackup(t, func(t *testing.T, tiered *tieredCluster) {
		c := undeleteCluster{tiered}
		c.keepDeleted()
		c.writeSegment()
		key := c.key()
		c.remove("t", false)
		time.Sleep(10 * time.Second)
		c.must(c.undelete(c.deleted()[0], false))
		c.inSync(0, "t", 3)
		c.writeSegment()
		c.trim(3)
		for range 2 + expiryRetention/(5*time.Second) {
			time.Sleep(5 * time.Second)
			c.mustBeRestorable()
		}
		c.remove("t", false)
		if outcome := c.remove("t", true); !slices.Equal(outcome.Backups, []ids.TopicID{key.Topic}) {
			t.Fatalf("outcome %+v", outcome)
		}
		wait.Until(t, "the backup has forgotten the topic", func() bool { return !c.nodes[0].metadata.Image().BackupCovers(key.Topic) })
		if left := c.recordObjects(key); len(left) > 0 {
			t.Errorf("%q are left", left)
		}
	})
}
