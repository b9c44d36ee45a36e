package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/producer"
)

// tiering is the bucket of a cluster. The tests play the part of the leader's upload task.
type tiering struct {
	objects   *objstore.Faulty // what the members read
	writer    *bucket.Bucket   // free of faults
	manifests map[int32]*bucket.Manifest
	producers map[int32]*producer.State
	logged    sharedLog // by the restorers and fetchers
}

type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func (l *sharedLog) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func newTiering() *tiering {
	memory := objstore.NewMemory()
	return &tiering{
		objects:   objstore.NewFaulty(memory),
		writer:    bucket.New(memory, 1<<20),
		manifests: map[int32]*bucket.Manifest{},
		producers: map[int32]*producer.State{},
	}
}

// inTieredBubble runs a cluster with a tiered topic, in which every batch has its own segment.
func inTieredBubble(t *testing.T, nodes int, run func(*cluster)) {
	inBubble(t, nodes, partition.DurabilityOS, func(c *cluster) {
		c.config.Tiered = true
		c.config.SegmentBytes = 128
		c.policy.MinInSyncReplicas = 1
		c.decide(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.TieringVersion})
		for _, m := range c.members {
			m.store.Start()
		}
		run(c)
	})
}

// breakBucket gives every request of the members a fault. The zero value repairs the bucket.
func (c *cluster) breakBucket(fault objstore.Fault) {
	c.objects.SetHook(func(objstore.Op, string) objstore.Fault { return fault })
}

// write appends batches of one record to partition 0, and waits until they are committed.
func (c *cluster) write(leader ids.NodeID, batches int) {
	c.t.Helper()
	c.writeTo(leader, 0, batches)
}

