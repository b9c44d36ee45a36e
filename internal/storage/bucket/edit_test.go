package bucket

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// TestEditsFollowAList applies random edits to a log of several pages and to a slice. Some edits are
// abandoned, as after a crash, and leave their objects to a sweep.
func TestEditsFollowAList(t *testing.T) {
	seeds := 10
	if testing.Short() {
		seeds = 2
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &editModel{leader: newLeader(t), random: rand.New(rand.NewPCG(seed, 0))}
			m.want = m.grow(3*segmentsPerPage - 2)
			for range 20 {
				m.runEdit()
			}
		})
	}
}

type editModel struct {
	*leader
	random  *rand.Rand
	want    []Segment
	orphans bool // an abandoned edit has left objects
}

func (m *editModel) runEdit() {
	before := m.manifest
	committed := slices.Clone(m.want)
	e := m.edit()
	for range 1 + m.random.IntN(3) {
		m.change(e)
		m.compare(e.Manifest(), m.want)
	}
	if m.random.IntN(5) == 0 {
		_, err := e.Write(m.t.Context())
		m.must(err)
		m.compare(before, committed)
		m.want = committed
		m.orphans = true
		return
	}
	m.commit(e)
	m.compare(before, committed) // readers still hold it
	m.must(m.bucket.Delete(m.t.Context(), e.Garbage().Keys))
	m.forget()
	if m.orphans {
		result, err := m.sweep()
		if err != nil || !reflect.DeepEqual(result, SweepResult{Deleted: result.Deleted}) {
			m.t.Fatalf("the sweep gave %+v, %v", result, err)
		}
		m.orphans = false
	}
	stored, err := m.bucket.Manifest(m.t.Context(), m.partition, m.manifest.ID)
	m.must(err)
	m.compare(stored, m.want)
	m.expectOnlyReachable()
}

// position returns the index of a segment, often one next to the end of a page.
func (m *editModel) position(manifest *Manifest) int {
	if len(manifest.Pages) == 0 || m.random.IntN(3) == 0 {
		return m.random.IntN(len(m.want))
	}
	boundary := firstSegmentAbove(m.want, manifest.Pages[m.random.IntN(len(manifest.Pages))].End)
	return max(0, min(len(m.want)-1, boundary+m.random.IntN(4)-2))
}

func (m *editModel) change(e *Edit) {
	switch n := m.random.IntN(10); {
	case n < 3 || len(m.want) == 0:
		m.want = append(m.want, m.appendSegments(e, []int{1, 2, 200, segmentsPerPage}[m.random.IntN(4)])...)
	case n < 4:
		s := m.want[min(m.position(e.Manifest()), m.position(e.Manifest()))]
		start := []ids.Offset{s.Base, s.End - 1, s.End}[m.random.IntN(3)]
		m.must(e.TrimBelow(m.t.Context(), start))
		m.want = m.want[firstSegmentAbove(m.want, start):]
	default:
		first := m.position(e.Manifest())
		after := min(len(m.want), first+[]int{1, 1, 2, 3, 3, segmentsPerPage + 2}[m.random.IntN(6)])
		from, to := m.want[first].Base, m.want[after-1].End
		var with []Segment
		if to-1 > max(from, e.Manifest().Start) && m.random.IntN(2) == 0 {
			with = append(with, m.put(e, from, to-1))
			from = to - 1
		}
		with = append(with, m.put(e, from, to))
		m.must(e.Replace(m.t.Context(), with...))
		m.want = slices.Replace(m.want, first, after, with...)
	}
}

func (m *editModel) compare(manifest *Manifest, want []Segment) {
	m.t.Helper()
	if got := m.list(manifest, 0); !slices.Equal(got, want) {
		m.t.Fatalf("the manifest's %d segments are not the expected %d", len(got), len(want))
	}
	var wantBytes int64
	var wantSince []Segment
	from := ids.Offset(m.random.Int64N(int64(manifest.End) + 1))
	since := m.random.Int64N(int64(manifest.End) + 1)
	for _, s := range want {
		wantBytes += s.Bytes
		if s.End > from && s.MaxTimestamp >= since {
			wantSince = append(wantSince, s)
		}
	}
	if segments, bytes := manifest.Size(); segments != int64(len(want)) || bytes != wantBytes {
		m.t.Fatalf("the size is %d segments and %d bytes, want %d and %d", segments, bytes, len(want), wantBytes)
	}
	var got []Segment
	for s, err := range m.bucket.SegmentsSince(m.t.Context(), manifest, from, since) {
		m.must(err)
		got = append(got, s)
	}
	if !slices.Equal(got, wantSince) {
		m.t.Fatalf("from offset %d and time %d there are %d segments, want %d", from, since, len(got), len(wantSince))
	}
}

