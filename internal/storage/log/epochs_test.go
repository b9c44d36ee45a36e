package log

import (
	"path/filepath"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestTruncationForgetsUnwrittenEpochs: a leader that appended nothing in its epoch becomes a follower, and cuts its log where it ends.
func TestTruncationForgetsUnwrittenEpochs(t *testing.T) {
	l := newTestEnv(t, vfs.NewMem()).create(DefaultConfig())
	for range 3 {
		if _, err := l.AppendAsLeader(batch(1, 1, 10), 4); err != nil {
			t.Fatal(err)
		}
	}
	l.StartEpoch(5)
	l.StartEpoch(7)
	if err := l.TruncateTo(3); err != nil {
		t.Fatal(err)
	}
	if e, end := l.EndOffsetForEpoch(4); l.LatestEpoch() != 4 || e != 4 || end != 3 {
		t.Fatalf("the last epoch is %d, epoch %d ends at %d", l.LatestEpoch(), e, end)
	}
	l.StartEpoch(8)
	if e, end := l.EndOffsetForEpoch(7); e != 4 || end != ids.Offset(3) {
		t.Fatalf("up to epoch 7 there is %d, which ends at %d", e, end)
	}
}

// TestTruncationWithoutADirectory: a power cut has left nothing of a log but its checkpointed start. It is given another one.
func TestTruncationWithoutADirectory(t *testing.T) {
	env := newTestEnv(t, vfs.NewMem())
	env.start = 10
	l := env.mustOpen(DefaultConfig(), false)
	if err := l.TruncateFullyAndStartAt(5); err != nil {
		t.Fatal(err)
	}
	if a := mustAppend(t, l, batch(1, 3, 10)); a.BaseOffset != 5 || env.start != 5 {
		t.Fatalf("it starts at %d, and the first record is at %d", env.start, a.BaseOffset)
	}
}

// TestFirstEpochSurvivesACrash: a leader knows its epoch before its log has a directory. What a crash leaves has to say it, or the leader
// after it cannot tell where the two logs part.
func TestFirstEpochSurvivesACrash(t *testing.T) {
	env := newTestEnv(t, vfs.NewMem())
	l := env.create(DefaultConfig())
	l.StartEpoch(0)
	mustAppend(t, l, batch(1, 3, 10))
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	if err := env.checkpointRecovery(l); err != nil || env.recovery != 3 {
		t.Fatalf("the recovery point is %d, %v", env.recovery, err)
	}
	l.closeAbrupt()
	if c, _, err := epoch.Read(env.fs, l.dir); err != nil || c.Latest() != 0 {
		t.Fatalf("the checkpoint says %v, %v", c, err)
	}
	l = env.mustOpen(DefaultConfig(), false)
	if e, end := l.EndOffsetForEpoch(0); l.LatestEpoch() != 0 || e != 0 || end != 3 {
		t.Fatalf("the last epoch is %d; epoch 0 is taken for %d, which ends at %d", l.LatestEpoch(), e, end)
	}
}

// TestLostEpochsAreLearnt: the checkpoint may be removed where it is damaged, which its error advises.
func TestLostEpochsAreLearnt(t *testing.T) {
	cfg := DefaultConfig()
	cfg.SegmentBytes = 4000
	for _, clean := range []bool{true, false} {
		env := newTestEnv(t, vfs.NewMem())
		l := env.create(cfg)
		for epoch := range ids.LeaderEpoch(5) {
			for range 4 {
				if _, err := l.AppendAsLeader(batch(1, 2, 300), 2*epoch); err != nil {
					t.Fatal(err)
				}
			}
		}
		if clean {
			env.closeClean(l)
		} else {
			if _, err := l.syncFiles(); err != nil {
				t.Fatal(err)
			}
			if err := env.checkpointRecovery(l); err != nil {
				t.Fatal(err)
			}
			if _, err := l.AppendAsLeader(batch(1, 1, 10), 9); err != nil { // past the recovery point
				t.Fatal(err)
			}
			l.closeAbrupt()
		}
		want := string(l.mu.epochs.Encode())
		if err := env.fs.Remove(filepath.Join(l.dir, epoch.CheckpointFile)); err != nil {
			t.Fatal(err)
		}
		l = env.mustOpen(cfg, clean)
		if got := string(l.mu.epochs.Encode()); got != want {
			t.Errorf("clean %v: epochs %v, want %v", clean, got, want)
		}
		env.closeClean(l)
		if c, found, err := epoch.Read(env.fs, l.dir); err != nil || !found || string(c.Encode()) != want {
			t.Errorf("clean %v: the checkpoint says %v, %v", clean, c, err)
		}
	}
}

// TestLostEpochStaysGone: after a crash the start drops a leader epoch that began at the recovery point and has no batch. Later starts do not
// believe it again, when the log has grown there with records of an older epoch: a follower would cut off what is committed.
func TestLostEpochStaysGone(t *testing.T) {
	for _, clean := range []bool{true, false} {
		env := newTestEnv(t, vfs.NewMem())
		l := env.create(DefaultConfig())
		checkpointed := func() {
			t.Helper()
			if _, err := l.syncFiles(); err != nil {
				t.Fatal(err)
			}
			if err := env.checkpointRecovery(l); err != nil || env.recovery != l.EndOffset() {
				t.Fatalf("the recovery point is %d, %v", env.recovery, err)
			}
			l.closeAbrupt()
		}
		fetched := batch(1, 2, 10)
		fetched.SetBaseOffset(3)
		fetched.SetLeaderEpoch(4)
		if _, err := l.AppendAsLeader(batch(1, 3, 10), 4); err != nil {
			t.Fatal(err)
		}
		l.StartEpoch(5)
		checkpointed()
		l = env.mustOpen(DefaultConfig(), false)
		if _, err := l.AppendAsFollower(fetched, nil); err != nil {
			t.Fatal(err)
		}
		if clean {
			env.closeClean(l)
		} else {
			checkpointed()
		}
		l = env.mustOpen(DefaultConfig(), clean)
		if e, end := l.EndOffsetForEpoch(4); l.LatestEpoch() != 4 || e != 4 || end != 5 {
			t.Errorf("clean %v: the last epoch is %d; epoch 4 is taken for %d, which ends at %d", clean, l.LatestEpoch(), e, end)
		}
	}
}
