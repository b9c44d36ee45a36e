package log

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// copyTestDir copies the files of a directory.
func copyTestDir(t *testing.T, fsys vfs.FS, from, to string) {
	t.Helper()
	names, err := fsys.List(from)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		writeTestFile(t, fsys, filepath.Join(to, name), readTestFile(t, fsys, filepath.Join(from, name)))
	}
}

// compactedLog fills a partition in /a whose first segments retention has dropped, and whose third Kafka's cleaner left
// nothing of. It returns the store, and what is in the log.
func compactedLog(t *testing.T, mem *vfs.Mem) (s *Store, content string) {
	t.Helper()
	s = openedStore(t, crashConfig(mem))
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	for n := range 60 {
		appendValues(t, l, fmt.Sprint(n, strings.Repeat(".", 100)))
	}
	if err := l.AdvanceStart((*l.segments.Load())[2].Base()); err != nil {
		t.Fatal(err)
	}
	emptied := (*l.segments.Load())[2].Base()
	closedStore(t, s)
	for _, suffix := range segment.Suffixes {
		_ = mem.Remove("/a/t-0/" + segment.FileName(emptied, suffix)) // not each is there
	}
	forgetSegmentLists(t, mem)
	s = openedStore(t, crashConfig(mem))
	return s, contentOf(s.Log(partition("t", 0)))
}

// TestCopiedLogsAreKept opens, without the mark of a clean stop, logs of which no checkpoint of the data directory tells, as their
// directories were copied there or the checkpoints were removed. Where they begin, and the gaps in them, are no sign of a crash.
func TestCopiedLogsAreKept(t *testing.T) {
	tp := partition("t", 0)
	for name, prepare := range map[string]func(t *testing.T, mem *vfs.Mem, s *Store){
		"into an empty directory": func(t *testing.T, mem *vfs.Mem, s *Store) {
			closedStore(t, s)
			copyTestDir(t, mem, "/a/t-0", "/new/t-0")
		},
		"into one that was stopped uncleanly": func(t *testing.T, mem *vfs.Mem, s *Store) {
			closedStore(t, s)
			other := openedStore(t, storeConfig(mem, "/new"))
			appendValues(t, createdLog(t, other, partition("other", 0)), "here")
			if err := other.Log(partition("other", 0)).Sync(); err != nil {
				t.Fatal(err)
			}
			other.checkpointRecoveryPoints()
			killed(other)
			copyTestDir(t, mem, "/a/t-0", "/new/t-0")
		},
		"checkpoints removed": func(t *testing.T, mem *vfs.Mem, s *Store) {
			killed(s)
			copyTestDir(t, mem, "/a/t-0", "/new/t-0")
			writeTestFile(t, mem, "/new/meta.properties", readTestFile(t, mem, "/a/meta.properties"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s, want := compactedLog(t, mem)
			prepare(t, mem, s)
			for _, when := range []string{"first", "second"} {
				s := openedStore(t, storeConfig(mem, "/new"))
				l := s.Log(tp)
				if l == nil {
					t.Fatalf("%s start: %v", when, s.Damaged()[tp])
				}
				if got := contentOf(l); got != want {
					t.Errorf("%s start: it holds\n%.200s\nwant\n%.200s", when, got, want)
				}
				s.checkpointRecoveryPoints()
				killed(s)
			}
		})
	}
}

// TestDamageInACopiedLogIsNoTornTail: a batch that has rotted in a log of which the data directory knows nothing costs none of those behind it, however often
// the broker starts.
func TestDamageInACopiedLogIsNoTornTail(t *testing.T) {
	tp := partition("t", 0)
	for name, behind := range map[string]int{"with segments behind it": 3, "in the last segment": 0} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s, _ := compactedLog(t, mem)
			segs := *s.Log(tp).segments.Load()
			closedStore(t, s)
			copyTestDir(t, mem, "/a/t-0", "/new/t-0")
			file := "/new/t-0/" + segment.FileName(segs[len(segs)-1-behind].Base(), segment.LogSuffix)
			content := []byte(readTestFile(t, mem, file))
			content[record.HeaderBytes]++
			writeTestFile(t, mem, file, string(content))
			for range 2 {
				s := openedStore(t, storeConfig(mem, "/new"))
				if err := s.Damaged()[tp]; !errors.Is(err, segment.ErrCorrupt) {
					t.Errorf("damage is %v", err)
				}
				closedStore(t, s)
			}
			for _, s := range segs {
				name := segment.FileName(s.Base(), segment.LogSuffix)
				if size := len(readTestFile(t, mem, "/new/t-0/"+name)); int64(size) != s.Size() {
					t.Errorf("%s has %d bytes left of %d", name, size, s.Size())
				}
			}
		})
	}
}

