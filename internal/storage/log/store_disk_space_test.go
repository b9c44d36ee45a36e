package log

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// smallDisk returns a disk of so many bytes, and the settings of a store on it that reserves 1 MiB.
func smallDisk(bytes int64) (*vfs.Mem, StoreConfig) {
	mem := vfs.NewMem()
	mem.SetCapacity(bytes)
	cfg := storeConfig(mem, "/a")
	cfg.ReservedBytes = 1 << 20
	return mem, cfg
}

// TestFullDisk: produce is refused, reads, other writes and deletions go on, and produce too once there is room.
func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, cfg := smallDisk(8 << 20)
		s := openedStore(t, cfg)
		s.Start()
		time.Sleep(2 * time.Second) // the reserve is made
		big, small := createdLog(t, s, partition("big", 0)), createdLog(t, s, partition("small", 0))
		appendValues(t, small, "first")
		value := strings.Repeat("v", 300<<10)
		var err error
		var acknowledged int
		for err == nil {
			if _, err = big.AppendAsLeader(storeBatch(value), 1); err == nil {
				acknowledged++
			}
		}
		if !errors.Is(err, kerr.KafkaStorageError) || !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("the disk is full and append says %v", err)
		}
		synctest.Wait()
		if !s.Dirs()[0].Full || s.Dirs()[0].Err != nil {
			t.Fatalf("%+v", s.Dirs()[0])
		}
		if free, _, _ := mem.Usage("/a"); free < 1<<20 {
			t.Fatalf("%d bytes are free for recovery", free)
		}
		if _, err := small.AppendAsLeader(storeBatch("x"), 1); !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("produce of another partition says %v", err)
		}
		big.SetHighWatermark(big.EndOffset())
		if got := valuesOf(t, big); len(got) != acknowledged {
			t.Fatalf("%d of %d records can be read", len(got), acknowledged)
		}
		if err := errors.Join(big.Sync(), s.CheckpointHighWatermarks()); err != nil {
			t.Fatal(err)
		}
		if err := s.Delete(partition("big", 0)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second) // and not file.delete.delay.ms
		appendValues(t, small, "again")
		wantValues(t, small, "first", "again")
		if info, err := mem.Stat("/a/" + reserveFile); err != nil || info.Size() != cfg.ReservedBytes {
			t.Fatalf("the reserve: %v, %v", info, err)
		}
		closedStore(t, s)
	})
}

// TestNewLogsAvoidFullDisks, as long as one has room.
func TestNewLogsAvoidFullDisks(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, storeConfig(fault, "/a", "/b"))
	for i, want := range []string{"/a", "/b", "/b", "/b", "/a"} { // the third is made while /a is full, the last while both are
		l := createdLog(t, s, partition("t", int32(i)))
		if l.DataDir() != want {
			t.Errorf("partition %d is put into %s, want %s", i, l.DataDir(), want)
		}
		if i == 1 || i == 3 {
			full := s.Log(partition("t", int32(i/2)))
			fault.Inject(vfs.Rule{Path: full.Dir() + "/*", Err: syscall.ENOSPC})
			if _, err := full.AppendAsLeader(storeBatch("x"), 1); !errors.Is(err, syscall.ENOSPC) {
				t.Fatal(err)
			}
		}
	}
	closedStore(t, s)
}

// TestNoRoomThoughBytesAreFree: where inodes or a quota are used up, what is free does not tell when there is room again. The directory does not
// go to and fro between full and not.
func TestNoRoomThoughBytesAreFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault, changes := vfs.NewFault(vfs.NewMem()), atomic.Int32{}
		cfg := storeConfig(fault, "/a")
		cfg.OnDiskFullChange = func() { changes.Add(1) }
		s := openedStore(t, cfg)
		s.Start()
		l := createdLog(t, s, partition("t", 0))
		appendValues(t, l, "x")
		quota := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: "*.log", Err: syscall.EDQUOT})
		for range 3000 { // five minutes
			if _, err := l.AppendAsLeader(storeBatch("y"), 3); !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if n := changes.Load(); n < 3 || n > 80 {
			t.Errorf("the directory became full, or had room again, %d times", n)
		}
		quota.Remove()
		time.Sleep(fullBackoffMax + 2*spaceCheckInterval)
		appendValues(t, l, "z")
		wantValues(t, l, "x", "z")
		closedStore(t, s)
	})
}

