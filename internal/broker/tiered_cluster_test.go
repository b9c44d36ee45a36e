package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const tieredGrace = 5 * time.Second

// tieredCluster is a cluster in virtual time with a bucket, and with a topic t of one partition on all
// nodes. Every record that write appends gets a segment of its own.
type tieredCluster struct {
	*cluster
	objects *objstore.Memory
	store   *objstore.Faulty // over objects
	written int              // records, each of which has its offset as its value
}

// withTieredTopic runs a test on a tieredCluster. configs are NAME, VALUE pairs for the topic.
func withTieredTopic(t *testing.T, configs []string, test func(*testing.T, *tieredCluster)) {
	withBucket(t, func(t *testing.T, c *tieredCluster) {
		all := map[string]*string{"remote.storage.enable": new("true"), "segment.ms": new("1"), "local.retention.ms": new("1")}
		for pair := range slices.Chunk(configs, 2) {
			all[pair[0]] = &pair[1]
		}
		created, err := c.admin().CreateTopic(t.Context(), 1, 3, all, "t")
		c.must(err, created.Err)
		c.inSync(0, "t", 3)
		c.leadWith(1, 2, 3)
		test(t, c)
	})
}

// withBucket runs a test on a tieredCluster that has no topic yet.
func withBucket(t *testing.T, test func(*testing.T, *tieredCluster)) {
	virtual.Always(t, func(t *testing.T) {
		c := &tieredCluster{cluster: newCluster(t), objects: objstore.NewMemory()}
		c.store = objstore.NewFaulty(c.objects)
		create := c.New
		c.New = func(cfg *config.Broker, env inproc.Env) (*Broker, error) {
			b, err := create(cfg, env)
			if err == nil {
				b.deps.Bucket = c.store
			}
			return b, err
		}
		c.addSettings(
			"remote.log.storage.system.enable", "true", "remote.storage.url", "file:///bucket",
			"remote.log.manager.task.interval.ms", "1000", "remote.log.delete.grace.ms", fmt.Sprint(tieredGrace.Milliseconds()),
			"log.retention.check.interval.ms", "1000", "log.initial.task.delay.ms", "0", "log.cleaner.backoff.ms", "500",
			"auto.leader.rebalance.enable", "false", "transaction.state.log.num.partitions", "1",
		)
		c.start(0, 1, 2)
		test(t, c)
	})
}

// anyNode returns the index of a node that runs.
func (c *tieredCluster) anyNode() int {
	return slices.IndexFunc(c.nodes[:], func(b *Broker) bool { return b != nil })
}

func (c *tieredCluster) admin() *kadm.Client { return kadm.NewClient(c.client(c.anyNode())) }

// set alters configs of the topic, given as NAME, VALUE pairs.
func (c *tieredCluster) set(configs ...string) {
	c.t.Helper()
	var changes []kadm.AlterConfig
	for pair := range slices.Chunk(configs, 2) {
		changes = append(changes, kadm.AlterConfig{Name: pair[0], Value: &pair[1]})
	}
	altered, err := c.admin().AlterTopicConfigs(c.t.Context(), changes, "t")
	c.must(err)
	c.must(altered[0].Err)
}

func (c *tieredCluster) write(records int) {
	c.t.Helper()
	cl := c.client(c.anyNode(), kgo.DefaultProduceTopic("t"))
	defer cl.Close()
	for range records {
		time.Sleep(5 * time.Millisecond)
		c.must(cl.ProduceSync(c.t.Context(), kgo.KeyStringRecord("k", fmt.Sprint(c.written))).FirstErr())
		c.written++
	}
}

func (c *tieredCluster) trim(before ids.Offset) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, int64(before), -1)
	deleted, err := c.admin().DeleteRecords(c.t.Context(), offsets)
	c.must(err, deleted.Error())
}

