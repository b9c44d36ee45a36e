package log

import (
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// presentBelow makes the objects below an offset present, for all logs of the directory.
func presentBelow(l *Log, seen ids.Offset, rest Presence) {
	l.env.checkUploaded = func(_ *Log, _, end ids.Offset) Presence {
		if end <= seen {
			return Present
		}
		return rest
	}
}

func TestLocalRetentionDeletesOnlyWhatIsSafe(t *testing.T) {
	for name, c := range map[string]struct {
		change func(l *Log, cfg *Config, r *Remote)
		want   ids.Offset
	}{
		"up to the uploaded end":       {func(*Log, *Config, *Remote) {}, 6},
		"whole segments":               {func(_ *Log, _ *Config, r *Remote) { *r = uploadedTo(5) }, 4},
		"below the high watermark":     {func(l *Log, _ *Config, _ *Remote) { l.SetHighWatermark(3) }, 2},
		"what exceeds the size":        {func(l *Log, cfg *Config, _ *Remote) { cfg.LocalRetentionBytes = l.SizeBytes() * 3 / 5 }, 4},
		"nothing without limits":       {func(_ *Log, cfg *Config, _ *Remote) { cfg.LocalRetentionBytes = -1 }, 0},
		"nothing if not tiered":        {func(_ *Log, cfg *Config, _ *Remote) { cfg.Tiered = false }, 0},
		"nothing if not attached":      {func(_ *Log, _ *Config, r *Remote) { r.Attached = false }, 0},
		"nothing while held":           {func(_ *Log, _ *Config, r *Remote) { r.Held = true }, 0},
		"nothing of a known loss":      {func(_ *Log, _ *Config, r *Remote) { r.LostEnd = 2 }, 0},
		"what the bucket has shown":    {func(l *Log, _ *Config, _ *Remote) { presentBelow(l, 4, Unchecked) }, 4},
		"nothing if an object is lost": {func(l *Log, _ *Config, _ *Remote) { presentBelow(l, 4, Lost) }, 0},
		"nothing if unreachable":       {func(l *Log, _ *Config, _ *Remote) { presentBelow(l, 0, Unreachable) }, 0},
		"nothing if diverged":          {func(_ *Log, _ *Config, r *Remote) { r.LastEpoch = 9 }, 0},
		"nothing if behind":            {func(_ *Log, _ *Config, r *Remote) { *r = uploadedTo(12) }, 0},
		"nothing of a foreign bucket":  {func(l *Log, _ *Config, _ *Remote) { l.env.mayDeleteUploaded = func() bool { return false } }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := tieredStore(t, vfs.NewMem())
			defer killed(s)
			l := tieredLog(t, s, 5)
			cfg, r := tieredConfig(), uploadedTo(6)
			c.change(l, &cfg, &r)
			l.SetConfig(cfg)
			l.SetRemote(r)
			trimmed(s)
			s.enforceRetention(time.Now())
			wantStartOffsets(t, l, 0, c.want)
			wantHistory(t, l, 5)
			if got := (*l.segments.Load())[0].Base(); got != c.want {
				t.Errorf("the first segment starts at %d", got)
			}
		})
	}
}

func TestRetentionLeavesTieredLogsToTheMetadata(t *testing.T) {
	s := tieredStore(t, vfs.NewMem())
	defer killed(s)
	l := tieredLog(t, s, 3)
	cfg := tieredConfig()
	cfg.RetentionBytes = 0
	l.SetConfig(cfg)
	s.enforceRetention(time.Now()) // not attached yet
	wantStartOffsets(t, l, 0, 0)

	cfg.Tiered = false
	l.SetConfig(cfg)
	l.SetRemote(Remote{Attached: true}) // not detached yet
	s.enforceRetention(time.Now())
	wantStartOffsets(t, l, 0, 0)

	l.SetRemote(Remote{})
	s.enforceRetention(time.Now())
	wantStartOffsets(t, l, 6, 6)
}

// None of these waits for log.retention.check.interval.ms.
func TestLocalRetentionReactsPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ours atomic.Bool
		cfg := storeConfig(vfs.NewMem(), "/a")
		cfg.MayDeleteUploaded = ours.Load
		cfg.RetentionCheckInterval = -1
		s := openedStore(t, cfg)
		s.Start()
		defer closedStore(t, s)
		l := tieredLog(t, s, 6)
		afterASecond := func(local ids.Offset) {
			t.Helper()
			time.Sleep(time.Second)
			synctest.Wait()
			wantStartOffsets(t, l, 0, local)
		}

		l.SetRemote(uploadedTo(2))
		afterASecond(0)
		ours.Store(true)
		afterASecond(2)
		l.SetRemote(uploadedTo(4))
		afterASecond(4)
		if due := l.trimDueMs.Load(); due != trimNever {
			t.Errorf("an idle log is trimmed again at %d", due)
		}

		l.SetHighWatermark(4)
		l.SetRemote(uploadedTo(6))
		afterASecond(4)
		l.SetHighWatermark(12)
		afterASecond(6)

		byAge := tieredConfig()
		byAge.LocalRetentionBytes = -1
		byAge.LocalRetentionMs = 10_000
		l.SetConfig(byAge)
		l.SetRemote(uploadedTo(12))
		time.Sleep(4 * time.Second)
		afterASecond(6) // the records are exactly ten seconds old
		afterASecond(10)

		appendNumbered(t, l, 6, 7) // a follower rolls after its leader has uploaded
		afterASecond(12)
	})
}