// The segments of two leaders overlapped, and expiry stopped for good: apache/kafka#15817, #14004.
func TestSegmentsOfTwoLeadersNeverOverlap(t *testing.T) {
	l := newLeader(t)
	l.grow(1)
	deposed := l.edit()
	late := l.put(deposed, 10, 25)
	l.must(deposed.Append(late, nil, nil))
	l.grow(1) // the new leader commits offsets 10 to 19 in the same generation
	_, err := deposed.Write(t.Context())
	l.must(err)

	e := l.edit()
	for _, s := range []Segment{late, l.put(e, 21, 30)} {
		if e.Append(s, nil, nil) == nil {
			t.Errorf("offsets %d to %d were appended at 20", s.Base, s.End-1)
		}
	}
	for _, bounds := range [][2]ids.Offset{{10, 25}, {5, 20}, {0, 15}, {20, 30}} {
		if l.edit().Replace(t.Context(), l.put(e, bounds[0], bounds[1])) == nil {
			t.Errorf("offsets %v replaced a part of a segment", bounds)
		}
	}
	if l.edit().Replace(t.Context(), l.put(e, 0, 12), l.put(e, 10, 20)) == nil {
		t.Error("a replacement may overlap itself")
	}
	e = l.edit()
	l.must(e.TrimBelow(t.Context(), 20))
	l.commit(e)
	_, err = l.sweep()
	l.must(err)
	if keys := l.keys(l.partition.objectsPrefix()); len(keys) != 1 {
		t.Errorf("after everything has expired, the bucket has %v", keys)
	}
}

func TestReplaceKeepsASegmentThatItIsGivenAgain(t *testing.T) {
	l := newLeader(t)
	kept := l.grow(2)[0]
	e := l.edit()
	l.must(e.Replace(t.Context(), kept, l.put(e, 10, 20)))
	l.commit(e)
	l.must(l.bucket.Delete(t.Context(), e.Garbage().Keys))
	l.expectOnlyReachable()
}

func TestEditsOfOneManifestAreIndependent(t *testing.T) {
	l := newLeader(t)
	l.grow(5)
	l.manifest.Segments = slices.Grow(l.manifest.Segments, 1)
	first, second := l.edit(), l.edit()
	want := l.appendSegments(first, 1)
	l.appendSegments(second, 1)
	if got := l.list(first.Manifest(), 50); !slices.Equal(got, want) {
		t.Fatalf("the first edit has %v, want %v", got, want)
	}
}

func TestTrimFollowsEpochsAndProducers(t *testing.T) {
	l := newLeader(t)
	e := l.edit()
	l.must(e.Append(l.put(e, 0, 10), []epoch.Entry{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 4}}, []byte("old")))
	l.must(e.Append(l.put(e, 10, 20), []epoch.Entry{{Epoch: 2, Start: 10}, {Epoch: 5, Start: 15}}, []byte("new")))
	l.commit(e)
	for _, c := range []struct {
		start, end ids.Offset
		epochs     []epoch.Entry
		producers  string
	}{
		{start: 12, end: 20, epochs: []epoch.Entry{{Epoch: 2, Start: 12}, {Epoch: 5, Start: 15}}, producers: "new"},
		{start: 15, end: 20, epochs: []epoch.Entry{{Epoch: 5, Start: 15}}, producers: "new"},
		{start: 20, end: 20, producers: "new"},
		{start: 21, end: 21},
		{start: 0, end: 20, epochs: []epoch.Entry{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 4}, {Epoch: 5, Start: 15}}, producers: "new"},
	} {
		e := l.edit()
		l.must(e.TrimBelow(t.Context(), c.start))
		m, err := e.Write(t.Context())
		l.must(err)
		if m.Start != c.start || m.End != c.end || !slices.Equal(m.Epochs, c.epochs) || string(m.Producers) != c.producers || e.Changed() != (c.start > 0) {
			t.Errorf("a trim to %d gives %+v", c.start, m)
		}
	}
}

func TestCutAboveInsideAPage(t *testing.T) {
	l := newLeader(t)
	segments := l.grow(2*segmentsPerPage + 1)
	e := l.edit()
	e.Manifest().Compaction = Compaction{Cleaned: l.manifest.End, Purged: l.manifest.End}
	l.must(e.CutAbove(t.Context(), 35))
	l.commit(e)
	l.must(l.bucket.Delete(t.Context(), e.Garbage().Keys))
	l.expectOnlyReachable()
	if m := l.manifest; !slices.Equal(l.list(m, 0), segments[:3]) || m.Compaction != (Compaction{Cleaned: 30, Purged: 30}) {
		t.Fatalf("the manifest is %+v", m)
	}
}

