package log

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestStartOffsetsOfATieredLog(t *testing.T) {
	s := tieredStore(t, vfs.NewMem())
	defer killed(s)
	l := tieredLog(t, s, 5)
	r := uploadedTo(6)
	l.SetRemote(r)
	trimmed(s)
	wantStartOffsets(t, l, 0, 6)
	if _, err := l.Read(5, 10, 1<<20, true); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("a read below the local start offset: %v", err)
	}

	noError(t, l.AdvanceStart(3)) // the leader's response is ahead of the metadata
	wantStartOffsets(t, l, 3, 6)
	r.Start = 3
	l.SetRemote(r)
	wantStartOffsets(t, l, 3, 6)
	if l.EpochAt(2) != ids.NoLeaderEpoch || l.EpochAt(3) != 1 {
		t.Errorf("the epochs are %v", l.Epochs(0, 10))
	}

	l.SetRemote(Remote{Start: 4, End: 4}) // detached
	wantStartOffsets(t, l, 6, 6)

	l.SetRemote(Remote{Attached: true, Start: 9, End: 9})
	wantStartOffsets(t, l, 9, 9)
	trimmed(s)
	if got := l.segments.Load(); len(*got) != 1 || l.durableStart() != 9 {
		t.Errorf("%d segments are left, and the durable start is %d", len(*got), l.durableStart())
	}

	l.SetHighWatermark(9)
	l.SetRemote(Remote{Attached: true, Start: 50, End: 60, LastEpoch: 9}) // a follower that is far behind
	wantStartOffsets(t, l, 10, 10)
	if l.HighWatermark() != 10 || l.LastStableOffset() != 10 {
		t.Errorf("the high watermark is %d and the last stable offset %d", l.HighWatermark(), l.LastStableOffset())
	}
	trimmed(s)
	if l.SizeBytes() != 0 || !l.NeedsRemoteState() {
		t.Errorf("%d bytes are left; needs the remote state: %v", l.SizeBytes(), l.NeedsRemoteState())
	}
}

// followerOf returns a log with one record at each offset, in the given epoch.
func followerOf(t *testing.T, epochs map[ids.Offset]ids.LeaderEpoch) *Log {
	l := newTestEnv(t, vfs.NewMem()).create(DefaultConfig())
	for o := range ids.Offset(20) {
		if e, ok := epochs[o]; ok {
			b := batch(1000, 1, 1)
			b.SetBaseOffset(o)
			b.SetLeaderEpoch(e)
			_, err := l.AppendAsFollower(b, nil)
			noError(t, err)
		}
	}
	return l
}

func TestContinuesRemote(t *testing.T) {
	type epochs = map[ids.Offset]ids.LeaderEpoch
	r := Remote{Attached: true, End: 3, LastEpoch: 5}
	for name, c := range map[string]struct {
		log  epochs
		want bool
	}{
		"ends there":                     {epochs{0: 1, 1: 5, 2: 5}, true},
		"goes on":                        {epochs{0: 1, 1: 5, 2: 5, 3: 7}, true},
		"ends below":                     {epochs{0: 1, 1: 5}, false},
		"has an older epoch there":       {epochs{0: 1, 1: 1, 2: 1, 3: 7}, false},
		"has a newer epoch there":        {epochs{0: 1, 1: 1, 2: 6}, false},
		"lost the epoch to compaction":   {epochs{0: 1, 3: 7}, true},
		"was compacted in a newer epoch": {epochs{0: 1, 1: 6, 3: 6}, false},
		"goes on in an older epoch":      {epochs{0: 1, 3: 1}, false},
		"begins above":                   {epochs{8: 7}, true},
	} {
		l := followerOf(t, c.log)
		l.SetRemote(r)
		if got := continuesRemote(t, l); got != c.want {
			t.Errorf("a log that %s: %v, want %v", name, got, c.want)
		}
	}
	l := followerOf(t, epochs{0: 1, 1: 1, 2: 1})
	l.SetRemote(Remote{Attached: true, Start: 3, End: 3, LastEpoch: 5})
	if !continuesRemote(t, l) {
		t.Error("a log does not continue a remote log that has no records")
	}
}

// A follower that has restarted from the manifest names the remote log's last epoch in its fetch.
func TestLeaderWithoutTheLastRemoteEpochSeesNoDivergence(t *testing.T) {
	l := followerOf(t, map[ids.Offset]ids.LeaderEpoch{0: 1, 3: 7})
	l.SetRemote(Remote{Attached: true, End: 3, LastEpoch: 5})
	if e, end := l.EndOffsetForEpoch(5); e != 5 || end != 3 {
		t.Errorf("epoch %d ends at %d, want 5 and 3", e, end)
	}
}

