package bucket

import (
	"bytes"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// leader writes one partition's remote log, and stands in for the controller.
type leader struct {
	t          *testing.T
	partition  Partition
	memory     *objstore.Memory
	faulty     *objstore.Faulty
	bucket     *Bucket
	manifest   *Manifest
	generation int64
}

func newLeader(t *testing.T) *leader {
	l := &leader{t: t, partition: Partition{Topic: ids.TopicID{7}, Number: 1}, memory: objstore.NewMemory()}
	l.faulty = objstore.NewFaulty(l.memory)
	l.manifest = EmptyManifest(l.partition, 0)
	l.forget()
	return l
}

// forget empties the cache.
func (l *leader) forget() { l.bucket = New(l.faulty, 4<<20) }

func (l *leader) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *leader) edit() *Edit { return l.bucket.Edit(l.manifest, l.generation+1) }

// batchOfRange returns a batch with records at the first and the last of the offsets [base, end).
func batchOfRange(base, end ids.Offset, timestamp int64) record.Batch {
	b := record.NewBuilder()
	b.BaseOffset = base
	b.Append(timestamp, nil, []byte("first"))
	if end > base+1 {
		b.AppendAt(int32(end-base-1), timestamp, nil, []byte("last"))
	}
	return b.MustBuild()
}

// put writes a segment of one batch, whose timestamp is its base offset.
func (l *leader) put(e *Edit, base, end ids.Offset) Segment {
	l.t.Helper()
	batch := batchOfRange(base, end, int64(base))
	built := NewBuilder(base)
	l.must(built.Add(batch))
	s, err := e.PutSegment(l.t.Context(), built, bytes.NewReader(batch), nil, 0)
	l.must(err)
	return s
}

// appendSegments appends n segments of ten offsets each.
func (l *leader) appendSegments(e *Edit, n int) (added []Segment) {
	l.t.Helper()
	for range n {
		s := l.put(e, e.Manifest().End, e.Manifest().End+10)
		l.must(e.Append(s, nil, nil))
		added = append(added, s)
	}
	return added
}

// grow commits n more segments, and deletes no garbage.
func (l *leader) grow(n int) []Segment {
	l.t.Helper()
	e := l.edit()
	added := l.appendSegments(e, n)
	l.commit(e)
	return added
}

// accept does the controller's part of a commit.
func (l *leader) accept(e *Edit) {
	l.t.Helper()
	m, err := e.Write(l.t.Context())
	l.must(err)
	l.manifest = m
	l.generation++
}

func (l *leader) putCommit() {
	l.t.Helper()
	l.must(l.bucket.PutCommit(l.t.Context(), Commit{Partition: l.partition, Generation: l.generation, Manifest: l.manifest.ID}))
}

func (l *leader) commit(e *Edit) {
	l.t.Helper()
	l.accept(e)
	l.putCommit()
}

func (l *leader) sweep() (SweepResult, error) {
	return l.bucket.Sweep(l.t.Context(), l.manifest, l.generation, func(string) bool { return false })
}

func (l *leader) list(m *Manifest, from ids.Offset) (all []Segment) {
	l.t.Helper()
	for s, err := range l.bucket.Segments(l.t.Context(), m, from) {
		l.must(err)
		all = append(all, s)
	}
	return all
}

func (l *leader) keys(prefix string) (keys []string) {
	for _, o := range l.memory.Objects(prefix) {
		keys = append(keys, o.Key)
	}
	return keys
}

// expectOnlyReachable checks that the partition has the objects that its manifest reaches, and no others.
func (l *leader) expectOnlyReachable() {
	l.t.Helper()
	want := []string{l.partition.ManifestKey(l.manifest.ID)}
	for _, page := range l.manifest.Pages {
		want = append(want, l.partition.pageKey(page.ID))
	}
	for _, s := range l.list(l.manifest, 0) {
		want = append(want, l.partition.SegmentKey(s))
	}
	slices.Sort(want)
	if got := l.keys(l.partition.objectsPrefix()); !slices.Equal(got, want) {
		l.t.Fatalf("the bucket's %d objects are not the %d that the manifest reaches", len(got), len(want))
	}
}
