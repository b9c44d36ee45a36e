package bucket

import (
	"context"
	"errors"
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/storage/objstore"
)

func TestSweepDeletesOnlyItsOwnGarbage(t *testing.T) {
	l := newLeader(t)
	orphan := l.partition.SegmentKey(l.put(l.edit(), 0, 10))
	spared := l.partition.SegmentKey(l.put(l.edit(), 0, 10))
	l.grow(2)
	l.put(l.edit(), 20, 30)
	neighbor := Partition{Topic: l.partition.Topic, Number: 10}
	for _, key := range []string{
		orphan + ".bak",
		l.partition.objectsPrefix() + "notes.txt",
		l.partition.objectsPrefix() + "points/1-0000000000000001.manifest",
		l.partition.CommitsPrefix() + "0.json",
		neighbor.ManifestKey(newObjectID(1)),
	} {
		l.memory.Overwrite(key, []byte("x"))
	}
	want := slices.DeleteFunc(l.keys(""), func(key string) bool { return key == orphan })
	result, err := l.bucket.Sweep(t.Context(), l.manifest, l.generation, func(key string) bool { return key == spared })
	if err != nil || !reflect.DeepEqual(result, SweepResult{Deleted: 1, Uncommitted: true}) || !slices.Equal(l.keys(""), want) {
		t.Fatalf("the sweep gave %+v, %v, and left\n%v, want\n%v", result, err, l.keys(""), want)
	}
}

func TestSweepWithAStaleManifestDeletesNothing(t *testing.T) {
	l := newLeader(t)
	l.grow(1)
	stale := l.manifest
	l.grow(1)
	before := l.keys("")
	spare := func(string) bool { return false }
	if _, err := l.bucket.Sweep(t.Context(), stale, 1, spare); err != nil {
		t.Errorf("the sweep of a deposed leader gives %v", err)
	}
	if _, err := l.bucket.Sweep(t.Context(), stale, 2, spare); !errors.Is(err, ErrOtherCommit) {
		t.Errorf("a sweep with the manifest of another generation gives %v", err)
	}
	if got := l.keys(""); !slices.Equal(got, before) {
		t.Errorf("of\n%v only these are left:\n%v", before, got)
	}
}

func TestSweepReportsUnreadableSegments(t *testing.T) {
	for want, damage := range map[error]func(m *objstore.Memory, key string){
		fs.ErrNotExist:       (*objstore.Memory).Remove,
		objstore.ErrArchived: func(m *objstore.Memory, key string) { m.Archive(key, true) },
		objstore.ErrSize:     func(m *objstore.Memory, key string) { m.Overwrite(key, []byte("x")) },
	} {
		l := newLeader(t)
		segments := l.grow(4)
		damage(l.memory, l.partition.SegmentKey(segments[1]))
		damage(l.memory, l.partition.SegmentKey(segments[3]))
		damage(l.memory, l.partition.CommitKey(1)) // a lifecycle rule spares nothing
		result, err := l.sweep()
		if u := result.Unreadable; err != nil || result.Deleted != 0 || len(u) != 2 || u[0].Base != 10 || u[0].End != 20 || u[1].Base != 30 || !errors.Is(u[0].Cause, want) {
			t.Errorf("%v: the sweep gave %+v, %v", want, result, err)
		}
	}
}

func TestSweepKeepsTheSegmentsOfALostPage(t *testing.T) {
	l := newLeader(t)
	l.grow(2*segmentsPerPage + 1)
	l.memory.Remove(l.partition.pageKey(l.manifest.Pages[1].ID))
	before := l.keys("")
	if result, err := l.sweep(); err != nil || !IsLost(result.ListLost) {
		t.Errorf("with the page in the cache, the sweep gave %+v, %v", result, err)
	}
	l.forget()
	if _, err := l.sweep(); !IsLost(err) {
		t.Errorf("without it, the sweep gave %v", err)
	}
	if !slices.Equal(l.keys(""), before) {
		t.Error("objects were deleted")
	}
}

func TestFailedSweepReportsNoLoss(t *testing.T) {
	for _, failing := range []objstore.Op{objstore.OpGet, objstore.OpList, objstore.OpDelete} {
		for _, folder := range []string{commitsDir, topicsDir} {
			l := newLeader(t)
			l.grow(1)
			for range deleteKeysMax {
				l.memory.Overwrite(l.partition.ManifestKey(newObjectID(1)), nil)
			}
			l.grow(segmentsPerPage)
			l.forget()
			l.faulty.SetHook(func(op objstore.Op, key string) objstore.Fault {
				if op == failing && strings.HasPrefix(key, folder) {
					return objstore.Fault{Err: objstore.ErrInjected}
				}
				return objstore.Fault{}
			})
			result, err := l.sweep()
			if !errors.Is(err, objstore.ErrInjected) || result.ListLost != nil || len(result.Unreadable) != 0 {
				t.Errorf("%s of %s: the sweep gave %+v, %v", failing, folder, result, err)
			}
			l.faulty.SetHook(nil)
			_, err = l.sweep()
			l.must(err)
			l.expectOnlyReachable()
		}
	}
}

// reversedSegments lists segments in descending order.
type reversedSegments struct{ *objstore.Memory }

func (r reversedSegments) List(_ context.Context, prefix string, each func(objstore.Object) bool) error {
	objects := r.Objects(prefix)
	if first := slices.IndexFunc(objects, func(o objstore.Object) bool { return strings.Contains(o.Key, segmentsDir) }); first >= 0 {
		slices.Reverse(objects[first:])
	}
	for _, o := range objects {
		if !each(o) {
			break
		}
	}
	return nil
}

func TestSweepRejectsAnUnorderedListing(t *testing.T) {
	l := newLeader(t)
	l.grow(3)
	l.bucket = New(reversedSegments{l.memory}, 1<<20)
	if result, err := l.sweep(); err == nil || IsLost(err) || !reflect.DeepEqual(result, SweepResult{}) {
		t.Errorf("the sweep gave %+v, %v", result, err)
	}
	l.expectOnlyReachable()
}
