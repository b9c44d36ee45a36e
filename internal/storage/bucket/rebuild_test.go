package bucket

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// putDense writes a segment with a record at each of its offsets, and a block for each record.
func (l *leader) putDense(e *Edit, base, end ids.Offset, leaderEpoch ids.LeaderEpoch) Segment {
	l.t.Helper()
	built := NewBuilder(base)
	built.BlockBytes = 1
	var data []byte
	for o := base; o < end; o++ {
		b := record.NewBuilder()
		b.BaseOffset = o
		b.LeaderEpoch = leaderEpoch
		batch := b.Append(int64(o), nil, []byte("v")).MustBuild()
		l.must(built.Add(batch))
		data = append(data, batch...)
	}
	s, err := e.PutSegment(l.t.Context(), built, bytes.NewReader(data), nil, 0)
	l.must(err)
	return s
}

// growDense commits a segment of ten records in each of the given leader epochs.
func (l *leader) growDense(epochs ...ids.LeaderEpoch) (added []Segment) {
	l.t.Helper()
	e := l.edit()
	for _, leaderEpoch := range epochs {
		s := l.putDense(e, e.Manifest().End, e.Manifest().End+10, leaderEpoch)
		l.must(e.Append(s, []epoch.Entry{{Epoch: leaderEpoch, Start: s.Base}}, nil))
		added = append(added, s)
	}
	l.commit(e)
	return added
}

func (l *leader) known() Known {
	m := l.manifest
	k := Known{Partition: l.partition, Manifest: m.ID, Start: m.Start, End: m.End, LastEpoch: m.LastEpoch(), Epochs: m.Epochs}
	k.Segments, k.Bytes = m.Size()
	return k
}

// loseManifests removes every manifest, and returns the content of the current one.
func (l *leader) loseManifests() []byte {
	content := l.memory.Content(l.partition.ManifestKey(l.manifest.ID))
	for _, key := range l.keys(l.partition.objectsPrefix() + manifestsDir) {
		l.memory.Remove(key)
	}
	return content
}

// wantRebuilt commits a rebuild, and compares its segments, each as BASE:GENERATION or BASE:lost.
func (l *leader) wantRebuilt(known Known, want string) {
	l.t.Helper()
	e, err := l.bucket.Rebuild(l.t.Context(), known, l.generation+1, 1)
	l.must(err)
	if e.Changed() {
		l.commit(e)
	}
	var got []string
	for _, s := range l.list(l.manifest, 0) {
		if err := l.bucket.Verify(l.t.Context(), l.partition, s); s.Lost && IsLost(err) {
			got = append(got, fmt.Sprintf("%d:lost", s.Base))
		} else {
			l.must(err)
			got = append(got, fmt.Sprintf("%d:%d", s.Base, s.ID.Generation))
		}
	}
	if strings.Join(got, " ") != want || l.manifest.End != known.End || l.manifest.LastEpoch() != known.LastEpoch {
		l.t.Fatalf("the segments are %v up to offset %d, want %s", got, l.manifest.End, want)
	}
}

func TestRebuildTakesNoOrphanOfAnotherHistory(t *testing.T) {
	l := newLeader(t)
	l.growDense(1)
	l.putDense(l.edit(), 10, 20, 1) // by a leader that an unclean election has replaced
	l.putDense(l.edit(), 25, 30, 2) // by a step that has failed
	segments := l.growDense(2, 2)
	l.putDense(l.edit(), 20, 30, 2) // not committed yet
	l.loseManifests()
	key := l.partition.SegmentKey(segments[0])
	content := l.memory.Content(key)
	l.memory.Remove(key)
	l.wantRebuilt(l.known(), "0:1 10:lost 20:2")

	before := len(l.keys(""))
	if result, err := l.sweep(); err != nil || !result.Unlisted || len(l.keys("")) != before {
		t.Fatalf("the sweep gave %+v, %v", result, err)
	}
	generation := l.generation
	if l.wantRebuilt(l.known(), "0:1 10:lost 20:2"); l.generation != generation {
		t.Error("a rebuild that found nothing was committed")
	}
	l.memory.Overwrite(key, content)
	l.wantRebuilt(l.known(), "0:1 10:2 20:2")
}

