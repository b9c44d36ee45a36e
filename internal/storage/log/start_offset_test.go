package log

import (
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// logOfThreeSegments returns a committed log with one batch of two records in each segment. Each
// batch has a leader epoch and a producer of its own.
func logOfThreeSegments(t *testing.T, e *testEnv) *Log {
	t.Helper()
	cfg := DefaultConfig()
	cfg.SegmentBytes = 1
	l := e.create(cfg)
	for i := range 3 {
		b := record.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = ids.ProducerID(i), 0, 0
		b.Append(1000, nil, []byte("a"))
		b.Append(1000, nil, []byte("b"))
		if _, err := l.AppendAsLeader(b.MustBuild(), ids.LeaderEpoch(i)); err != nil {
			t.Fatal(err)
		}
	}
	l.SetHighWatermark(l.EndOffset())
	return l
}

func wantStartOffsets(t *testing.T, l *Log, start, local ids.Offset) {
	t.Helper()
	if l.StartOffset() != start || l.LocalStartOffset() != local {
		t.Fatalf("the log starts at %d and locally at %d, want %d and %d", l.StartOffset(), l.LocalStartOffset(), start, local)
	}
}

func TestLocalStartOffsetFollowsTheLogStartOffset(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := logOfThreeSegments(t, e)
	wantStartOffsets(t, l, 0, 0)
	if err := l.AdvanceStart(3); err != nil { // inside the second segment
		t.Fatal(err)
	}
	wantStartOffsets(t, l, 3, 3)
	e.closeClean(l)
	l = e.mustOpen(l.Config(), true)
	wantStartOffsets(t, l, 3, 3)
	if err := l.TruncateTo(1); err != nil {
		t.Fatal(err)
	}
	wantStartOffsets(t, l, 1, 1)
	if err := l.TruncateFullyAndStartAt(100); err != nil {
		t.Fatal(err)
	}
	wantStartOffsets(t, l, 100, 100)
}
