package owner

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// commitRecords writes a commit of offsets 0 to 9 to the bucket alone.
func commitRecords(t *testing.T, store *objstore.Memory, name string, p bucket.Partition, generation int64) {
	t.Helper()
	b := bucket.New(store, 0)
	e := b.Edit(bucket.EmptyManifest(p, 0), generation)
	builder := record.NewBuilder()
	for range 10 {
		builder.Append(1, nil, nil)
	}
	batch := builder.MustBuild()
	built := bucket.NewBuilder(0)
	must(t, built.Add(batch))
	s, err := e.PutSegment(t.Context(), built, bytes.NewReader(batch), nil, 1)
	must(t, err)
	must(t, e.Append(s, nil, nil))
	m, err := e.Write(t.Context())
	must(t, err)
	must(t, b.PutCommit(t.Context(), bucket.Commit{Partition: p, Topic: name, Generation: generation, Manifest: m.ID}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) create(name string) bucket.Partition {
	id := ids.NewUUID()
	c.apply(&metadata.TopicRecord{Name: name, TopicID: id}, &metadata.PartitionRecord{TopicID: id})
	return bucket.Partition{Topic: id}
}

func (c *cluster) tier(name string) {
	topic := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}
	c.apply(&metadata.ConfigRecord{Resource: topic, Name: "remote.storage.enable", Value: new("true")})
}

func (c *cluster) setLog(p bucket.Partition, log metadata.RemoteLog) {
	c.apply(&metadata.RemoteLogRecord{Partition: metadata.RemotePartition{Topic: p.Topic, Partition: p.Number}, Log: log})
}

func (b *broker) wantStrays(text string) {
	b.t.Helper()
	if err := b.StrayProblem(); !strings.Contains(fmt.Sprint(err), text) {
		b.t.Fatalf("broker %d: StrayProblem = %v, want %q", b.config.Node, err, text)
	}
}

func TestStraysAreReportedUntilTheyAreSettled(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		second := c.start(2, store)
		pass(time.Minute)
		commitRecords(t, store, "plain", c.create("plain"), 2)
		late := bucket.Partition{Topic: ids.NewUUID()}
		commitRecords(t, store, "late", late, 2)
		grown := c.create("grown")
		c.tier("grown")
		commitRecords(t, store, "grown", grown, 2)
		grown.Number = 1
		commitRecords(t, store, "grown", grown, 2)
		pass(time.Hour)
		b.wantStrays("<nil>")

		b.claim(bucketclaim.Ours)
		pass(2 * pollMax)
		b.wantStrays("tiered: grown-1 (offsets 0 to 9), late-0 (offsets 0 to 9), plain-0 (offsets 0 to 9); ")
		b.wantStrays("moldau config set topic plain remote.storage.enable=true")
		b.wantStrays(grown.CommitsPrefix())
		second.wantStrays("<nil>")
		c.tier("plain")
		b.wantStrays("of 2 partitions")
		store.Remove(late.CommitKey(2))
		store.Remove(grown.CommitKey(2))
		pass((resurveyIntervals + 1) * testInterval)
		b.wantStrays("<nil>")

		commitRecords(t, store, "late", late, 3)
		pass(surveyInterval)
		b.wantStrays("late-0")
	})
}

func TestOwnCommitsAreNoStrays(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		stale := c.image.Load()
		detached := c.create("detached")
		commitRecords(t, store, "detached", detached, 2)
		c.setLog(detached, metadata.RemoteLog{Generation: 3, Detached: true})
		deleted := bucket.Partition{Topic: c.upload(store, "deleted", 1)}
		commitRecords(t, store, "deleted", deleted, 2)
		c.apply(&metadata.RemoveTopicRecord{TopicID: deleted.Topic})
		b.stale.Store(stale)
		if strays, err := b.survey(t.Context()); err != nil || len(strays) > 0 {
			t.Errorf("survey = %v, %v", strays, err)
		}
	})
}

func TestPreviewComparesEachPartition(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		lost := c.create("lost")
		commitRecords(t, store, "lost", lost, 2)
		c.setLog(lost, metadata.RemoteLog{Generation: 2, Start: 3, End: 10, LostBase: 2, LostEnd: 5})
		p, err := b.Do(t.Context(), bucketclaim.Command{Claim: true})
		if err != nil || fmt.Sprint(p.Lost) != "[lost-0 (offsets 3 to 4)]" || c.owner().Restored {
			t.Fatalf("%+v, %v; the owner is %+v", p, err, c.owner())
		}

		ahead := bucket.Partition{Topic: c.upload(store, "ahead", 1)}
		c.tier("ahead")
		commitRecords(t, store, "ahead", ahead, 2)
		older := c.create("older")
		commitRecords(t, store, "older", older, 2)
		c.setLog(older, metadata.RemoteLog{Generation: 3, Manifest: metadata.ManifestID{Generation: 3}, End: 20})
		// The backup is so recent that the bucket still has its claim.
		p, err = b.Do(t.Context(), bucketclaim.Command{Claim: true, AcceptLoss: true})
		if err != nil || p.State != bucketclaim.Ours || !slices.Equal(p.Ahead, []string{"ahead-0"}) || p.Older != 1 || !c.owner().Restored {
			t.Fatalf("%+v, %v; the owner is %+v", p, err, c.owner())
		}
	})
}
