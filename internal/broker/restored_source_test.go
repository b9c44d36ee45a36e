package broker

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	sourceGeneration = 700
	sourceEpoch      = 4
	sourceProducer   = 900_000
)

// backedUpLog is a log in the area Backup, which a topic can be restored from.
type backedUpLog struct {
	c        *tieredCluster
	key      bucket.Partition
	start    ids.Offset
	segments []bucket.Segment
}

// offsetBatch returns a batch whose records have their offsets as values. producer may be ids.NoProducerID.
func offsetBatch(base ids.Offset, records int, producer ids.ProducerID) record.Batch {
	b := record.NewBuilder()
	b.BaseOffset = base
	b.LeaderEpoch = sourceEpoch
	if producer != ids.NoProducerID {
		b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = producer, 0, int32(base), true
	}
	for i := range ids.Offset(records) {
		b.Append(time.Now().UnixMilli(), []byte("k"), fmt.Append(nil, int64(base+i)))
	}
	return b.MustBuild()
}

func markerBatch(at ids.Offset, commit bool) record.Batch {
	b := record.EndTxnMarker{ProducerID: sourceProducer, Commit: commit}.Build(time.Now().UnixMilli())
	b.SetBaseOffset(at)
	b.SetLeaderEpoch(sourceEpoch)
	return b
}

// mixedLog starts inside its first batch, and has a hole, an aborted and a committed transaction.
func (c *tieredCluster) mixedLog() (l *backedUpLog, committed []int64) {
	l = c.newBackedUpLog(102)
	aborted := segment.AbortedTxn{ProducerID: sourceProducer, FirstOffset: 110, LastOffset: 113}
	l.add(nil, offsetBatch(100, 4, ids.NoProducerID))
	l.add([]segment.AbortedTxn{aborted}, offsetBatch(108, 2, ids.NoProducerID), offsetBatch(110, 2, sourceProducer))
	l.add([]segment.AbortedTxn{aborted}, offsetBatch(112, 1, ids.NoProducerID), markerBatch(113, false))
	l.add(nil, offsetBatch(114, 2, sourceProducer), markerBatch(116, true), offsetBatch(117, 1, ids.NoProducerID))
	return l, []int64{102, 103, 108, 109, 112, 114, 115, 117}
}

func (c *tieredCluster) newBackedUpLog(start ids.Offset) *backedUpLog {
	return &backedUpLog{c: c, key: bucket.Partition{Topic: ids.NewUUID()}, start: start}
}

func (l *backedUpLog) end() ids.Offset {
	if len(l.segments) == 0 {
		return l.start
	}
	return l.segments[len(l.segments)-1].End
}

// add appends a segment.
func (l *backedUpLog) add(aborted []segment.AbortedTxn, batches ...record.Batch) {
	built := bucket.NewBuilder(l.end())
	for _, b := range batches {
		l.c.must(built.Add(b))
	}
	e := bucket.New(l.c.objects, 0).In(bucket.Backup).Edit(bucket.EmptyManifest(l.key, l.end()), 1)
	s, err := e.PutSegment(l.c.t.Context(), built, bytes.NewReader(slices.Concat(batches...)), aborted, time.Now().UnixMilli())
	l.c.must(err)
	s.Source = bucket.Source{Area: bucket.Backup, Topic: l.key.Topic}
	l.segments = append(l.segments, s)
}

func (l *backedUpLog) objectKey(i int) string { return "backup/" + l.key.SegmentKey(l.segments[i]) }

// restoreAs creates a topic of one partition that borrows the log. configs are NAME, VALUE pairs.
func (l *backedUpLog) restoreAs(name string, configs ...string) {
	c := l.c
	c.t.Helper()
	id := ids.NewUUID()
	log := metadata.RemoteLog{Generation: sourceGeneration, Start: l.start, End: l.end(), LastEpoch: ids.NoLeaderEpoch}
	if len(l.segments) > 0 {
		e := bucket.New(c.objects, 0).Edit(bucket.EmptyManifest(bucket.Partition{Topic: id}, l.start), sourceGeneration)
		for _, s := range l.segments {
			c.must(e.Append(s, []epoch.Entry{{Epoch: sourceEpoch, Start: l.start}}, nil))
		}
		m, err := e.Write(c.t.Context())
		c.must(err)
		log.Manifest = metadata.ManifestID(m.ID)
		log.LastEpoch = sourceEpoch
		log.Segments, log.Bytes = m.Size()
		log.Borrowed = m.BorrowedBytes()
	}
	topic := controller.RestoredTopic{Name: name, ID: id, Replicas: 5, Configs: map[string]string{}}
	topic.Partitions = []controller.RestoredPartition{{LeaderEpoch: 1000, Log: log}}
	for pair := range slices.Chunk(configs, 2) {
		topic.Configs[pair[0]] = pair[1]
	}
	c.must(c.nodes[c.anyNode()].brokerRole.remote.client.RestoreTopic(c.t.Context(), topic))
	time.Sleep(100 * time.Millisecond) // for the brokers to apply it
}

// withOwnedBucket is withBucket once the cluster has claimed its bucket, which must be empty then.
func withOwnedBucket(t *testing.T, test func(*testing.T, *tieredCluster)) {
	withBucket(t, func(t *testing.T, c *tieredCluster) {
		c.unfenced(0, 1, 2, 3)
		for _, b := range c.nodes {
			wait.NoError(t, b.brokerRole.remote.checkOwner)
		}
		test(t, c)
	})
}

// failBelow makes every request for an object whose key has a prefix fail.
func (c *tieredCluster) failBelow(prefix string) {
	c.store.SetHook(func(_ objstore.Op, key string) objstore.Fault {
		if strings.HasPrefix(key, prefix) {
			return objstore.Fault{Err: objstore.ErrInjected}
		}
		return objstore.Fault{}
	})
}

// mustReadOffsets checks that a consumer from the start gets exactly the records at these offsets.
func (c *tieredCluster) mustReadOffsets(want []int64) {
	c.t.Helper()
	cl := c.client(c.anyNode(), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), clusterPatience)
	defer cancel()
	var got []int64
	for len(got) < len(want) && ctx.Err() == nil {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			if string(r.Value) != fmt.Sprint(r.Offset) {
				c.t.Fatalf("got %q at offset %d", r.Value, r.Offset)
			}
			got = append(got, r.Offset)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("got the offsets %v, want %v", got, want)
	}
}

// leader returns the index of the node that leads the topic.
func (c *tieredCluster) leader() int {
	topic, _ := c.nodes[c.anyNode()].metadata.Image().Topic("t")
	return int(topic.Partitions[0].Leader) - 1
}

// awaitRemote waits until the remote log satisfies a condition.
func (c *tieredCluster) awaitRemote(done func(metadata.RemoteLog) bool) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		if r := c.remote(); !done(r) {
			return fmt.Errorf("the remote log is %+v, and the leader's problem: %v", r, c.nodes[c.leader()].brokerRole.remote.problem(c.key().Topic, 0))
		}
		return nil
	})
}

func isDetached(r metadata.RemoteLog) bool { return r.Detached }
