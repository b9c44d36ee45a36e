package log

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Whatever a recovery point says is checked has its indexes on the disk, names and all: an index
// that is made again at the next start is not durable when a second crash comes.
func TestRecoveryPointHasItsIndexesNamed(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, storeConfig(mem, "/d"))
	defer closedStore(t, s)
	l := createdLog(t, s, partition("t", 0))
	checkpointed := func(value string) {
		t.Helper()
		appendValues(t, l, value)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		s.checkpointRecoveryPoints()
	}
	checkpointed("a") // writes the leader epochs, which syncs the directory too; the next one does not
	cfg := DefaultConfig()
	cfg.SegmentBytes = 1
	l.SetConfig(cfg)
	checkpointed("b")
	cut := mem.CrashClone(vfs.NoUnsynced, 0)
	if m, err := readOffsetCheckpoint(cut, "/d", recoveryPointCheckpoint); err != nil || m[l.tp] != 2 {
		t.Fatal("the recovery point is not 2:", m, err)
	}
	for _, base := range []ids.Offset{0, 1} {
		for _, suffix := range []string{segment.LogSuffix, segment.IndexSuffix, segment.TimeIndexSuffix} {
			if _, err := cut.Stat("/d/t-0/" + segment.FileName(base, suffix)); err != nil {
				t.Error(err)
			}
		}
	}
}

// The entries of the two indexes of a segment that was not synced can be lost apart: a time index that ends before the
// offset index does says nothing of the batches between.
func TestTimeIndexThatEndsBeforeTheOffsetIndex(t *testing.T) {
	cfg := DefaultConfig()
	cfg.IndexIntervalBytes = 0
	const batches = 8
	for kept := range batches {
		mem := vfs.NewMem()
		env := newTestEnv(t, mem)
		l := env.create(cfg)
		for i := range batches {
			mustAppend(t, l, batch(int64(1000+i), 1, 10))
		}
		rolling := cfg
		rolling.SegmentBytes = 1
		l.SetConfig(rolling)
		mustAppend(t, l, batch(500, 1, 10))
		if _, err := l.syncFiles(); err != nil {
			t.Fatal(err)
		}
		times, err := mem.OpenExisting(l.dir + "/" + segment.FileName(0, segment.TimeIndexSuffix))
		if err != nil {
			t.Fatal(err)
		}
		if err := times.Truncate(int64(kept * timeEntryBytes)); err != nil {
			t.Fatal(err)
		}
		env.recovery = batches
		l = env.mustOpen(cfg, false)
		for i := range batches {
			off, _, _, found, err := l.OffsetForTimestamp(int64(1000+i), l.EndOffset())
			if err != nil || !found || off != ids.Offset(i) {
				t.Errorf("%d entries left: time %d is found at %d, %v, %v", kept, 1000+i, off, found, err)
			}
		}
	}
}

// Apache Kafka before 4.1 wrote one entry for all batches of an append: the last offset of all at the position of the first. Its cleaner took that of the
// last record that it kept, which may be below the end of the batch.
func TestIndexOfAppendsOfSeveralBatches(t *testing.T) {
	const batches, together, records = 12, 3, 2
	cfg := DefaultConfig()
	cfg.IndexIntervalBytes = 0
	for _, c := range []struct {
		sealed bool
		gone   int // records at the end of each batch
	}{{true, 0}, {false, 0}, {true, 1}} {
		mem := vfs.NewMem()
		env := newTestEnv(t, mem)
		l := env.create(cfg)
		var kafkas []byte
		var positions []int64
		for i := range batches {
			positions = append(positions, l.SizeBytes())
			last := int(mustAppend(t, l, batch(int64(1000+i), records, 10)).LastOffset)
			if i%together == together-1 {
				kafkas = append(kafkas, offsetEntry(uint32(last-c.gone), uint32(positions[i+1-together]))...)
			}
		}
		if c.sealed {
			seal(t, l)
		}
		env.closeClean(l)
		if err := mem.Remove(l.dir + "/" + segment.FileName(0, segment.IndexSuffix)); err != nil {
			t.Fatal(err)
		}
		writeTestFile(t, mem, l.dir+"/"+segment.FileName(0, segment.IndexSuffix), string(kafkas))
		l = env.mustOpen(cfg, true)
		mustAppend(t, l, batch(2000, 1, 10))
		seg := (*l.segments.Load())[0]
		if err := seg.FlushIndexes(); err != nil {
			t.Fatal(err)
		}
		wantRisingOffsetIndex(t, l, seg)
		h, err := seg.Open()
		if err != nil {
			t.Fatal(err)
		}
		defer h.Release()
		sc := segment.NewScanner(h, seg.Size())
		defer sc.Close()
		for o := range batches * records {
			seg.ForgetPositions()
			if at, err := seg.PositionOf(sc, ids.Offset(o)); err != nil || at != positions[o/records] {
				t.Errorf("%+v: offset %d is found at byte %d, not %d: %v", c, o, at, positions[o/records], err)
			}
		}

		within := ids.Offset(2*together*records - 1) // where a batch has its last record
		if err := l.TruncateTo(within); err != nil || l.EndOffset() != within-1 {
			t.Errorf("%+v: cut at offset %d the log ends at %d: %v", c, within, l.EndOffset(), err)
		}
	}
}

// TestZerosAreNoIndexEntry: a power cut may keep the size of an offset index and not its bytes. Once the log is cut behind its first batch,
// that is found by its time all the same.
func TestZerosAreNoIndexEntry(t *testing.T) {
	mem := vfs.NewMem()
	env := newTestEnv(t, mem)
	l := env.create(DefaultConfig())
	mustAppend(t, l, batch(1000, 1, 10))
	mustAppend(t, l, batch(1001, 1, 10))
	l.closeAbrupt()
	l = env.mustOpen(DefaultConfig(), false)
	env.recovery = l.recoveryPoint()
	l.closeAbrupt()
	writeTestFile(t, mem, l.dir+"/"+segment.FileName(0, segment.IndexSuffix), string(make([]byte, offsetEntryBytes)))
	l = env.mustOpen(DefaultConfig(), false)
	if err := l.TruncateTo(1); err != nil {
		t.Fatal(err)
	}
	if o, _, _, found, err := l.OffsetForTimestamp(1000, 1); o != 0 || !found || err != nil {
		t.Errorf("the record at 0 is found at %d, %v", o, err)
	}
}

// wantRisingOffsetIndex checks that the entries of a segment's flushed offset index strictly
// increase and point into the log.
func wantRisingOffsetIndex(t *testing.T, l *Log, seg *logSegment) {
	t.Helper()
	indexBytes, _, err := seg.IndexSizes()
	if err != nil {
		t.Fatal(err)
	}
	content, err := vfs.ReadFile(l.env.fs, seg.Path(segment.IndexSuffix), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	lastOffset, lastPosition := int64(-1), int64(-1)
	for e := range slices.Chunk(content[:indexBytes], offsetEntryBytes) {
		offset, position := int64(binary.BigEndian.Uint32(e)), int64(binary.BigEndian.Uint32(e[4:]))
		if offset <= lastOffset || position <= lastPosition || offset+position == 0 ||
			offset >= int64(l.EndOffset()) || position >= seg.Size() {
			t.Errorf("entry (%d, %d) follows (%d, %d)", offset, position, lastOffset, lastPosition)
		}
		lastOffset, lastPosition = offset, position
	}
}
