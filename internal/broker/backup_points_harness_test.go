package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// pointsCluster is a cluster in virtual time that takes a restore point when it is asked to.
type pointsCluster struct {
	*cluster
	objects *objstore.Memory
	store   *objstore.Faulty // over objects
	keys    [3]*objstore.Key // of each node, from its next start
}

// withPoints runs a test on a pointsCluster that has not been started.
func withPoints(t *testing.T, test func(*testing.T, *pointsCluster)) {
	virtual.Always(t, func(t *testing.T) {
		c := &pointsCluster{cluster: newCluster(t), objects: objstore.NewMemory()}
		c.store = objstore.NewFaulty(c.objects)
		c.New = func(cfg *config.Broker, env inproc.Env) (*Broker, error) {
			cfg.Backup.Key = c.keys[cfg.NodeID-1]
			b, err := NewInProcess(cfg, env)
			if err == nil {
				b.deps.Bucket = c.store
			}
			return b, err
		}
		c.addSettings(
			"backup.enable", "true", "remote.storage.url", "file:///bucket", "backup.interval.ms", "360000000",
			"log.retention.check.interval.ms", "1000", "log.initial.task.delay.ms", "0", "log.cleaner.backoff.ms", "500",
			"auto.leader.rebalance.enable", "false", "transaction.state.log.num.partitions", "1",
		)
		test(t, c)
	})
}

func (c *pointsCluster) running() *brokerRole {
	for _, b := range slices.Backward(c.nodes[:]) {
		if b != nil {
			return b.brokerRole
		}
	}
	return nil
}

// tryNow asks the running node with the highest id for a point.
func (c *pointsCluster) tryNow(patience time.Duration) (backupapi.Point, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	return c.running().backup.Now(ctx)
}

// reader returns the bucket as a program without a broker sees it.
func (c *pointsCluster) reader() *bucket.Bucket {
	return bucket.NewWithOptions(c.objects, bucket.Options{Key: c.keys[0]})
}

func (c *pointsCluster) now() *bucket.Point {
	c.t.Helper()
	taken, err := c.tryNow(clusterPatience)
	c.must(err)
	point, err := c.reader().Point(c.t.Context(), bucket.PointID{Number: taken.Number, TimeMs: taken.Time.UnixMilli()})
	c.must(err)
	return point
}

func (c *pointsCluster) status() backupapi.Status {
	c.t.Helper()
	status, err := c.running().backup.Status(c.t.Context())
	c.must(err)
	return status
}

func (c *pointsCluster) mustSay(text string, words ...string) {
	c.t.Helper()
	if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) }) {
		c.t.Fatalf("got %q, want a text with %q", text, words)
	}
}

func (c *pointsCluster) topicIn(point *bucket.Point, name string) *bucket.PointTopic {
	c.t.Helper()
	i := slices.IndexFunc(point.Topics, func(t bucket.PointTopic) bool { return t.Name == name })
	if i < 0 {
		c.t.Fatalf("point %d lacks topic %s", point.Number, name)
	}
	return &point.Topics[i]
}

func (c *pointsCluster) entryIn(point *bucket.Point, topic string) *bucket.PointPartition {
	c.t.Helper()
	return &c.topicIn(point, topic).Partitions[0]
}

// batchesIn downloads partition 0 of a topic, and checks that its objects cover its offsets.
func (c *pointsCluster) batchesIn(point *bucket.Point, topic string) (batches []byte) {
	c.t.Helper()
	ctx := c.t.Context()
	key := bucket.Partition{Topic: c.topicIn(point, topic).ID}
	e := c.entryIn(point, topic)
	next := e.Start
	if !e.Manifest.IsZero() {
		b := c.reader().In(e.Area)
		m, err := b.Manifest(ctx, key, e.Manifest)
		c.must(err)
		if m.Start > e.Start || len(e.Tail) > 0 && e.Tail[0].Base != m.End {
			c.t.Fatalf("the manifest of offsets %d to %d does not fit %+v", m.Start, m.End, e)
		}
		for s, err := range b.Segments(ctx, m, e.Start) {
			c.must(err)
			data := make([]byte, s.Bytes)
			c.must(b.ReadUnverified(ctx, key, s, 0, data))
			batches = append(batches, data...)
		}
		next = m.End
	}
	for _, piece := range e.Tail {
		if piece.Base > next {
			c.t.Fatalf("offset %d is missing from %+v", next, e)
		}
		data, err := c.reader().In(e.TailArea()).Piece(ctx, key.Topic, piece, nil)
		c.must(err)
		batches = append(batches, data...)
		next = piece.End
	}
	if next != e.End {
		c.t.Fatalf("the objects of %+v end at offset %d", e, next)
	}
	return batches
}