func TestExpiredActiveSegmentRolls(t *testing.T) {
	for name, c := range map[string]struct {
		retentionMs, localMs int64
		timestamp            int64 // 0 for now
		stalled              bool  // an older segment is not uploaded
		want                 bool
	}{
		"past local retention":    {retentionMs: -1, localMs: 1000, want: true},
		"past retention":          {retentionMs: 1000, localMs: -1, stalled: true, want: true},
		"with a future timestamp": {retentionMs: -1, localMs: 1000, timestamp: math.MaxInt64, want: true},
		"not before either":       {retentionMs: math.MaxInt64, localMs: 5000},
		"not while uploads stall": {retentionMs: -1, localMs: 1000, stalled: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := tieredStore(t, vfs.NewMem())
				defer killed(s)
				l := tieredLog(t, s, 1)
				cfg := tieredConfig()
				cfg.RetentionMs, cfg.LocalRetentionMs, cfg.LocalRetentionBytes = c.retentionMs, c.localMs, -1
				l.SetConfig(cfg)
				mustAppend(t, l, batch(max(c.timestamp, time.Now().UnixMilli()), 2, 1))
				l.SetHighWatermark(4)
				l.SetRemote(uploadedTo(2))
				if c.stalled {
					l.SetRemote(Remote{Attached: true})
				}
				time.Sleep(2 * time.Second)
				s.enforceRetention(time.Now())
				if rolled := l.SealedEnd() == 4; rolled != c.want {
					t.Fatalf("rolled: %v", rolled)
				}
				if c.want && c.localMs >= 0 {
					l.SetRemote(Remote{Attached: true, End: 4})
					trimmed(s)
					wantStartOffsets(t, l, 0, 4)
				}
			})
		})
	}
}

func TestPowerCutInALocalDeletion(t *testing.T) {
	for _, snapshotsLost := range []bool{false, true} {
		t.Run(fmt.Sprint("snapshots lost: ", snapshotsLost), func(t *testing.T) {
			mem := vfs.NewMem()
			fault := vfs.NewFault(mem)
			s := tieredStore(t, fault)
			defer killed(s)
			l := tieredLog(t, s, 4)
			noError(t, l.Sync())
			settle(s)
			if snapshotsLost { // as if a crash had come between the rolls and their snapshots
				noError(t, producer.RemoveSnapshots(mem, l.Dir(), 0, math.MaxInt64))
				noError(t, mem.SyncDir(l.Dir()))
			}
			l.SetRemote(uploadedTo(6))
			disks := cutDuringSyncs(mem, fault, func() { trimmed(s) })
			wantStartOffsets(t, l, 0, 6)
			for _, disk := range disks {
				after := tieredStore(t, disk)
				l := reopened(after, uploadedTo(6))
				if l.StartOffset() != 0 || l.EndOffset() != 8 || !continuesRemote(t, l) {
					t.Fatalf("the log has the offsets %d to %d", l.StartOffset(), l.EndOffset())
				}
				wantHistory(t, l, 4)
				killed(after)
			}
		})
	}
}

// An operator may remove the recovery points, or copy a partition's directory.
func TestEpochsOfUploadedRecordsSurviveALostRecoveryPoint(t *testing.T) {
	mem := vfs.NewMem()
	s := tieredStore(t, mem)
	tieredLog(t, s, 4).SetRemote(uploadedTo(6))
	trimmed(s)
	killed(s)
	noError(t, mem.Remove("/a/"+recoveryPointCheckpoint))
	s = tieredStore(t, mem)
	defer killed(s)
	if gap, _ := s.Log(testTP).TieredElsewhere(); gap != (Gap{From: 0, To: 6}) {
		t.Errorf("the offsets %v seem to be tiered", gap)
	}
	wantHistory(t, reopened(s, uploadedTo(6)), 4)
}

// Recovery reads the epochs above the recovery point from the batches, so those must stay.
func TestUploadedSegmentsStayUntilTheyAreSynced(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	e.mayDeleteUploaded = func() bool { return true }
	l := logOfThreeSegments(t, e)
	l.SetConfig(tieredConfig())
	l.SetRemote(uploadedTo(4))
	noError(t, l.trim(time.Now(), false))
	wantStartOffsets(t, l, 0, 0)
	_, err := l.syncFiles()
	noError(t, err)
	noError(t, l.trim(time.Now(), false))
	wantStartOffsets(t, l, 0, 4)
}