// TestTornTailOfACopiedLog: what a checkpoint has left beside a tail that no sync had reached does not make damage of it in another data directory.
func TestTornTailOfACopiedLog(t *testing.T) {
	mem, tp := vfs.NewMem(), partition("t", 0)
	s := openedStore(t, storeConfig(mem, "/a"))
	l := createdLog(t, s, tp)
	for _, value := range []string{"first", "second"} {
		s.checkpointRecoveryPoints()
		appendValues(t, l, value)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	torn := l.SizeBytes()
	appendValues(t, l, "torn", "not synced")
	l.active().snapshotAt = -snapshotEveryBytes
	s.checkpointRecoveryPoints()
	killed(s)
	copyTestDir(t, mem, "/a/t-0", "/new/t-0")
	if err := flip(mem, "/new/t-0/"+segment.FileName(0, segment.LogSuffix), torn+record.HeaderBytes); err != nil {
		t.Fatal(err)
	}
	s = openedStore(t, storeConfig(mem, "/new"))
	if err := s.Damaged()[tp]; err != nil {
		t.Fatal(err)
	}
	wantValues(t, s.Log(tp), "first", "second")
	closedStore(t, s)
}

// The first start on a directory of Apache Kafka that was not stopped cleanly may be killed at any time, and so may the one after it. What
// Kafka's compaction left is there in the next one.
func TestKilledFirstStartsOnKafkasDirectory(t *testing.T) {
	tp, mem := partition("t", 0), vfs.NewMem()
	s, want := compactedLog(t, mem)
	closedStore(t, s)
	if err := mem.Remove("/a/" + cleanShutdownFile); err != nil {
		t.Fatal(err)
	}
	writeTestFile(t, mem, "/a/"+metaPropertiesFile, fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\n", testCluster, testNode))
	writeTestFile(t, mem, "/a/"+recoveryPointCheckpoint, "0\n1\nt 0 1\n")
	fault := vfs.NewFault(mem)
	disks := []*vfs.Mem{mem}
	fault.SetHook(func(vfs.Event) { disks = append(disks, mem.CrashClone(vfs.AllUnsynced, 0)) })
	killed(openedStore(t, compactStoreConfig(fault)))
	fault.SetHook(nil)
	for i, disk := range disks {
		for _, when := range []string{"second", "third"} {
			s := openedStore(t, compactStoreConfig(disk))
			l := s.Log(tp)
			if l == nil {
				t.Fatalf("disk %d of %d, %s start: %v", i, len(disks), when, s.Damaged()[tp])
			}
			if got := contentOf(l); got != want {
				t.Fatalf("disk %d of %d, %s start: it holds\n%.200s\nwant\n%.200s", i, len(disks), when, got, want)
			}
			killed(s)
		}
	}
}

// A cleaning that gets through a part of such a log, for want of room for keys, leaves what tells that a gap behind that part is no sign of a
// crash.
func TestPartialCleaningKeepsLateGaps(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, compactStoreConfig(mem))
	l, err := s.Create(partition("t", 0), testTopicID("t"), cutConfig())
	if err != nil {
		t.Fatal(err)
	}
	for n := range 60 {
		mustAppend(t, l, kv(fmt.Sprintf("%d=%s", n, strings.Repeat(".", 100))))
	}
	segs := *l.segments.Load()
	emptied := segs[len(segs)-3]
	closedStore(t, s)
	for _, suffix := range segment.Suffixes {
		_ = mem.Remove(emptied.Path(suffix)) // not each is there
	}
	forgetSegmentLists(t, mem)
	s = openedStore(t, compactStoreConfig(mem))
	l = s.Log(l.tp)
	want := contentOf(l)
	l.SetHighWatermark(l.EndOffset())
	limits := plenty()
	limits.mapBytes = 10 * compact.KeyEntryBytes
	if stats, cleaned, err := cleanOnce(l, limits); err != nil || !cleaned || stats.to >= emptied.Base() {
		t.Fatalf("cleaned %v up to %d: %v", cleaned, stats.to, err)
	}
	killed(s)
	_ = mem.Remove("/a/" + recoveryPointCheckpoint) // there may be none yet
	s = openedStore(t, compactStoreConfig(mem))
	defer killed(s)
	if got := contentOf(s.Log(l.tp)); got != want {
		t.Errorf("it ends at offset %d, want %d, and holds %d bytes, want %d", s.Log(l.tp).EndOffset(), l.EndOffset(), len(got), len(want))
	}
}

// oldEntry is a record of message format v0 or v1, without a key.
func oldEntry(magic byte, offset int64, value string) string {
	message := []byte{magic, 0}
	if magic == 1 {
		message = binary.BigEndian.AppendUint64(message, 1_500_000_000_000)
	}
	message = binary.BigEndian.AppendUint32(message, math.MaxUint32)
	message = binary.BigEndian.AppendUint32(message, uint32(len(value)))
	message = append(message, value...)
	entry := binary.BigEndian.AppendUint64(nil, uint64(offset))
	entry = binary.BigEndian.AppendUint32(entry, uint32(4+len(message)))
	entry = binary.BigEndian.AppendUint32(entry, crc32.ChecksumIEEE(message))
	return string(append(entry, message...))
}

// TestOldMessageFormatIsRefused: such logs stay as they are, and what only looks like one is a torn tail.
func TestOldMessageFormatIsRefused(t *testing.T) {
	whole := oldEntry(0, 7, "x") + oldEntry(0, 8, strings.Repeat("y", 100))
	damaged := []byte(oldEntry(1, 1, strings.Repeat("z", 100)))
	damaged[50]++
	batch := storeBatch("first")
	for name, test := range map[string]struct {
		base    ids.Offset
		content string
		clean   bool // the directory
		refused bool
	}{
		"v0":                        {0, whole, false, true},
		"v0 after a clean stop":     {0, whole, true, true},
		"v0 above a lost start":     {7, whole, false, true},
		"v1":                        {0, oldEntry(1, 0, "x"), false, true},
		"v1 behind a batch":         {0, string(batch) + oldEntry(1, 1, "x"), false, true},
		"a torn tail with magic v1": {0, string(batch) + string(damaged), false, false},
		"a tail that ends early":    {0, string(batch) + oldEntry(1, 1, "x")[:30], false, false},
	} {
		t.Run(name, func(t *testing.T) {
			mem, file := vfs.NewMem(), "/a/t-0/"+segment.FileName(test.base, segment.LogSuffix)
			closedStore(t, openedStore(t, storeConfig(mem, "/a")))
			writeTestFile(t, mem, file, test.content)
			if !test.clean {
				if err := mem.Remove("/a/" + cleanShutdownFile); err != nil {
					t.Fatal(err)
				}
			}
			for range 2 {
				s := openedStore(t, storeConfig(mem, "/a"))
				err := s.Damaged()[partition("t", 0)]
				if refused := err != nil && strings.Contains(err.Error(), "message format v"); refused != test.refused {
					t.Errorf("the log's damage: %v", err)
				}
				closedStore(t, s)
			}
			if kept := readTestFile(t, mem, file) == test.content; kept != test.refused {
				t.Errorf("the file is as it was: %v", kept)
			}
		})
	}
}
