package log

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// forgetSegmentLists makes /a look as if Apache Kafka had closed it.
func forgetSegmentLists(t *testing.T, mem *vfs.Mem) {
	t.Helper()
	if err := mem.Remove("/a/" + segmentListFile); err != nil {
		t.Fatal(err)
	}
}

// segmented returns an open store with t-0 in at least four segments, synced and checkpointed.
func segmented(t *testing.T) (*vfs.Mem, *Store, segmentList) {
	t.Helper()
	mem := vfs.NewMem()
	s := openedStore(t, crashConfig(mem))
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; len(*l.segments.Load()) < 4; n++ {
		appendValues(t, l, fmt.Sprint(n, strings.Repeat(".", 400)))
	}
	segs := *l.segments.Load()
	closedStore(t, s)
	return mem, openedStore(t, crashConfig(mem)), segs
}

func TestMissingSegmentIsDamage(t *testing.T) {
	tp := partition("t", 0)
	for lost := range 2 {
		for _, restored := range []bool{true, false} {
			mem, s, segs := segmented(t)
			want, path := contentOf(s.Log(tp)), segs[lost].Path(segment.LogSuffix)
			closedStore(t, s)
			if err := mem.Rename(path, "/backup"); err != nil {
				t.Fatal(err)
			}
			for range 2 { // the second start has no list
				s = openedStore(t, crashConfig(mem))
				if err := s.Damaged()[tp]; !errors.Is(err, ErrCorruptBelowRecovery) || !strings.Contains(err.Error(), segment.FileName(segs[lost].Base(), segment.LogSuffix)) {
					t.Fatalf("without segment %d the damage is %v", lost, err)
				}
				closedStore(t, s)
			}
			var err error
			if restored {
				err = mem.Rename("/backup", path)
			} else {
				err = mem.Remove("/a/t-0/" + missingFile)
			}
			if err != nil {
				t.Fatal(err)
			}
			s = openedStore(t, crashConfig(mem))
			if l := s.Log(tp); l == nil || (contentOf(l) == want) != restored {
				t.Fatalf("segment %d restored: %v; damage: %v", lost, restored, s.Damaged())
			}
			closedStore(t, s)
		}
	}
}

func TestGapAfterACrashIsReported(t *testing.T) {
	for lost := range 2 {
		mem, s, segs := segmented(t)
		killed(s)
		if err := mem.Remove(segs[lost].Path(segment.LogSuffix)); err != nil {
			t.Fatal(err)
		}
		s = openedStore(t, crashConfig(mem))
		l := s.Log(partition("t", 0))
		if gap, found := l.UnexplainedGap(); !found || gap != (Gap{From: segs[lost].Base(), To: segs[lost+1].Base()}) {
			t.Errorf("without segment %d: %+v, %v", lost, gap, found)
		}
		compacted := crashLogConfig()
		compacted.CompactPolicy = true
		l.SetConfig(compacted)
		if gap, found := l.UnexplainedGap(); found {
			t.Errorf("a compacted log reports %+v", gap)
		}
		closedStore(t, s)
	}
}

func TestMissingDirectoryIsRemembered(t *testing.T) {
	tp := partition("t", 0)
	mem, s, _ := segmented(t)
	closedStore(t, s)
	if err := mem.RemoveAll("/a/t-0"); err != nil {
		t.Fatal(err)
	}
	for range 2 { // a start that ends before the controller is told
		s = openedStore(t, crashConfig(mem))
		if _, missing := s.Missing()[tp]; !missing {
			t.Fatal("the partition is not missed")
		}
		killed(s)
	}
	s = openedStore(t, crashConfig(mem))
	createdLog(t, s, tp)
	killed(s)
	s = openedStore(t, crashConfig(mem))
	defer closedStore(t, s)
	if missing := s.Missing(); len(missing) > 0 {
		t.Errorf("missed after a new log was made: %v", missing)
	}
}

func TestDeletedDirectoryIsNotMissing(t *testing.T) {
	mem, s, _ := segmented(t)
	if err := s.Delete(partition("t", 0)); err != nil {
		t.Fatal(err)
	}
	killed(s)
	s = openedStore(t, crashConfig(mem))
	defer closedStore(t, s)
	if missing := s.Missing(); len(missing) > 0 {
		t.Errorf("missed: %v", missing)
	}
}
