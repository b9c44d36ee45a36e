package bucket

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/segment"
)

// pinnedDir is a bucket in version 1 of the format. Every later release must read it. The script of
// moldau debug bucket reads it too.
const pinnedDir = "testdata/v1"

var rewrite = flag.Bool("rewrite", false, "write "+pinnedDir+" again; never do that for a released version")

const sampleMs = 1_767_225_600_000 // 2026-01-01

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A sample is a bucket with every kind of object and every field.
type sample struct {
	store    *objstore.Memory
	owner    Owner
	commits  []Commit
	manifest *Manifest // of the first commit
	segments []Segment // of that manifest
}

// sampleBatch returns a batch whose values are "v" and their offsets, a second apart. It is
// transactional if it has a producer.
func sampleBatch(base ids.Offset, count int, producer ids.ProducerID) record.Batch {
	b := record.NewBuilder()
	b.BaseOffset = base
	if producer >= 0 {
		b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = producer, 0, 0, true
	}
	for o := base; o < base+ids.Offset(count); o++ {
		b.Append(sampleMs+1000*int64(o), fmt.Append(nil, "k", o), fmt.Append(nil, "v", o), record.RecordHeader{Key: "h", Value: []byte("1")})
	}
	return b.MustBuild()
}

func sampleMarker(o ids.Offset, producer ids.ProducerID, commit bool) record.Batch {
	batch := record.EndTxnMarker{ProducerID: producer, Commit: commit}.Build(sampleMs + 1000*int64(o))
	batch.SetBaseOffset(o)
	return batch
}

// sampleBatches returns the batches of three segments. Producer 7 aborts a transaction that spans the
// first two, and then commits one. Compaction has emptied offset 10 and removed 11.
func sampleBatches() [][]record.Batch {
	return [][]record.Batch{
		{sampleBatch(0, 3, -1), sampleBatch(3, 1, 7), sampleBatch(4, 1, 8)},
		{sampleBatch(5, 1, 7), sampleMarker(6, 7, false), sampleBatch(7, 1, 7), sampleMarker(8, 7, true), sampleMarker(9, 8, true)},
		{sampleBatch(10, 1, -1).Emptied(), sampleBatch(12, 2, -1)},
	}
}

func (s *sample) addSegment(p Partition, base ids.Offset, batches []record.Batch) Segment {
	builder := NewBuilder(base)
	builder.BlockBytes = 250
	var data []byte
	for _, batch := range batches {
		batch.SetLeaderEpoch(ids.LeaderEpoch(base / 10))
		must(0, builder.Add(batch))
		data = append(data, batch...)
	}
	aborted := []segment.AbortedTxn{{ProducerID: 7, FirstOffset: 3, LastOffset: 6}}
	o := must(builder.finish(p, ObjectID{Generation: 2, Nonce: 0xa0 + uint64(base)}, bytes.NewReader(data), aborted))
	o.segment.UploadedMs = sampleMs + 60_000
	s.store.Overwrite(p.SegmentKey(o.segment), must(io.ReadAll(o.content)))
	return o.segment
}

func newSample() *sample {
	s := &sample{store: objstore.NewMemory(), owner: Owner{Epoch: 4, ID: ids.UUID{9}, ClusterID: "sample", WrittenMs: sampleMs}}
	p := Partition{Topic: ids.UUID{0x10}}
	end := ids.Offset(0)
	for _, batches := range sampleBatches() {
		s.segments = append(s.segments, s.addSegment(p, end, batches))
		end = s.segments[len(s.segments)-1].End
	}
	page := pageContent{Partition: p, ID: ObjectID{Generation: 2, Nonce: 0xb0}, Segments: s.segments[:2]}
	s.manifest = &Manifest{
		Partition:  p,
		ID:         ObjectID{Generation: 3, Nonce: 0xc0},
		Start:      1,
		End:        end,
		Compaction: Compaction{Cleaned: 12, Purged: 6, PurgeDueMs: sampleMs + 86_400_000},
		Pages:      []Page{summarize(page.ID, page.Segments)},
		Segments:   s.segments[2:],
		Epochs:     []epoch.Entry{{Epoch: 0, Start: 1}, {Epoch: 1, Start: 10}},
		Producers:  []byte("opaque"),
	}
	s.commits = []Commit{
		{Partition: p, Topic: "orders", Generation: 3, Manifest: s.manifest.ID, Owner: 4, Start: 2, Backfill: 5, Compacted: true},
		{Partition: Partition{Topic: p.Topic, Number: 1}, Topic: "orders", Generation: 1, Owner: 4, Backfill: 8},
		{Partition: Partition{Topic: ids.UUID{0x20}}, Topic: "events", Generation: 7, Owner: 3, Start: 40, Detached: true},
		{Partition: Partition{Topic: ids.UUID{0x30}}, Topic: "events", Generation: 1, Owner: 4},
	}
	s.store.Overwrite(p.pageKey(page.ID), encodeDocument(kindPage, &page))
	s.store.Overwrite(p.ManifestKey(s.manifest.ID), encodeDocument(kindManifest, s.manifest))
	s.store.Overwrite(OwnerKey(s.owner.Epoch), encodeDocument(kindOwner, &s.owner))
	for _, c := range s.commits {
		s.store.Overwrite(c.Partition.CommitKey(c.Generation), encodeDocument(kindCommit, &c))
	}
	return s
}