// The loader keeps epochs below the start, which must not show in a log without remote data.
func TestEpochsBelowTheLogStartAreIgnored(t *testing.T) {
	mem := vfs.NewMem()
	s := tieredStore(t, mem)
	l := tieredLog(t, s, 3)
	s.checkpointRecoveryPoints()
	noError(t, l.AdvanceStart(6))
	settle(s)
	killed(s)
	s = tieredStore(t, mem)
	defer killed(s)
	l = s.Log(testTP)
	if e, end := l.EndOffsetForEpoch(0); e != 0 || end != 6 || l.EpochAt(0) != ids.NoLeaderEpoch {
		t.Errorf("epoch %d ends at %d, and offset 0 has epoch %d", e, end, l.EpochAt(0))
	}
	noError(t, l.TruncateTo(6)) // the leader does not have epoch 2
	if got := l.LatestEpoch(); got != ids.NoLeaderEpoch {
		t.Errorf("the latest epoch is still %d, so the follower would diverge on every fetch", got)
	}
}

func TestTruncationBelowTheLocalStartEmptiesAtTheLogStart(t *testing.T) {
	s := tieredStore(t, vfs.NewMem())
	defer killed(s)
	l := tieredLog(t, s, 5)
	r := uploadedTo(6)
	r.Start = 1
	l.SetRemote(r)
	trimmed(s)

	noError(t, l.TruncateTo(6))
	wantStartOffsets(t, l, 1, 6)
	if l.NeedsRemoteState() || !l.KnowsProducer(0) || l.LatestEpoch() != 2 {
		t.Fatalf("a truncation to the local start has lost state; the epochs are %v", l.Epochs(0, 10))
	}
	noError(t, l.TruncateTo(4))
	if l.EndOffset() != 1 || !l.NeedsRemoteState() {
		t.Errorf("the log ends at %d; needs the remote state: %v", l.EndOffset(), l.NeedsRemoteState())
	}
}

func TestMoveKeepsTheRemoteLogAndItsEpochs(t *testing.T) {
	mem := vfs.NewMem()
	s := tieredStore(t, mem, "/b")
	l := tieredLog(t, s, 5)
	l.SetRemote(uploadedTo(6))
	trimmed(s)
	l = movedTo(t, s, testTP, "/b")
	wantStartOffsets(t, l, 0, 6)
	wantHistory(t, l, 5)
	killed(s)

	s = tieredStore(t, mem.CrashClone(vfs.NoUnsynced, 0), "/b")
	defer killed(s)
	wantHistory(t, reopened(s, uploadedTo(6)), 5)
}

func TestMoveOvertakenByLocalRetentionKeepsTheProducers(t *testing.T) {
	s := tieredStore(t, vfs.NewMem(), "/b")
	defer killed(s)
	l := tieredLog(t, s, 1)
	m := begunMove(t, s, testTP, "/b")
	_, err := m.Copy()
	noError(t, err)
	appendNumbered(t, l, 1, 6)
	l.SetRemote(uploadedTo(6))
	trimmed(s)
	l, err = m.Switch()
	noError(t, errors.Join(err, m.Finish()))
	noError(t, l.TruncateTo(8))
	wantStartOffsets(t, l, 0, 6)
	wantHistory(t, l, 4)
}

func TestExtentsForUploads(t *testing.T) {
	s := tieredStore(t, vfs.NewMem())
	defer killed(s)
	l := createdLog(t, s, testTP)
	if n, err := l.BytesFrom(0); n != 0 || err != nil || l.SealedEnd() != 0 || l.SegmentEnd(0) != 0 {
		t.Fatalf("an empty log has %d bytes: %v", n, err)
	}
	appendNumbered(t, l, 0, 1)
	size := l.SizeBytes()
	cfg := tieredConfig()
	cfg.SegmentBytes = int32(2 * size)
	l.SetConfig(cfg)
	appendNumbered(t, l, 1, 5) // the segments start at 0, 4 and 8

	if l.SealedEnd() != 8 || l.SegmentEnd(3) != 4 || l.SegmentEnd(4) != 8 || l.SegmentEnd(8) != 10 {
		t.Errorf("sealed up to %d; segments end at %d, %d and %d", l.SealedEnd(), l.SegmentEnd(3), l.SegmentEnd(4), l.SegmentEnd(8))
	}
	for o := range ids.Offset(11) {
		if n, err := l.BytesFrom(o); n != (5-int64(o)/2)*size || err != nil {
			t.Errorf("from offset %d there are %d bytes in batches of %d: %v", o, n, size, err)
		}
	}
	if got, want := l.Epochs(3, 6), []epoch.Entry{{Epoch: 1, Start: 3}, {Epoch: 2, Start: 4}}; !slices.Equal(got, want) {
		t.Errorf("the epochs are %v, want %v", got, want)
	}
	if got := l.Epochs(3, 3); got != nil {
		t.Errorf("an empty range has the epochs %v", got)
	}

	cfg.RetentionBytes = 2 * size
	l.SetConfig(cfg)
	for from, want := range map[ids.Offset]ids.Offset{0: 4, 2: 4, 6: 6} {
		if got, err := l.ExpiredBelow(time.Now(), from); got != want || err != nil {
			t.Errorf("from offset %d retention starts the log at %d, want %d: %v", from, got, want, err)
		}
	}
	wantStartOffsets(t, l, 0, 0)
}
