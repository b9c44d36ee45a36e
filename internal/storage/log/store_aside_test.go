package log

import (
	"bytes"
	"errors"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// asideFixture opens stores on one disk, and writes one partition.
type asideFixture struct {
	t    *testing.T
	disk *vfs.Mem
	tp   ids.TopicPartition
	id   ids.TopicID
}

func newAsideFixture(t *testing.T) asideFixture {
	return asideFixture{t: t, disk: vfs.NewMem(), tp: ids.TopicPartition{Topic: "t"}, id: ids.NewUUID()}
}

func (f asideFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f asideFixture) open(dirs ...string) *Store {
	f.t.Helper()
	outdates := func(ledger, other []byte) bool { return bytes.Compare(ledger, other) > 0 }
	s, err := OpenStore(f.t.Context(), StoreConfig{FS: f.disk, Dirs: dirs, NodeID: 1, Outdates: outdates})
	f.must(err)
	f.t.Cleanup(func() { f.must(s.Close()) })
	return s
}

func (f asideFixture) write(s *Store, batches int) *Log {
	f.t.Helper()
	l, err := s.Create(f.tp, f.id, DefaultConfig())
	f.must(err)
	for range batches {
		_, err := l.AppendAsLeader(record.NewBuilder().Append(1, nil, []byte("x")).MustBuild(), 1)
		f.must(err)
	}
	l.SetHighWatermark(l.EndOffset())
	return l
}

// The log start is in a checkpoint under the partition's name, which another log uses meanwhile.
func TestSetAsideLogComesBackAsItWas(t *testing.T) {
	f := newAsideFixture(t)
	s := f.open("/a")
	f.must(f.write(s, 5).AdvanceStart(2))
	f.must(s.SetAside(f.tp, 3, "why"))
	f.write(s, 1)
	f.must(s.Close())

	s = f.open("/a")
	all := s.Aside()
	if len(all) != 1 || all[0].TopicID != f.id || all[0].StartOffset != 2 || all[0].EndOffset != 5 || all[0].Partitions != 3 || all[0].Reason != "why" {
		t.Fatalf("set aside: %+v", all)
	}
	if err := s.RestoreAside(all[0].Name); err == nil {
		t.Fatal("it has replaced the partition's log")
	}
	f.must(s.Delete(f.tp))
	f.must(s.RestoreAside(all[0].Name))
	f.must(s.Close())

	s = f.open("/a")
	if l := s.Log(f.tp); l.StartOffset() != 2 || l.EndOffset() != 5 {
		t.Errorf("the log has %d to %d, want 2 to 5", l.StartOffset(), l.EndOffset())
	}
	if err := s.Discard(all[0].Name); !errors.Is(err, ErrNotAside) {
		t.Errorf("discarding it after it came back: %v", err)
	}
}

func TestCopyInADirectoryThatWasAwayIsSetAside(t *testing.T) {
	f := newAsideFixture(t)
	for i, dir := range []string{"/b", "/a"} {
		s := f.open(dir)
		f.write(s, 1+i)
		f.must(s.WriteLedger(s.Dirs()[0].ID, []byte{byte(1 + i)}))
		f.must(s.Close())
	}
	s := f.open("/a", "/b")
	if l, all := s.Log(f.tp), s.Aside(); l.DataDir() != "/a" || len(all) != 1 || all[0].Dir != "/b" {
		t.Errorf("the log is in %s, and set aside is %+v", l.DataDir(), all)
	}
}