// TestFullDiskHasRetentionMakeRoom: what may go goes at once, not when retention is due, and the delays of files are over.
func TestFullDiskHasRetentionMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, cfg := smallDisk(8 << 20)
		s := openedStore(t, cfg)
		s.Start()
		time.Sleep(time.Minute) // the first retention is over, the next is minutes away
		topic := DefaultConfig()
		topic.SegmentBytes, topic.RetentionBytes = 1<<20, 2<<20
		l, err := s.Create(partition("t", 0), testTopicID("t"), topic)
		if err != nil {
			t.Fatal(err)
		}
		value := strings.Repeat("v", 300<<10)
		for range 60 { // twice what the disk holds
			if _, err := l.AppendAsLeader(storeBatch(value), 1); errors.Is(err, syscall.ENOSPC) {
				time.Sleep(fullRetentionInterval + spaceCheckInterval)
			} else if err != nil {
				t.Fatal(err)
			}
			l.SetHighWatermark(l.EndOffset())
		}
		if l.EndOffset() < 50 {
			t.Fatalf("%d of 60 records were taken", l.EndOffset())
		}
		closedStore(t, s)
	})
}

// TestDroppedSegmentsGoAfterTheirDelay, whenever retention comes by next.
func TestDroppedSegmentsGoAfterTheirDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := openedStore(t, storeConfig(mem, "/a"))
		s.Start()
		time.Sleep(time.Minute)
		l := createdLog(t, s, partition("t", 0))
		appendValues(t, l, "a", "b")
		if err := l.AdvanceStart(2); err != nil {
			t.Fatal(err)
		}
		left := func() int { return strings.Count(tree(t, mem, "/a/t-0"), segment.DeletedSuffix) }
		if time.Sleep(50 * time.Second); left() == 0 {
			t.Error("the files went before their delay was over")
		}
		if time.Sleep(50 * time.Second); left() != 0 {
			t.Errorf("%d files are left", left())
		}
		closedStore(t, s)
	})
}

// TestRecoveryOnAFullDisk: what a check after a crash has to write finds room where the reserve was.
func TestRecoveryOnAFullDisk(t *testing.T) {
	tp := partition("t", 0)
	mem, cfg := smallDisk(4 << 20)
	s := openedStore(t, cfg)
	s.checkDiskSpace(time.Now())
	appendValues(t, createdLog(t, s, tp), "x")
	killed(s)
	free, _, _ := mem.Usage("/a")
	writeTestFile(t, mem, "/of-another-program", strings.Repeat("x", int(free)))
	s = openedStore(t, cfg)
	wantValues(t, s.Log(tp), "x")
	closedStore(t, s)
}

// TestFirstRecordWithoutRoom: a partition whose first record found the disk full is whole after a clean stop.
func TestFirstRecordWithoutRoom(t *testing.T) {
	fault, tp := vfs.NewFault(vfs.NewMem()), partition("t", 0)
	s := openedStore(t, storeConfig(fault, "/a"))
	full := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: partitionMetadataFile, Err: syscall.ENOSPC, Partial: true})
	if _, err := createdLog(t, s, tp).AppendAsLeader(storeBatch("x"), 1); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	full.Remove()
	closedStore(t, s)
	s = openedStore(t, storeConfig(fault, "/a"))
	if damaged := s.Damaged(); len(damaged) != 0 {
		t.Fatal(damaged)
	}
	appendValues(t, createdLog(t, s, tp), "x")
	closedStore(t, s)
}

