package log

import (
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestLongTailsAreSynced: of a partition whose acknowledgements wait for no disk, a crash has little read again. Such partitions are synced one after the
// other, the longest tail first, and one that is offline takes no turn of another.
func TestLongTailsAreSynced(t *testing.T) {
	const valueBytes = 8 << 20
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/a"))
	short, long, longer := createdLog(t, s, partition("t", 0)), createdLog(t, s, partition("t", 1)), createdLog(t, s, partition("t", 2))
	offline := createdLog(t, s, partition("t", 3))
	fill := func(l *Log, bytes int) {
		for range bytes / valueBytes {
			mustAppend(t, l, batch(1000, 1, valueBytes))
		}
	}
	durable := func(want ...*Log) {
		t.Helper()
		s.flushLongTails(time.Now())
		s.dirs[0].commit.wait()
		for i, l := range []*Log{short, long, longer} {
			if got, want := l.DurableEnd() == l.EndOffset(), slices.Contains(want, l); got != want {
				t.Errorf("partition %d: durable up to %d of %d, want all of it: %v", i, l.DurableEnd(), l.EndOffset(), want)
			}
		}
	}
	fill(short, unsyncedMax-valueBytes)
	fill(long, unsyncedMax)
	fill(longer, unsyncedMax+valueBytes)
	fill(offline, unsyncedMax+2*valueBytes)
	offline.TakeOffline(segment.ErrCorrupt)
	durable(longer)
	durable(longer, long)
	durable(longer, long)
	mustAppend(t, longer, batch(1000, 1, 10))
	durable(long)
	if got := longer.recoveryPoint(); got != longer.EndOffset()-1 {
		t.Errorf("the recovery point is %d, want %d", got, longer.EndOffset()-1)
	}
	if err := s.Delete(partition("t", 3)); err != nil { // which Close would complain of
		t.Fatal(err)
	}
	closedStore(t, s)
}
