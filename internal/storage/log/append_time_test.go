package log

import (
	"testing"

	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// stamped gives a batch its append time, as a topic with message.timestamp.type=LogAppendTime has it.
func stamped(t *testing.T, b record.Batch, nowMs int64) record.Batch {
	t.Helper()
	limits := record.Limits{MaxMessageBytes: 1 << 20, SegmentBytes: 1 << 20, LogAppendTime: true, Now: nowMs}
	b, refused := record.Validate(b, &limits)
	if refused != nil {
		t.Fatal(refused)
	}
	return b
}

// TestAppendTimesNeverFall: a batch that was given its append time before another, and appended after it, has the time of that one.
func TestAppendTimesNeverFall(t *testing.T) {
	l := newTestEnv(t, vfs.NewMem()).create(crashLogConfig())
	for i, c := range []struct{ given, want int64 }{{1005, 1005}, {1000, 1005}, {1006, 1006}} {
		b := stamped(t, storeBatch("x"), c.given)
		a, err := l.AppendAsLeader(b, 0)
		if err != nil || a.TimestampMs != c.want || b.MaxTimestamp() != c.want || !b.CheckCRC() {
			t.Errorf("batch %d: appended at %d, %v, the bytes say %d: want %d", i, a.TimestampMs, err, b.MaxTimestamp(), c.want)
		}
	}
}

// TestRetriesAreToldTheirAppendTime: each of a producer's last batches has its own, also after a restart.
func TestRetriesAreToldTheirAppendTime(t *testing.T) {
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(crashLogConfig())
	for i := range int32(producer.BatchesKept) {
		mustAppend(t, l, stamped(t, idempotent(9, i, 1), 1000+int64(i)))
	}
	lives(t, e, l, func(t *testing.T, l *Log) {
		for i := range int32(producer.BatchesKept) {
			if a := mustAppend(t, l, stamped(t, idempotent(9, i, 1), 2000)); !a.Duplicate || a.TimestampMs != 1000+int64(i) {
				t.Errorf("batch %d once more: %+v", i, a)
			}
		}
	})
}
