package log

import (
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// tieredConfig puts each batch into a segment of its own, and keeps nothing that is uploaded.
func tieredConfig() Config {
	cfg := DefaultConfig()
	cfg.SegmentBytes = 1
	cfg.FileDeleteDelayMs = 0
	cfg.Tiered = true
	cfg.RetentionMs = -1
	cfg.LocalRetentionMs = -1
	cfg.LocalRetentionBytes = 0
	return cfg
}

// tieredStore opens a store that may delete uploaded segments. Like a broker's, it does not know at
// open which logs are tiered.
func tieredStore(t testing.TB, fsys vfs.FS, dirs ...string) *Store {
	t.Helper()
	cfg := withManifests(storeConfig(fsys, append([]string{"/a"}, dirs...)...))
	cfg.MayDeleteUploaded = func() bool { return true }
	return openedStore(t, cfg)
}

// tieredLog creates a synced and committed log of n batches. Batch i has the offsets 2i and 2i+1,
// leader epoch i and producer i.
func tieredLog(t testing.TB, s *Store, n int) *Log {
	t.Helper()
	l := createdLog(t, s, testTP)
	l.SetConfig(tieredConfig())
	appendNumbered(t, l, 0, n)
	settle(s)
	return l
}

func appendNumbered(t testing.TB, l *Log, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		b := record.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = ids.ProducerID(i), 0, 0
		b.Append(time.Now().UnixMilli(), nil, []byte("a"))
		b.Append(time.Now().UnixMilli(), nil, []byte("b"))
		if _, err := l.AppendAsLeader(b.MustBuild(), ids.LeaderEpoch(i)); err != nil {
			t.Fatal(err)
		}
	}
	l.SetHighWatermark(l.EndOffset())
}

// uploadedTo describes the remote log of a tieredLog whose offsets below end are uploaded.
func uploadedTo(end ids.Offset) Remote {
	return Remote{Attached: true, End: end, LastEpoch: ids.LeaderEpoch((end - 1) / 2)}
}

// settle waits for the syncs that have been requested.
func settle(s *Store) {
	for _, d := range s.dirs {
		d.commit.wait()
	}
}

// trimmed runs two rounds of trimming. The second finds the sync that the first may have requested.
func trimmed(s *Store) {
	for range 2 {
		settle(s)
		s.trimDue(time.Now())
	}
}

// reopened returns the log of a store that was just opened, after what its owner would tell it.
func reopened(s *Store, r Remote) *Log {
	l := s.Log(testTP)
	l.SetConfig(tieredConfig())
	l.SetRemote(r)
	return l
}

// wantHistory checks that a log knows the epochs and the producers of the first n numbered batches.
func wantHistory(t testing.TB, l *Log, n int) {
	t.Helper()
	for i := range n {
		if got := l.EpochAt(ids.Offset(2 * i)); got != ids.LeaderEpoch(i) {
			t.Fatalf("offset %d has epoch %d, want %d", 2*i, got, i)
		}
		if !l.KnowsProducer(ids.ProducerID(i)) {
			t.Fatalf("producer %d is forgotten", i)
		}
	}
}

func continuesRemote(t testing.TB, l *Log) bool {
	t.Helper()
	continues, err := l.ContinuesRemote()
	noError(t, err)
	return continues
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cutDuringSyncs is cutDuring for an f whose changes are made by several goroutines. It also returns
// the disks that a killed process leaves, and one from after f.
func cutDuringSyncs(mem *vfs.Mem, fault *vfs.Fault, f func()) (disks []*vfs.Mem) {
	var mu sync.Mutex
	fault.SetHook(func(vfs.Event) {
		mu.Lock()
		defer mu.Unlock()
		for _, what := range []vfs.Unsynced{vfs.NoUnsynced, vfs.AllUnsynced, vfs.SomeUnsynced, vfs.SomeUnsynced} {
			disks = append(disks, mem.CrashClone(what, uint64(len(disks))))
		}
	})
	f()
	fault.SetHook(nil)
	mu.Lock()
	defer mu.Unlock()
	return append(disks, mem.CrashClone(vfs.NoUnsynced, 0))
}
