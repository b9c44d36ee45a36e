package log

import (
	"bytes"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// defaultTieredLog creates an attached log with the default sizes, retention and delays.
func defaultTieredLog(t *testing.T, s *Store, topic string) *Log {
	l := createdLog(t, s, partition(topic, 0))
	cfg := DefaultConfig()
	cfg.Tiered = true
	l.SetConfig(cfg)
	l.SetRemote(Remote{Attached: true})
	return l
}

// uploadSealed does to a log what a commit of its sealed segments does.
func uploadSealed(l *Log) {
	if end := l.SealedEnd(); end > l.Remote().End {
		l.SetRemote(Remote{Attached: true, End: end, LastEpoch: l.EpochAt(end - 1)})
	}
}

// offer appends a record of 256 KiB, and reports whether the disk had space for it.
func offer(l *Log) bool {
	_, err := l.AppendAsLeader(storeBatch(strings.Repeat("v", 256<<10)), 1)
	l.SetHighWatermark(l.EndOffset())
	return err == nil
}

func TestTopicFlowsThroughASmallDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged bytes.Buffer
		var woken atomic.Bool
		_, cfg := smallDisk(12 << 20)
		cfg.MayDeleteUploaded = func() bool { return true }
		cfg.OnDiskShort = func() { woken.Store(true) }
		s := openedStore(t, loggedTo(cfg, &logged))
		s.Start()
		l := defaultTieredLog(t, s, "t")
		flow := func() {
			t.Helper()
			for range 100 {
				time.Sleep(250 * time.Millisecond)
				if woken.Swap(false) {
					uploadSealed(l)
				}
				if !offer(l) {
					t.Fatalf("offset %d is rejected; %d bytes are local", l.EndOffset(), l.SizeBytes())
				}
			}
		}
		flow()

		for offer(l) { // the bucket is down
			time.Sleep(250 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if !l.Full() || !l.DiskShort() || l.LocalStartOffset() > l.Remote().End || l.SealedEnd() != l.EndOffset() {
			t.Fatalf("the log has %d to %d, sealed up to %d, and %+v", l.LocalStartOffset(), l.EndOffset(), l.SealedEnd(), l.Remote())
		}
		uploadSealed(l)
		synctest.Wait()
		flow()

		if l.StartOffset() != 0 {
			t.Errorf("the log starts at %d", l.StartOffset())
		}
		closedStore(t, s)
		if n := strings.Count(logged.String(), "disk is nearly full: deleting"); n != 1 {
			t.Errorf("%d warnings:\n%s", n, &logged)
		}
	})
}

func TestRollThatFindsTheDiskFullIsNotRepeatedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, cfg := smallDisk(20 << 20)
		disk := vfs.NewFault(mem)
		cfg.FS = disk
		cfg.MayDeleteUploaded = func() bool { return true }
		s := openedStore(t, cfg)
		defer killed(s)
		s.Start()
		synctest.Wait()
		l := defaultTieredLog(t, s, "t")
		offer(l)
		refused := disk.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate}, Times: 1000, Err: syscall.ENOSPC})
		free, total, err := mem.Usage("/a")
		noError(t, err)
		mem.SetCapacity(int64(total - free))
		offer(l)
		time.Sleep(5 * reliefRetryDelay)
		if hits := refused.Hits(); hits == 0 || hits > 100 {
			t.Errorf("%d files were refused", hits)
		}
		refused.Remove()
		time.Sleep(2 * reliefRetryDelay)
		if l.SealedEnd() != l.EndOffset() {
			t.Error("the log has not rolled")
		}
	})
}

func TestShortDiskDeletesOldestUploadedSegmentsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ours atomic.Bool
		mem, cfg := smallDisk(20 << 20)
		cfg.MayDeleteUploaded = ours.Load
		s := openedStore(t, cfg)
		defer killed(s)
		var logs []*Log
		for _, topic := range []string{"diverged", "behind", "old", "new"} {
			l := defaultTieredLog(t, s, topic)
			for range 4 {
				offer(l)
				noError(t, l.rollForUpload(l.active(), time.Now().UnixMilli()))
				time.Sleep(time.Second)
			}
			uploadSealed(l)
			logs = append(logs, l)
		}
		logs[0].SetRemote(Remote{Attached: true, End: 4, LastEpoch: 9})
		logs[1].SetRemote(Remote{Attached: true, End: 100, LastEpoch: 9})
		s.checkDiskSpace(time.Now())
		wantLocalStarts := func(want ...ids.Offset) {
			t.Helper()
			s.checkDiskSpace(time.Now())
			for i, l := range logs {
				wantStartOffsets(t, l, 0, want[i])
			}
		}

		free, total, err := mem.Usage("/a")
		noError(t, err)
		mem.SetCapacity(int64(total-free) + shortReserves*cfg.ReservedBytes - 11*(128<<10)) // five and a half segments are missing
		wantLocalStarts(0, 0, 0, 0)
		ours.Store(true)
		wantLocalStarts(0, 4, 2, 0)
		wantLocalStarts(0, 4, 2, 0)
		if logs[0].DiskShort() {
			t.Error("the disk is still short")
		}
	})
}

func TestShortDiskKeepsWhatTheBucketHasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		presence := map[string]Presence{"old": Unchecked, "new": Unreachable}
		mem, cfg := smallDisk(20 << 20)
		cfg.MayDeleteUploaded = func() bool { return true }
		cfg.CheckUploaded = func(l *Log, _, _ ids.Offset) Presence { return presence[l.tp.Topic] }
		s := openedStore(t, cfg)
		defer killed(s)
		var logs []*Log
		for _, topic := range []string{"old", "new"} {
			l := defaultTieredLog(t, s, topic)
			for range 4 {
				offer(l)
				noError(t, l.rollForUpload(l.active(), time.Now().UnixMilli()))
				time.Sleep(time.Second)
			}
			uploadSealed(l)
			logs = append(logs, l)
		}
		s.checkDiskSpace(time.Now()) // creates the reserve
		free, total, err := mem.Usage("/a")
		noError(t, err)
		mem.SetCapacity(int64(total-free) + shortReserves*cfg.ReservedBytes - 3*(128<<10)) // one and a half segments are missing

		s.checkDiskSpace(time.Now())
		wantStartOffsets(t, logs[0], 0, 0)
		wantStartOffsets(t, logs[1], 0, 0)
		presence["old"] = Lost
		moving := logs[1].Remote()
		moving.Held = true // which a short disk does not wait for
		logs[1].SetRemote(moving)
		s.checkDiskSpace(time.Now())
		wantStartOffsets(t, logs[0], 0, 0)
		wantStartOffsets(t, logs[1], 0, 2)
	})
}