func (c *cluster) writeTo(leader ids.NodeID, number int32, batches int) {
	c.t.Helper()
	for range batches {
		told, err := c.produce(leader, number, partition.AcksAll, 1)
		if err == nil {
			err = <-told
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

// upload uploads a leader's log up to an offset, and commits that.
func (c *cluster) upload(leader ids.NodeID, number int32, to ids.Offset) {
	c.t.Helper()
	l := c.partition(leader, number).Log()
	from := ids.Offset(0)
	if m := c.manifests[number]; m != nil {
		from = m.End
	}
	var data []byte
	for next := from; next < to; {
		s, err := l.Read(next, to, 1<<30, true)
		c.must(err)
		batches := make([]byte, s.Len())
		_, err = s.ReadInto(batches)
		c.must(err)
		data = append(data, batches...)
		next = s.NextOffset()
		s.Release()
	}
	c.uploadBatches(number, data, l.Epochs(from, to))
}

// uploadBatches appends batches to a remote log, and commits that.
func (c *cluster) uploadBatches(number int32, data []byte, epochs []epoch.Entry) {
	c.t.Helper()
	if c.manifests[number] == nil {
		c.manifests[number] = bucket.EmptyManifest(bucket.Partition{Topic: c.id, Number: number}, 0)
		c.producers[number] = new(producer.State)
	}
	built := bucket.NewBuilder(c.manifests[number].End)
	for rest := data; len(rest) > 0; {
		b, after, err := record.First(rest)
		c.must(err)
		c.must(built.Add(b))
		c.producers[number].Update(b, b.BaseOffset())
		rest = after
	}
	end := built.End()
	r := c.remote(number)
	e := c.writer.Edit(c.manifests[number], r.Generation+1)
	s, err := e.PutSegment(c.t.Context(), built, bytes.NewReader(data), nil, time.Now().UnixMilli())
	c.must(err)
	c.must(e.Append(s, epochs, c.producers[number].Snapshot(end).Content))
	m, err := e.Write(c.t.Context())
	c.must(err)
	c.manifests[number] = m
	c.changeRemote(number, func(r *metadata.RemoteLog) {
		r.Manifest = metadata.ManifestID(m.ID)
		r.End = m.End
		r.LastEpoch = m.LastEpoch()
	})
}

func (c *cluster) remote(number int32) metadata.RemoteLog {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, _ := c.mu.image.RemoteLog(c.id, number)
	return r
}

// changeRemote commits the next generation of a remote log.
func (c *cluster) changeRemote(number int32, change func(*metadata.RemoteLog)) {
	r := c.remote(number)
	r.Generation++
	change(&r)
	c.decide(&metadata.RemoteLogRecord{Partition: metadata.RemotePartition{Topic: c.id, Partition: number}, Log: r})
}

// deleteUploaded applies local retention to one replica of partition 0, until its log starts at an
// offset.
func (c *cluster) deleteUploaded(node ids.NodeID, below ids.Offset) {
	c.t.Helper()
	p := c.partition(node, 0)
	config := c.config
	config.LocalRetentionMs = 1
	time.Sleep(10 * time.Millisecond)
	p.Configure(config, c.policy)
	c.until("local retention", func() bool { return p.Log().LocalStartOffset() == below })
	p.Configure(c.config, c.policy)
}

// caughtUp waits until all replicas of a partition are in sync, and compares the batches that they
// have in common with the leader.
func (c *cluster) caughtUp(leader ids.NodeID, number int32) {
	c.t.Helper()
	want := c.partition(leader, number).Log()
	c.until("all in sync", func() bool {
		for _, m := range c.members {
			if l := c.partition(m.node, number).Log(); l.EndOffset() != want.EndOffset() || l.HighWatermark() != want.EndOffset() {
				return false
			}
		}
		return c.inSync(number) == len(c.members)
	})
	for _, m := range c.members {
		l := c.partition(m.node, number).Log()
		for o := max(l.LocalStartOffset(), want.LocalStartOffset()); o < want.EndOffset(); o++ {
			theirs, err := l.BatchHeader(o)
			c.must(err)
			ours, err := want.BatchHeader(o)
			c.must(err)
			if !bytes.Equal(theirs, ours) {
				c.t.Fatalf("node %d has another batch than the leader at offset %d", m.node, o)
			}
		}
	}
}

// wantLocal checks the offsets that a replica of partition 0 has on its disk.
func (c *cluster) wantLocal(node ids.NodeID, from, to ids.Offset) {
	c.t.Helper()
	if l := c.partition(node, 0).Log(); l.LocalStartOffset() != from || l.EndOffset() != to {
		c.t.Fatalf("node %d has offsets [%d, %d) on its disk, want [%d, %d)", node, l.LocalStartOffset(), l.EndOffset(), from, to)
	}
}

// wantSuspended checks that the leader of partition 0 serves nothing.
func (c *cluster) wantSuspended(leader ids.NodeID) {
	c.t.Helper()
	synctest.Wait()
	p := c.partition(leader, 0)
	errs := map[string]error{}
	_, errs["produce"] = c.produce(leader, 0, 1, 1)
	_, errs["fetch"] = p.Read(&partition.FetchRequest{CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1 << 20})
	_, errs["fetch from any replica"] = p.Read(&partition.FetchRequest{CurrentEpoch: -1, LastFetchedEpoch: -1, AnyReplica: true})
	_, errs["replicate"] = p.ReadAsFollower(&partition.FollowerRead{Node: 3 - leader, CurrentEpoch: -1, LastFetchedEpoch: -1})
	_, _, errs["end of an epoch"] = p.EndOffsetForEpoch(0, -1)
	for what, err := range errs {
		if !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), "restored from tiered storage") {
			c.t.Errorf("%s: %v, want an error that names the restore", what, err)
		}
	}
	if _, _, ok := p.Uploadable(); ok {
		c.t.Error("the leader may upload")
	}
}

func (c *cluster) untilServing(leader ids.NodeID) {
	c.t.Helper()
	c.until("the leader serves", func() bool {
		_, _, ok := c.partition(leader, 0).Uploadable()
		return ok
	})
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}
