package log

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// without opens the store while some files cannot be used.
func without(t *testing.T, disk *vfs.Mem, path string) *Store {
	t.Helper()
	fault := vfs.NewFault(disk)
	fault.Inject(vfs.Rule{Path: path, Err: syscall.EIO})
	return openedStore(t, crashConfig(fault))
}

// TestMovedToADiskThatGoes: the former log is neither written to nor replaced while the disk of the new one is away, whatever a power cut has left of a log that
// nobody had synced. All is there when that is back.
func TestMovedToADiskThatGoes(t *testing.T) {
	for _, empty := range []bool{false, true} {
		mem := vfs.NewMem()
		s, tp := openedStore(t, crashConfig(mem)), partition("t", 0)
		l := createdLog(t, s, tp)
		if !empty {
			appendValues(t, l, "one")
		}
		m := begunMove(t, s, tp, "/b")
		if _, err := m.Copy(); err != nil {
			t.Fatal(err)
		}
		l, err := m.Switch()
		if err != nil {
			t.Fatal(err)
		}
		appendValues(t, l, "two")
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		cut, b := mem.CrashClone(vfs.NoUnsynced, 0), s.Directory(l)
		s.dirs[1].fail(errors.New("burnt"))
		if err := m.Finish(); err != nil {
			t.Fatal(err)
		}
		closedStore(t, s)
		for _, disk := range []*vfs.Mem{mem, cut} {
			for _, path := range []string{"/b/*", "/b/" + recoveryPointCheckpoint, "/b/*"} { // the second is read after the names
				s = without(t, disk, path)
				if to, away := s.MovedTo(tp, l.TopicID()); !away || to != b {
					t.Errorf("it has moved to %v, %v; want %v", to, away, b)
				}
				if l, err := s.Create(tp, l.TopicID(), DefaultConfig()); !errors.Is(err, kerr.KafkaStorageError) {
					t.Errorf("a log is made in %s, up to %d: %v", l.DataDir(), l.EndOffset(), err)
				}
				closedStore(t, s)
			}
			s = openedStore(t, crashConfig(disk))
			if got := strings.Join(valuesOf(t, s.Log(tp)), " "); got != map[bool]string{false: "one two", true: "two"}[empty] {
				t.Errorf("with the disk back there is %q", got)
			}
			closedStore(t, s)
		}
	}
}

// TestDeletedAfterAMoveToADiskThatGoes: a topic of the same name has a log of its own, which stays when the disk is back.
func TestDeletedAfterAMoveToADiskThatGoes(t *testing.T) {
	mem := vfs.NewMem()
	s, tp := openedStore(t, crashConfig(mem)), partition("t", 0)
	appendValues(t, createdLog(t, s, tp), "old")
	m := begunMove(t, s, tp, "/b")
	if _, err := m.Switch(); err != nil {
		t.Fatal(err)
	}
	s.dirs[1].fail(errors.New("burnt"))
	if err := errors.Join(m.Finish(), s.Delete(tp)); err != nil {
		t.Fatal(err)
	}
	l, err := s.Create(tp, testTopicID("anew"), DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "new")
	closedStore(t, s)
	s = openedStore(t, crashConfig(mem))
	if l, err = s.Create(tp, testTopicID("anew"), DefaultConfig()); err != nil {
		t.Fatal(err)
	}
	wantValues(t, l, "new")
	closedStore(t, s)
}

// TestDamageInAFormerLog that is to be removed costs no other log.
func TestDamageInAFormerLog(t *testing.T) {
	for n, name := range []string{moveTargetFile, partitionMetadataFile, moveTargetFile, partitionMetadataFile} {
		mem := vfs.NewMem()
		s, tp := openedStore(t, crashConfig(mem)), partition("t", 0)
		appendValues(t, createdLog(t, s, tp), "gone")
		movedTo(t, s, tp, "/b")
		other := createdLog(t, s, partition("other", 0)) // in /a, which is the emptier one
		appendValues(t, other, "here")
		path, fault := filepath.Join(whereIs(t, s, tp)[0], name), vfs.NewFault(mem)
		if unreadable := n >= 2; unreadable {
			fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: path, Err: syscall.EIO})
		} else {
			writeTestFile(t, mem, path, "rot")
		}
		closedStore(t, s)
		fault.Inject(vfs.Rule{Path: "/b/*", Err: syscall.EIO})
		s = openedStore(t, crashConfig(fault))
		wantValues(t, s.Log(other.TopicPartition()), "here")
		closedStore(t, s)
	}
}

// TestStopDuringAMove: a log whose copy is not complete has not left, whatever becomes of the directory that it was to go to.
func TestStopDuringAMove(t *testing.T) {
	mem := vfs.NewMem()
	s, tp := openedStore(t, crashConfig(mem)), partition("t", 0)
	appendValues(t, createdLog(t, s, tp), "one")
	m := begunMove(t, s, tp, "/b")
	if err := m.Sync(); err != nil {
		t.Fatal(err)
	}
	closedStore(t, s)
	s = without(t, mem, "/b/*")
	if l := s.Log(tp); l == nil {
		t.Error("the log is taken for one that has moved")
	} else {
		wantValues(t, l, "one")
	}
	closedStore(t, s)
}