// recordsIn returns the records of partition 0 of a topic, without markers.
func (c *pointsCluster) recordsIn(point *bucket.Point, topic string) []*kgo.Record {
	c.t.Helper()
	opts := kgo.ProcessFetchPartitionOpts{Offset: int64(c.entryIn(point, topic).Start), Topic: topic}
	fetched := &kmsg.FetchResponseTopicPartition{RecordBatches: c.batchesIn(point, topic)}
	p, _ := kgo.ProcessFetchPartition(opts, fetched, kgo.DefaultDecompressor(), nil)
	c.must(p.Err)
	return p.Records
}

// mustHave checks the values of a topic in a point, without their padding.
func (c *pointsCluster) mustHave(point *bucket.Point, topic string, want ...string) {
	c.t.Helper()
	var got []string
	for _, r := range c.recordsIn(point, topic) {
		got = append(got, strings.TrimRight(string(r.Value), " "))
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("point %d has the values %q of %s, want %q", point.Number, got, topic, want)
	}
}

// put appends a record to partition 0 in a batch of its own. Its value is padded to size, or nil if it is empty.
func (c *pointsCluster) put(topic, key, value string, size int) {
	c.t.Helper()
	var padded []byte
	if value != "" {
		padded = []byte(value + strings.Repeat(" ", max(0, size-len(value))))
	}
	wait.NoError(c.t, func() error { return c.appendOn(int(c.running().cfg.NodeID-1), topic, key, padded) })
}

// appendOn has node i append a record to partition 0. That takes no time if it has the only replica.
func (c *pointsCluster) appendOn(i int, topic, key string, value []byte) error {
	batch := record.NewBuilder().Append(time.Now().UnixMilli(), []byte(key), value).MustBuild()
	return c.nodes[i].handlers.AppendAsNode(c.t.Context(), ids.TopicPartition{Topic: topic}, batch)
}

// putMany puts records whose values continue the numbers in values, and returns all of these.
func (c *pointsCluster) putMany(topic string, values []string, records, size int) []string {
	c.t.Helper()
	for range records {
		values = append(values, fmt.Sprint(len(values)))
		c.put(topic, "k", values[len(values)-1], size)
	}
	return values
}

func (c *pointsCluster) deleteBelow(topic string, offset int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	deleted, err := kadm.NewClient(c.client(0)).DeleteRecords(c.t.Context(), offsets)
	c.must(err)
	c.must(deleted.Error())
}

// requestsDuring returns the requests for the backup's objects that f causes, as "OP KEY".
func (c *pointsCluster) requestsDuring(f func()) (requests []string) {
	var mu sync.Mutex
	c.store.SetHook(func(op objstore.Op, key string) objstore.Fault {
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(key, "backup/") && op != objstore.OpList {
			requests = append(requests, fmt.Sprint(op, " ", key))
		}
		return objstore.Fault{}
	})
	f()
	c.store.SetHook(nil)
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(requests)
}

// failPuts makes every write of an object whose key has a suffix meet a fault.
func (c *pointsCluster) failPuts(suffix string, fault objstore.Fault) {
	c.store.SetHook(func(op objstore.Op, key string) objstore.Fault {
		if op == objstore.OpPut && strings.HasSuffix(key, suffix) {
			return fault
		}
		return objstore.Fault{}
	})
}

func countSuffix(keys []string, suffix string) (n int) {
	for _, key := range keys {
		if strings.HasSuffix(key, suffix) {
			n++
		}
	}
	return n
}