func TestTrimDropsALostPage(t *testing.T) {
	l := newLeader(t)
	l.grow(2*segmentsPerPage + 1)
	lost := l.manifest.Pages[0]
	l.memory.Remove(l.partition.pageKey(lost.ID))
	l.forget()
	e := l.edit()
	l.must(e.TrimBelow(t.Context(), lost.End))
	if !e.Garbage().Incomplete {
		t.Error("the garbage is said to be complete")
	}
	l.commit(e)
	_, err := l.sweep()
	l.must(err)
	l.expectOnlyReachable()
}

func TestTrimWritesNoPageThatKeepsItsSegments(t *testing.T) {
	l := newLeader(t)
	l.grow(2 * segmentsPerPage)
	for _, start := range []ids.Offset{5, l.manifest.Pages[0].End} {
		e := l.edit()
		l.must(e.TrimBelow(t.Context(), start))
		if !e.Changed() || len(e.Written()) > 0 {
			t.Errorf("a trim to %d: changed is %t, and it wrote %v", start, e.Changed(), e.Written())
		}
	}
}

func TestWrittenIncludesFailedWrites(t *testing.T) {
	l := newLeader(t)
	e := l.edit()
	l.appendSegments(e, segmentsPerPage)
	l.faulty.SetHook(func(objstore.Op, string) objstore.Fault {
		return objstore.Fault{Err: objstore.ErrInjected, Applied: true}
	})
	if _, err := e.Write(t.Context()); !errors.Is(err, objstore.ErrInjected) {
		t.Fatalf("got %v", err)
	}
	if written := slices.Sorted(slices.Values(e.Written())); !slices.Equal(written, l.keys("")) {
		t.Fatalf("the edit knows of %d objects, and wrote %d", len(written), len(l.keys("")))
	}
}

// TestLongLog checks that the cost of an operation does not grow with the log. Only the lists are
// written, not the segments.
func TestLongLog(t *testing.T) {
	pages := 2000 // more than a million segments
	if testing.Short() {
		pages = 40
	}
	l := newLeader(t)
	e := l.edit()
	s := l.put(e, 0, 1)
	for i := range ids.Offset(pages * segmentsPerPage) {
		s.Base, s.End, s.MaxTimestamp = i, i+1, int64(i)
		l.must(e.Append(s, nil, nil))
	}
	l.commit(e)
	end := l.manifest.End
	if size := len(l.memory.Content(l.partition.ManifestKey(l.manifest.ID))); size > 150*pages {
		t.Errorf("the manifest has %d bytes for %d pages", size, pages)
	}
	expectRequests := func(name string, want int, run func(e *Edit)) {
		l.forget()
		before := l.faulty.Count()
		run(l.edit())
		if got := l.faulty.Count() - before; got != want {
			t.Errorf("%s took %d requests, want %d", name, got, want)
		}
	}
	expectRequests("finding an offset", 1, func(*Edit) { l.list(l.manifest, end-3) })
	expectRequests("finding a time", 1, func(*Edit) {
		for s, err := range l.bucket.SegmentsSince(t.Context(), l.manifest, 0, int64(end/2)) {
			if err != nil || s.Base != end/2 {
				t.Errorf("found %+v, %v", s, err)
			}
			break
		}
	})
	expectRequests("an upload", 3, func(*Edit) { l.grow(1) })
	expectRequests("a replacement across pages", 4, func(e *Edit) {
		l.must(e.Replace(t.Context(), l.put(e, segmentsPerPage-1, 2*segmentsPerPage)))
	})
	expectRequests("a trim of everything", garbageKeysMax/segmentsPerPage+1, func(e *Edit) {
		l.must(e.TrimBelow(t.Context(), end))
		if g := e.Garbage(); len(g.Keys) != garbageKeysMax || !g.Incomplete {
			t.Errorf("the garbage has %d keys, and Incomplete is %t", len(g.Keys), g.Incomplete)
		}
	})
	result, err := l.sweep()
	if err != nil || len(result.Unreadable) == 0 || l.bucket.cache.bytes > l.bucket.cache.bytesMax {
		t.Errorf("the sweep gave %+v, %v, and left %d bytes in the cache", result, err, l.bucket.cache.bytes)
	}
}

func TestCachedViewMakesNoRequest(t *testing.T) {
	l := newLeader(t)
	l.grow(segmentsPerPage)
	l.forget()
	for _, want := range []error{ErrNotCached, nil} {
		before := l.faulty.Count()
		var got error
		for _, err := range l.bucket.Cached().Segments(t.Context(), l.manifest, 0) {
			got = err
		}
		if !errors.Is(got, want) || l.faulty.Count() != before {
			t.Fatalf("got %v after %d requests, want %v", got, l.faulty.Count()-before, want)
		}
		l.list(l.manifest, 0)
	}
}
