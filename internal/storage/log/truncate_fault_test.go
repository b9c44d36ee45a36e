package log

import (
	"syscall"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Retention goes by a segment's largest timestamp, so one that stayed rewound would delete records
// early.
func TestFailedTruncationKeepsTimestamps(t *testing.T) {
	const batches = 10
	survived := 0
	for skip := 0; ; skip++ {
		fault := vfs.NewFault(vfs.NewMem())
		e := newTestEnv(t, fault)
		e.files = segment.NewFileCache(fault, 1) // every step opens its file again
		cfg := DefaultConfig()
		cfg.IndexIntervalBytes = 200
		l := e.create(cfg)
		for n := range int64(batches) {
			mustAppend(t, l, batch(1000+n, 1, 100))
		}
		fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpOpen, vfs.OpRead}, Skip: skip, Times: 1, Err: syscall.EMFILE})
		if l.TruncateTo(5) == nil && l.EndOffset() < batches {
			break
		}
		if l.Err() != nil {
			continue // it failed after the cut
		}
		survived++
		if newest, _ := l.active().MaxTimestamp(); newest.Timestamp != 1000+batches-1 || l.active().FirstTimestamp() != 1000 {
			t.Fatalf("after failure %d the timestamps are %d to %d", skip, l.active().FirstTimestamp(), newest.Timestamp)
		}
		for n := range int64(batches) {
			if o, _, _, _, err := l.OffsetForTimestamp(1000+n, l.EndOffset()); err != nil || o != ids.Offset(n) {
				t.Fatalf("after failure %d timestamp %d is at offset %d: %v", skip, 1000+n, o, err)
			}
		}
	}
	if survived == 0 {
		t.Error("no truncation failed before the cut")
	}
}