func TestRebuildWithoutALogUsesTheOlderCommit(t *testing.T) {
	l := newLeader(t)
	l.growDense(1, 2)
	l.growDense(3, 4)
	l.memory.Overwrite(l.partition.ManifestKey(l.manifest.ID), []byte("damaged"))
	known := l.known()
	known.Epochs = nil
	l.wantRebuilt(known, "0:1 10:1 20:lost 30:2")
}

func TestRebuildReplacesALostPage(t *testing.T) {
	l := newLeader(t)
	segments := l.grow(segmentsPerPage + 1)
	l.memory.Remove(l.partition.pageKey(l.manifest.Pages[0].ID))
	var want []string
	for _, s := range segments {
		want = append(want, fmt.Sprintf("%d:1", s.Base))
	}
	l.wantRebuilt(l.known(), strings.Join(want, " "))
}

func TestRebuildDoesNotTakeAnArchivedObjectForLost(t *testing.T) {
	l := newLeader(t)
	l.memory.Archive(l.partition.SegmentKey(l.growDense(1)[0]), true)
	l.loseManifests()
	if _, err := l.bucket.Rebuild(t.Context(), l.known(), 2, 1); !errors.Is(err, objstore.ErrArchived) {
		t.Errorf("the rebuild gave %v", err)
	}
}

func TestRebuildBringsBackNothingThatCompactionHasReplaced(t *testing.T) {
	compacted := func() (*leader, Known, Segment) {
		l := newLeader(t)
		l.growDense(ids.NoLeaderEpoch, ids.NoLeaderEpoch, ids.NoLeaderEpoch)
		e := l.edit()
		first := l.put(e, 0, 10)
		l.must(e.Replace(t.Context(), first, l.put(e, 10, 20)))
		l.commit(e)
		known := l.known()
		known.Compacted = true
		known.Purged = 20
		return l, known, first
	}
	l, known, _ := compacted()
	l.loseManifests()
	l.wantRebuilt(known, "0:2 10:2 20:1")

	l, known, first := compacted()
	manifest := l.loseManifests()
	content := l.memory.Content(l.partition.SegmentKey(first))
	l.memory.Remove(l.partition.SegmentKey(first))
	l.wantRebuilt(known, "0:lost 10:2 20:1")

	l.memory.Overwrite(l.partition.ManifestKey(known.Manifest), manifest)
	known.Manifest = l.manifest.ID
	l.wantRebuilt(known, "0:lost 10:2 20:1")
	l.memory.Overwrite(l.partition.SegmentKey(first), content)
	l.wantRebuilt(known, "0:2 10:2 20:1")
}

func TestDamageThatAReadHasFoundCostsOnlyItsBlock(t *testing.T) {
	l := newLeader(t)
	s := l.growDense(1, 1)[0]
	key := l.partition.SegmentKey(s)
	content := bytes.Clone(l.memory.Content(key))
	content[s.Bytes/2] ^= 1
	l.memory.Overwrite(key, content)
	if err := l.bucket.Verify(t.Context(), l.partition, s); !IsLost(err) || !l.bucket.HasSuspects(l.partition) {
		t.Fatalf("the read gave %v", err)
	}
	result, err := l.sweep()
	if err != nil || len(result.Unreadable) != 1 || result.Unreadable[0].End != 10 {
		t.Fatalf("the sweep gave %+v, %v", result, err)
	}
	e := l.edit()
	salvaged, err := e.Salvage(t.Context(), 0, 10, 1)
	l.must(err)
	l.must(e.Replace(t.Context(), salvaged...))
	l.commit(e)
	for _, s := range salvaged {
		l.must(l.bucket.Verify(t.Context(), l.partition, s))
		if (s.Records == 0) != (s.Base == 5) || s.End != s.Base+1 {
			t.Errorf("salvaged %+v", s)
		}
	}
	if result, err := l.sweep(); err != nil || len(result.Unreadable) > 0 || l.bucket.HasSuspects(l.partition) {
		t.Errorf("the last sweep gave %+v, %v", result, err)
	}
}