// TestNoDescriptorIsNoFullDisk: a checkpoint that no file can be opened for leaves produce alone.
func TestNoDescriptorIsNoFullDisk(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s := openedStore(t, storeConfig(fault, "/a"))
	l := createdLog(t, s, partition("t", 0))
	appendValues(t, l, "x")
	none := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate}, Path: "/a/*", Err: syscall.EMFILE})
	if err := s.CheckpointHighWatermarks(); !errors.Is(err, syscall.EMFILE) {
		t.Fatal(err)
	}
	none.Remove()
	appendValues(t, l, "y")
	closedStore(t, s)
}

// TestFullDiskClosesCleanly: the reserve makes room for what a clean close writes.
func TestFullDiskClosesCleanly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, cfg := smallDisk(4 << 20)
		s := openedStore(t, cfg)
		s.Start()
		time.Sleep(2 * time.Second)
		l := createdLog(t, s, partition("t", 0))
		n := 0
		for ; ; n++ {
			if _, err := l.AppendAsLeader(storeBatch(strings.Repeat("v", 100<<10)), 1); err != nil {
				break
			}
		}
		synctest.Wait()
		closedStore(t, s)
		s = openedStore(t, cfg)
		if !s.CleanShutdown() || len(valuesOf(t, s.Found()[0])) != n {
			t.Fatalf("clean %v, %d of %d records", s.CleanShutdown(), len(valuesOf(t, s.Found()[0])), n)
		}
		closedStore(t, s)
	})
}

func TestDiskOfUnknownSizeIsFullOnlyAfterAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, cfg := smallDisk(8 << 20)
		fault := vfs.NewFault(mem)
		fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpUsage}, Err: errors.ErrUnsupported})
		cfg.FS = fault
		s := openedStore(t, cfg)
		defer closedStore(t, s)
		s.Start()
		time.Sleep(2 * time.Second)
		l := createdLog(t, s, partition("t", 0))
		appendValues(t, l, "first")
		full := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Err: syscall.ENOSPC})
		if _, err := l.AppendAsLeader(storeBatch("x"), 3); !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		full.Remove()
		time.Sleep(fullBackoffMax)
		appendValues(t, l, "again")
	})
}

func TestReserveDoesNotCompress(t *testing.T) {
	for _, before := range []string{"", string(make([]byte, 2<<20))} {
		mem, cfg := smallDisk(16 << 20)
		cfg.ReservedBytes = 2 << 20
		writeTestFile(t, mem, "/a/"+reserveFile, before)
		s := openedStore(t, cfg)
		s.checkDiskSpace(time.Now())
		reserve := readTestFile(t, mem, "/a/"+reserveFile)
		if got := len(s2.Encode(nil, []byte(reserve))); got < 2<<20 || reserve[:1<<20] == reserve[1<<20:] {
			t.Errorf("a reserve of %d bytes compresses to %d, or repeats itself", len(reserve), got)
		}
		closedStore(t, s)
	}
}

func TestCompactionFreesAFullDiskThatIsSmallerThanTwoSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, cfg := smallDisk(8 << 20)
		cfg.Cleaner = DefaultCleanerConfig
		s := openedStore(t, cfg)
		defer closedStore(t, s)
		s.Start()
		synctest.Wait()
		topic := DefaultConfig()
		topic.CompactPolicy, topic.DeletePolicy, topic.SegmentBytes = true, false, 5<<20
		l, err := s.Create(partition("t", 0), testTopicID("t"), topic)
		for err == nil {
			_, err = l.AppendAsLeader(kv("k="+strings.Repeat("v", 100<<10)), 1)
		}
		synctest.Wait()
		if !s.AnyFull() {
			t.Fatal(err)
		}
		l.SetHighWatermark(l.EndOffset())
		noError(t, l.Sync())
		time.Sleep(time.Minute)
		if s.AnyFull() {
			t.Fatalf("still full with %d bytes: %v", l.SizeBytes(), l.CompactionErr())
		}
	})
}