func TestWrittenFormatIsPinned(t *testing.T) {
	s := newSample()
	for _, o := range s.store.Objects("") {
		name, content := filepath.Join(pinnedDir, o.Key), s.store.Content(o.Key)
		if *rewrite {
			must(0, errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, content, 0o666)))
		}
		if pinned, err := os.ReadFile(name); !bytes.Equal(content, pinned) {
			t.Errorf("%s has changed (%v):\n got %q\nwant %q", o.Key, err, content, pinned)
		}
	}
}

func TestPinnedBucketIsRead(t *testing.T) {
	ctx, want, b := t.Context(), newSample(), New(objstore.NewDirectory(pinnedDir), 0)
	if owner := must(b.Owner(ctx, must(b.OwnerEpochs(ctx))[0])); owner != want.owner {
		t.Errorf("got %+v", owner)
	}
	var commits []Commit
	for _, p := range must(b.Partitions(ctx)) {
		commits = append(commits, must(b.LatestCommit(ctx, p)))
	}
	if !slices.Equal(commits, want.commits) {
		t.Fatalf("got %+v", commits)
	}
	m := must(b.Manifest(ctx, commits[0].Partition, commits[0].Manifest))
	segments := segmentsOf(t, b, m)
	if !reflect.DeepEqual(m, want.manifest) || !slices.Equal(segments, want.segments) {
		t.Fatalf("got %+v with %+v", m, segments)
	}
	for i, s := range segments {
		must(0, b.Verify(ctx, m.Partition, s))
		// A segment lists an abort whose marker is in the next one: redpanda-data/redpanda#7819.
		if aborted := must(b.Index(ctx, m.Partition, s)).AbortedIn(s.Base, s.End); (len(aborted) == 1) != (i < 2) {
			t.Errorf("segment %d has the aborted transactions %v", i, aborted)
		}
	}
}

func segmentsOf(t *testing.T, b *Bucket, m *Manifest) (all []Segment) {
	t.Helper()
	for s, err := range b.Segments(t.Context(), m, 0) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	return all
}

// read decodes all that the sample's first commit leads to, and fails if that differs from the sample.
func (s *sample) read(t *testing.T) error {
	ctx, b := t.Context(), New(s.store, 0)
	owner, ownerErr := b.Owner(ctx, s.owner.Epoch)
	commit, err := b.LatestCommit(ctx, s.manifest.Partition)
	if err = errors.Join(ownerErr, err); err != nil {
		return err
	}
	m, err := b.Manifest(ctx, commit.Partition, commit.Manifest)
	if err != nil {
		return err
	}
	var segments []Segment
	for segment, err := range b.Segments(ctx, m, 0) {
		if err == nil {
			err = b.Verify(ctx, m.Partition, segment)
		}
		if err != nil {
			return err
		}
		segments = append(segments, segment)
	}
	if owner != s.owner || commit != s.commits[0] || !reflect.DeepEqual(m, s.manifest) || !slices.Equal(segments, s.segments) {
		t.Fatalf("got %+v, %+v and %+v", owner, commit, m)
	}
	return nil
}

func TestDamageIsNoticed(t *testing.T) {
	s := newSample()
	p := s.manifest.Partition
	for _, o := range slices.Concat(s.store.Objects(ownersDir), s.store.Objects(p.CommitsPrefix()), s.store.Objects(p.objectsPrefix())) {
		intact := s.store.Content(o.Key)
		for i := range intact {
			flipped := bytes.Clone(intact)
			flipped[i] ^= 1 << (i % 5) // bit 5 only changes the case of a name, which JSON ignores
			for _, content := range [][]byte{flipped, intact[:i]} {
				s.store.Overwrite(o.Key, content)
				if err := s.read(t); !IsLost(err) && !errors.Is(err, ErrNewerFormat) {
					t.Fatalf("%s, damaged at byte %d: got %v", o.Key, i, err)
				}
			}
		}
		s.store.Overwrite(o.Key, intact)
	}
	must(0, s.read(t))
}

func TestLaterReleases(t *testing.T) {
	s := newSample()
	key := s.manifest.Partition.ManifestKey(s.manifest.ID)
	extended := struct {
		*Manifest
		Added int
	}{Manifest: s.manifest}
	s.store.Overwrite(key, encodeDocument(kindManifest, extended))
	if err := s.read(t); err != nil {
		t.Errorf("with an unknown field: %v", err)
	}
	s.store.Overwrite(key, bytes.Replace(s.store.Content(key), []byte(`"version":1`), []byte(`"version":2`), 1))
	if err := s.read(t); !errors.Is(err, ErrNewerFormat) || IsLost(err) {
		t.Errorf("with another version: %v", err)
	}
}
