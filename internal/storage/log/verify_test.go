package log

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestReadRefusesWhatHasRotted: what the disk has lost since it was written is not served, is told of, and everything else can be read.
func TestReadRefusesWhatHasRotted(t *testing.T) {
	for name, rotten := range map[string]struct {
		at  int64 // in the batch
		bit byte
	}{
		"an offset beyond the log": {6, 0x40},
		"a larger offset":          {7, 4},
		"a smaller offset":         {7, 2},
		"the length":               {9, 0x40},
		"the format":               {16, 0x40},
		"the checksum":             {18, 0x40},
		"a record":                 {record.HeaderBytes + 3, 0x40},
	} {
		t.Run(name, func(t *testing.T) { readRotten(t, rotten.at, rotten.bit) })
	}
}

// readRotten reads a log of nine batches of which the fourth has one other bit, in its byte at.
func readRotten(t *testing.T, at int64, bit byte) {
	mem := vfs.NewMem()
	cfg := storeConfig(mem, "/a")
	told := make(chan error, 10)
	cfg.OnDamage = func(_ ids.TopicPartition, cause error) { told <- cause }
	s := openedStore(t, cfg)
	var values []string
	for i := range 9 {
		values = append(values, fmt.Sprintf("value %d", i))
	}
	topic := DefaultConfig()
	topic.IndexIntervalBytes = 1 // so that what lies behind can be found
	l, err := s.Create(partition("t", 0), testTopicID("t"), topic)
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, values...)
	fourth, err := l.Read(3, 4, 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	file, begins := fourth.File()
	rot(t, file, begins+at, bit)
	fourth.Release()
	closedStore(t, s)

	s = openedStore(t, cfg)
	l = s.Log(partition("t", 0))
	l.SetHighWatermark(l.EndOffset())
	for range 3 {
		n := 0
		err := eachRecord(l, func(o ids.Offset, value string) {
			if o != ids.Offset(n) || value != values[n] {
				t.Errorf("record %d is %q, want %q at %d", o, value, values[n], n)
			}
			n++
		})
		// Where an offset has fallen it could be that of the batch before which is wrong.
		if !errors.Is(err, segment.ErrCorrupt) || n != 3 && n != 2 {
			t.Fatalf("%d records, and then %v", n, err)
		}
		if _, err := l.Read(3, l.EndOffset(), 1<<20, true); !errors.Is(err, segment.ErrCorrupt) {
			t.Fatalf("it is served: %v", err)
		}
		behind, err := l.Read(5, l.EndOffset(), 1<<20, true)
		if err != nil || len(sliceBatches(t, behind)) != 4 {
			t.Fatalf("behind it: %v", err)
		}
	}
	if err := l.Err(); err != nil {
		t.Fatalf("the log is offline: %v", err)
	}
	select {
	case err := <-told:
		if !errors.Is(err, segment.ErrCorrupt) {
			t.Fatal(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("nobody is told")
	}
	closedStore(t, s)
	if len(told) != 0 {
		t.Errorf("told %d times more", len(told))
	}
}

// TestReadChecksAFileOnce: what has been read since the file was opened is sent as it is, until somebody asks for another look.
func TestReadChecksAFileOnce(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	e.damaged = func(*Log, error) {} // so that the log stays online
	l := e.create(crashLogConfig())
	appendValues(t, l, "a", "b")
	l.active().CloseFiles()
	read := func() (segment.Slice, error) { return l.Read(1, 2, 1<<20, true) }
	s, err := read()
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "c")
	// The batch before the slice has not been verified yet, and the one appended since needs no check.
	open, first := s.File()
	rot(t, open, first-3, 0x40)
	if _, err := l.Read(0, 1, 1<<20, true); !errors.Is(err, segment.ErrCorrupt) {
		t.Fatalf("the first batch was not verified: %v", err)
	}
	rot(t, open, l.SizeBytes()-3, 0x40)
	appended, err := l.Read(2, 3, 1<<20, true)
	if err != nil {
		t.Fatalf("the appended batch was verified: %v", err)
	}
	appended.Release()
	file, at := s.File()
	rot(t, file, at+int64(s.Len())-3, 0x40)
	again, err := read()
	if err != nil {
		t.Fatalf("checked again: %v", err)
	}
	again.Release()
	if err := l.Verify(s); !errors.Is(err, segment.ErrCorrupt) {
		t.Fatalf("with another look: %v", err)
	}
	s.Release()
	if _, err := read(); !errors.Is(err, segment.ErrCorrupt) {
		t.Fatalf("and then: %v", err)
	}
}

// TestSuspectIsChecked: what could not be read to be sent is found by the next who reads it.
func TestSuspectIsChecked(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(crashLogConfig())
	appendValues(t, l, "a", "b")
	s, err := l.Read(0, 2, 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	file, at := s.File()
	rot(t, file, at+int64(s.Len())-3, 0x40)
	s.Suspect()
	s.Release()
	if s, err := l.Read(0, 2, 1<<20, true); err != nil || s.NextOffset() != 1 {
		t.Errorf("a read up to %d, %v", s.NextOffset(), err)
	} else {
		s.Release()
	}
	if _, err := l.Read(1, 2, 1<<20, true); !errors.Is(err, segment.ErrCorrupt) {
		t.Errorf("%v", err)
	}
}

// TestBadSectorIsNoFailedDisk: what cannot be read counts as damaged, and costs no other partition and no batch before it.
func TestBadSectorIsNoFailedDisk(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, storeConfig(fault, "/a"))
	topic := DefaultConfig()
	topic.IndexIntervalBytes = 1
	l, err := s.Create(partition("t", 0), testTopicID("t"), topic)
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "a", "b", "c", "d", "e")
	last, err := l.Read(4, 5, 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	_, at := last.File()
	last.Release()
	for _, from := range []int64{at + record.HeaderBytes, at} {
		l.active().CloseFiles()
		l.active().ForgetPositions() // or a read would know where the log ends
		failing := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Path: "*" + segment.LogSuffix, Err: syscall.EIO, From: from})
		for _, maxBytes := range []int32{1 << 20, int32(at) + 1} {
			if before, err := l.Read(0, 5, maxBytes, true); err != nil || before.NextOffset() == 0 || before.NextOffset() > 4 {
				t.Errorf("before it: up to %d, %v", before.NextOffset(), err)
			} else {
				before.Release()
			}
		}
		if _, err := l.Read(4, 5, 1<<20, true); !errors.Is(err, segment.ErrCorrupt) || !errors.Is(err, syscall.EIO) {
			t.Errorf("%v", err)
		}
		failing.Remove()
	}
	if l.Err() != nil || s.Dirs()[0].Err != nil {
		t.Errorf("offline: %v, %v", l.Err(), s.Dirs()[0].Err)
	}
	closedStore(t, s)
}

// rot flips a bit in a file.
func rot(t *testing.T, f vfs.File, at int64, bit byte) {
	t.Helper()
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= bit
	if _, err := f.WriteAt(b[:], at); err != nil {
		t.Fatal(err)
	}
}