// TestMovedToADiskThatIsGone: where that does not come back the former log goes on. If it does after all somebody has to say which one to keep, a power cut or not.
func TestMovedToADiskThatIsGone(t *testing.T) {
	mem := vfs.NewMem()
	s, tp := openedStore(t, crashConfig(mem)), partition("t", 0)
	appendValues(t, createdLog(t, s, tp), "one")
	closedStore(t, s) // so that the next start has nothing to sync
	s = openedStore(t, crashConfig(mem))
	if _, err := begunMove(t, s, tp, "/b").Switch(); err != nil {
		t.Fatal(err)
	}
	killed(s)
	cfg := crashConfig(mem)
	cfg.Dirs = cfg.Dirs[:1]
	s = openedStore(t, cfg)
	l := createdLog(t, s, tp)
	wantValues(t, l, "one")
	if _, away := s.MovedTo(tp, l.TopicID()); away || l.DirAssignmentPending() {
		t.Errorf("it is still taken for another: away is %t, untold %t", away, l.DirAssignmentPending())
	}
	cut := mem.CrashClone(vfs.NoUnsynced, 0)
	killed(s)
	for _, disk := range []*vfs.Mem{mem, cut} {
		s, err := OpenStore(context.Background(), crashConfig(disk))
		if err == nil {
			killed(s)
		}
		if err == nil || !strings.Contains(err.Error(), "is in two data directories") {
			t.Errorf("with both: %v", err)
		}
	}
}

// TestMoveThatDidNotHappen: a log says where it goes before its copy has the name. It stays the log where the copy never gets that.
func TestMoveThatDidNotHappen(t *testing.T) {
	mem := vfs.NewMem()
	s, tp := openedStore(t, crashConfig(mem)), partition("t", 0)
	appendValues(t, createdLog(t, s, tp), "one")
	m := begunMove(t, s, tp, "/b")
	if _, err := m.Copy(); err != nil {
		t.Fatal(err)
	}
	if err := m.Sync(); err != nil {
		t.Fatal(err)
	}
	cut := mem.CrashClone(vfs.AllUnsynced, 0)
	m.Cancel()
	killed(s)
	again := openedStore(t, crashConfig(cut))
	wantValues(t, again.Log(tp), "one")
	killed(again)
	for _, disk := range []*vfs.Mem{mem, cut} { // and it says so no more
		s = without(t, disk, "/b/*")
		wantValues(t, s.Log(tp), "one")
		killed(s)
	}
}

// TestFormerLogStaysUntilTold: nobody may know where a log has moved but this broker. Until somebody does the former one is there to tell, and to go on from where the
// disk of the new one is gone. Once it may go it goes whole, whenever the power does.
func TestFormerLogStaysUntilTold(t *testing.T) {
	mem := vfs.NewMem()
	fault := vfs.NewFault(mem)
	s, tp := openedStore(t, crashConfig(fault)), partition("t", 0)
	l := createdLog(t, s, tp)
	l.SetConfig(crashLogConfig())
	const records = 8
	for range records { // in several segments
		appendValues(t, l, strings.Repeat(".", 800))
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l = movedTo(t, s, tp, "/b")
	s.removeDue(testLongAfter)
	for _, disk := range []*vfs.Mem{mem.CrashClone(vfs.NoUnsynced, 0), mem.CrashClone(vfs.AllUnsynced, 0)} {
		for range 2 {
			again := without(t, disk, "/b/*")
			again.removeDue(testLongAfter)
			if to, away := again.MovedTo(tp, l.TopicID()); !away || to != s.Directory(l) {
				t.Errorf("it has moved to %v, %v", to, away)
			}
			if l, err := again.Create(tp, l.TopicID(), DefaultConfig()); !errors.Is(err, kerr.KafkaStorageError) {
				t.Errorf("a log is made in %s, up to %d: %v", l.DataDir(), l.EndOffset(), err)
			}
			killed(again)
		}
	}
	// goOn returns where the log ends once the disk of the new one is gone, and has power cuts meanwhile judged.
	goOn := func(disk *vfs.Mem, cut func(*vfs.Mem, uint64)) ids.Offset {
		fault := vfs.NewFault(disk)
		cfg := crashConfig(fault)
		cfg.Dirs = cfg.Dirs[:1]
		again := openedStore(t, cfg)
		defer killed(again)
		fault.SetHook(func(e vfs.Event) { cut(disk, uint64(e.N)) })
		defer fault.SetHook(nil)
		return createdLog(t, again, tp).EndOffset()
	}
	end := goOn(mem.CrashClone(vfs.NoUnsynced, 0), func(disk *vfs.Mem, n uint64) {
		for seed := range uint64(10) {
			if end := goOn(disk.CrashClone(vfs.SomeUnsynced, seed), func(*vfs.Mem, uint64) {}); end != records {
				t.Errorf("after a power cut before event %d it ends at %d", n, end)
			}
		}
	})
	if end != records {
		t.Errorf("without the new disk it ends at %d", end)
	}

	l.CompleteDirAssignment()
	fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRemoveAll}, Err: syscall.EIO}) // it has come as far as the last segment
	s.removeDue(testLongAfter)
	dir := whereIs(t, s, tp)[0]
	if err := mem.Remove(filepath.Join(dir, segment.FileName((*l.segments.Load())[2].Base(), segment.LogSuffix))); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(20) {
		if end := goOn(mem.CrashClone(vfs.SomeUnsynced, seed), func(*vfs.Mem, uint64) {}); end != 0 && end != records {
			t.Errorf("what is left of a removal is a log that ends at %d", end)
		}
	}
	killed(s)
}