// mustRead checks that a consumer from the start gets exactly the records from an offset on.
func (c *tieredCluster) mustRead(from int) {
	c.t.Helper()
	cl := c.client(c.anyNode(), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), clusterPatience)
	defer cancel()
	for from < c.written {
		fetches := cl.PollFetches(ctx)
		c.must(fetches.Err())
		for r := range fetches.RecordsAll() {
			if r.Offset != int64(from) || string(r.Value) != fmt.Sprint(from) {
				c.t.Fatalf("got %q at offset %d, want offset %d", r.Value, r.Offset, from)
			}
			from++
		}
	}
}

func (c *tieredCluster) key() bucket.Partition {
	topic, _ := c.nodes[c.anyNode()].metadata.Image().Topic("t")
	return bucket.Partition{Topic: topic.ID}
}

func (c *tieredCluster) remote() metadata.RemoteLog {
	r, _ := c.nodes[c.anyNode()].metadata.Image().RemoteLog(c.key().Topic, 0)
	return r
}

// log returns nil while node i replaces a replica that it has set aside.
func (c *tieredCluster) log(i int) *log.Log {
	return c.nodes[i].store.Log(ids.TopicPartition{Topic: "t"})
}

// onlyRemote waits until everything is uploaded, and no running node has any of it.
func (c *tieredCluster) onlyRemote() {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		for i, b := range c.nodes {
			if b == nil {
				continue
			}
			l := c.log(i)
			if l == nil {
				return fmt.Errorf("node %d has no log", i+1)
			}
			if start := l.LocalStartOffset(); start != ids.Offset(c.written) {
				return fmt.Errorf("node %d has the records from %d on, and the bucket %+v", i+1, start, c.remote())
			}
		}
		return nil
	})
}

// problemSays waits until node i reports a problem of the partition with all these words.
func (c *tieredCluster) problemSays(i int, words ...string) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		problem := fmt.Sprint(c.nodes[i].brokerRole.remote.problem(c.key().Topic, 0))
		if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(problem, w) }) {
			return fmt.Errorf("the problem is %q, want one with %q", problem, words)
		}
		return nil
	})
}

func (c *tieredCluster) claim() { c.claimKeeping("") }

func (c *tieredCluster) claimKeeping(side string) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		_, err := c.nodes[c.anyNode()].brokerRole.remote.owner.Do(c.t.Context(), bucketclaim.Command{Claim: true, AcceptLoss: true, Keep: side})
		return err
	})
}

// failWrites makes every write of an object whose key has a suffix meet a fault.
func (c *tieredCluster) failWrites(suffix string, fault objstore.Fault) {
	c.store.SetHook(func(op objstore.Op, key string) objstore.Fault {
		if (op == objstore.OpPut || op == objstore.OpCreate) && strings.HasSuffix(key, suffix) && !strings.HasPrefix(key, "owners/") {
			return fault
		}
		return objstore.Fault{}
	})
}

// mustBeTidy lets the grace period pass, and checks that the bucket has exactly the objects of the
// committed state, and that a reader without a broker finds that state.
func (c *tieredCluster) mustBeTidy() {
	c.t.Helper()
	time.Sleep(3 * tieredGrace) // a sweep commits once more if it finds objects of the next generation
	r, key := c.remote(), c.key()
	b := bucket.New(c.objects, 0)
	commit, err := b.LatestCommit(c.t.Context(), key)
	c.must(err)
	if commit.Generation != r.Generation || commit.Manifest != bucket.ObjectID(r.Manifest) {
		c.t.Fatalf("the bucket has %+v, and the metadata %+v", commit, r)
	}
	want := []string{key.CommitKey(r.Generation)}
	if !commit.Manifest.IsZero() {
		m, err := b.Manifest(c.t.Context(), key, commit.Manifest)
		c.must(err)
		want = append(want, key.ManifestKey(m.ID))
		for _, s := range m.Segments {
			want = append(want, key.SegmentKey(s))
		}
	}
	var got []string
	for _, o := range slices.Concat(c.objects.Objects("commits/"), c.objects.Objects("topics/")) {
		got = append(got, o.Key)
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("the bucket has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
