package owner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	testInterval = 30 * time.Second
	testGrace    = 10 * time.Minute
)

var errNoController = errors.New("no controller")

// pass lets virtual time pass.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// cluster stands for a controller and its committed metadata.
type cluster struct {
	t     *testing.T
	mu    sync.Mutex // held for a decision
	image atomic.Pointer[metadata.Image]
	// failCommits makes commits fail without effect, and loseResponses after it.
	failCommits, loseResponses, down atomic.Bool
}

func newCluster(t *testing.T, id string) *cluster {
	c := &cluster{t: t}
	c.apply(&metadata.ClusterRecord{ClusterID: id}, &metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.TieringVersion})
	return c
}

// clone returns another cluster with the metadata that c has now.
func (c *cluster) clone() *cluster {
	other := &cluster{t: c.t}
	other.image.Store(c.image.Load())
	return other
}

func (c *cluster) apply(recs ...metadata.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applyLocked(recs...)
}

func (c *cluster) applyLocked(recs ...metadata.Record) {
	d := metadata.NewDelta(c.image.Load())
	for _, rec := range recs {
		if err := d.Replay(rec); err != nil {
			c.t.Error(err)
			return
		}
	}
	c.image.Store(d.Apply(1, 1))
}

func (c *cluster) owner() metadata.RemoteOwner { return c.image.Load().RemoteOwner() }

func (c *cluster) CommitOwner(_ context.Context, previous int64, owner metadata.RemoteOwner) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch stored := c.owner(); {
	case c.down.Load() || c.failCommits.Load():
		return errNoController
	case stored == owner:
		return nil
	case stored.Epoch != previous:
		return errors.New("another epoch")
	}
	c.applyLocked(&metadata.RemoteOwnerRecord{Owner: owner})
	if c.loseResponses.Load() {
		return errNoController
	}
	return nil
}

func (c *cluster) ForgetTopic(_ context.Context, id ids.TopicID) error {
	if c.down.Load() {
		return errNoController
	}
	c.apply(&metadata.DeletedRemoteTopicRecord{TopicID: id, Forget: true})
	return nil
}

// upload creates a topic with one partition that has a commit object and so many segments.
func (c *cluster) upload(store *objstore.Memory, name string, segments int) ids.TopicID {
	id := ids.NewUUID()
	log := metadata.RemoteLog{Generation: 1, Manifest: metadata.ManifestID{Generation: 1, Nonce: 1}, End: ids.Offset(segments)}
	c.apply(
		&metadata.TopicRecord{Name: name, TopicID: id},
		&metadata.PartitionRecord{TopicID: id},
		&metadata.RemoteLogRecord{Partition: metadata.RemotePartition{Topic: id}, Log: log},
	)
	p := bucket.Partition{Topic: id}
	store.Overwrite(p.CommitKey(1), []byte("commit"))
	store.Overwrite(p.ManifestKey(bucket.ObjectID(log.Manifest)), []byte("manifest"))
	for i := range segments {
		store.Overwrite(p.SegmentKey(bucket.Segment{Base: ids.Offset(i)}), []byte("segment"))
	}
	return id
}

func (c *cluster) hasDeleted(id ids.TopicID) bool {
	_, listed := c.image.Load().DeletedRemoteTopic(id)
	return listed
}

// broker is a running Owner.
type broker struct {
	*Owner
	t       *testing.T
	store   *objstore.Faulty
	stale   atomic.Pointer[metadata.Image] // what it sees until it catches up, or nil
	changes atomic.Int64                   // calls of OnChange
	alarms  alarmCounter
}

// alarmCounter counts the lines that are written to it.
type alarmCounter struct{ atomic.Int64 }

func (a *alarmCounter) Write(line []byte) (int, error) {
	a.Add(1)
	return len(line), nil
}

func (c *cluster) start(node ids.NodeID, store objstore.Store) *broker {
	b := &broker{t: c.t, store: objstore.NewFaulty(store)}
	c.apply(&metadata.RegisterBrokerRecord{BrokerID: node})
	b.Owner = New(Config{
		Node:   node,
		Bucket: bucket.New(b.store, 0),
		URL:    "s3://test",
		Image: func() *metadata.Image {
			if img := b.stale.Load(); img != nil {
				return img
			}
			return c.image.Load()
		},
		CatchUp: func(context.Context) error {
			if c.down.Load() {
				return errNoController
			}
			b.stale.Store(nil)
			return nil
		},
		Controller: c,
		Interval:   testInterval,
		Grace:      testGrace,
		OnChange:   func() { b.changes.Add(1) },
		Logger:     slog.New(slog.NewTextHandler(&b.alarms, &slog.HandlerOptions{Level: slog.LevelError})),
	})
	b.Start()
	c.t.Cleanup(b.Stop)
	return b
}

// failing makes the broker's requests of one operation fail.
func (b *broker) failing(failed objstore.Op) {
	b.store.SetHook(func(op objstore.Op, _ string) objstore.Fault {
		if op == failed {
			return objstore.Fault{Err: objstore.ErrInjected}
		}
		return objstore.Fault{}
	})
}

func (b *broker) wantOurs() {
	b.t.Helper()
	synctest.Wait()
	if err := b.Check(); err != nil || !b.MayDeleteLocal() {
		b.t.Fatalf("broker %d: Check = %v, MayDeleteLocal = %v", b.config.Node, err, b.MayDeleteLocal())
	}
}

func (b *broker) wantFenced(cause string) {
	b.t.Helper()
	synctest.Wait()
	err := b.Check()
	text := fmt.Sprint(err)
	if !errors.Is(err, ErrNotOurs) || !strings.Contains(text, cause) || !strings.Contains(text, "claim-bucket") || b.MayDeleteLocal() {
		b.t.Fatalf("broker %d: Check = %v, MayDeleteLocal = %v; want it fenced with %q", b.config.Node, err, b.MayDeleteLocal(), cause)
	}
}

func (b *broker) wantNoAlarm() {
	b.t.Helper()
	b.wantOurs()
	if n := b.alarms.Load(); n != 0 {
		b.t.Fatalf("broker %d has raised %d false alarms", b.config.Node, n)
	}
}

func (b *broker) claim(wasState string) {
	b.t.Helper()
	preview, err := b.Do(b.t.Context(), bucketclaim.Command{Claim: true})
	if err != nil || preview.State != wasState {
		b.t.Fatalf("claiming: %+v, %v; want state %s", preview, err, wasState)
	}
}

func empty(store *objstore.Memory) {
	for _, o := range store.Objects("") {
		store.Remove(o.Key)
	}
}

func copyOf(store *objstore.Memory) *objstore.Memory {
	other := objstore.NewMemory()
	for _, o := range store.Objects("") {
		other.Overwrite(o.Key, store.Content(o.Key))
	}
	return other
}

// run runs a test in virtual time, with broker 1 of cluster "a" as the owner of a new bucket.
func run(t *testing.T, test func(t *testing.T, store *objstore.Memory, c *cluster, b *broker)) {
	synctest.Test(t, func(t *testing.T) {
		store := objstore.NewMemory()
		c := newCluster(t, "a")
		b := c.start(1, store)
		b.wantOurs()
		test(t, store, c, b)
	})
}
