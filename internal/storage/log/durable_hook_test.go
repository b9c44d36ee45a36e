package log

import (
	"sync"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// A store can be syncing a log that it has opened when the log's partition sets the hook. The race
// detector checks the overlap.
func TestOnDurableIsSetDuringASync(t *testing.T) {
	l := newTestEnv(t, vfs.NewMem()).create(DefaultConfig())
	mustAppend(t, l, kv("a=1"))
	var syncer sync.WaitGroup
	syncer.Go(func() {
		if _, err := l.syncFiles(); err != nil {
			t.Error(err)
		}
	})
	var reported ids.Offset
	l.OnDurable(func(end ids.Offset) { reported = end })
	syncer.Wait()

	mustAppend(t, l, kv("a=2"))
	if _, err := l.syncFiles(); err != nil || reported != 2 {
		t.Fatalf("the hook got offset %d, want 2; error: %v", reported, err)
	}
}
