package remoteclean

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	never      = math.MaxInt64
	noProducer = ids.NoProducerID
)

// entry is a record. A tombstone has an empty value.
type entry struct {
	offset     ids.Offset
	key, value string
	timestamp  int64
}

// fixture is a partition's leader: it appends to a log in memory, uploads it, and runs passes.
type fixture struct {
	t          *testing.T
	memory     *objstore.Memory
	faulty     *objstore.Faulty
	bucket     *bucket.Bucket
	manifest   *bucket.Manifest
	generation int64
	cfg        Config
	nowMs      int64
	codec      record.Codec

	end       ids.Offset
	local     []record.Batch // not uploaded yet
	producers producer.State // at the end of the remote log
	open      map[ids.ProducerID][]entry
	committed []entry // everything that a consumer may ever see
	aborted   []segment.AbortedTxn
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{
		t:        t,
		memory:   objstore.NewMemory(),
		manifest: bucket.EmptyManifest(bucket.Partition{Topic: ids.TopicID{1}}, 0),
		cfg:      Config{MinCleanableRatio: 0.5, DeleteRetentionMs: 800, MaxCompactionLagMs: never, MapBytes: 1 << 20},
		nowMs:    1_000_000,
		open:     map[ids.ProducerID][]entry{},
	}
	f.faulty = objstore.NewFaulty(f.memory)
	f.forget()
	return f
}

// forget empties the cache, as a new leader would find it.
func (f *fixture) forget() { f.bucket = bucket.New(f.faulty, 8<<20) }

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// write appends a batch of records like "key=value", or "key=" for a tombstone. With a producer it
// belongs to that producer's transaction.
func (f *fixture) write(p ids.ProducerID, pairs ...string) { f.writeAt(f.nowMs, p, pairs...) }

func (f *fixture) writeAt(timestamp int64, p ids.ProducerID, pairs ...string) {
	b := record.NewBuilder()
	b.BaseOffset = f.end
	if p != noProducer {
		b.ProducerID = p
		b.ProducerEpoch = 0
		b.BaseSequence = 0
		b.Transactional = true
	}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		b.Append(timestamp, []byte(key), append([]byte(nil), value...))
		e := entry{offset: f.end, key: key, value: value, timestamp: timestamp}
		if p == noProducer {
			f.committed = append(f.committed, e)
		} else {
			f.open[p] = append(f.open[p], e)
		}
		f.end++
	}
	batch, err := b.Build(f.codec)
	f.must(err)
	f.local = append(f.local, slices.Clone(batch))
}

func (f *fixture) endTxn(p ids.ProducerID, commit bool) {
	if commit {
		f.committed = append(f.committed, f.open[p]...)
		slices.SortFunc(f.committed, func(a, b entry) int { return int(a.offset - b.offset) })
	} else if len(f.open[p]) > 0 {
		f.aborted = append(f.aborted, segment.AbortedTxn{ProducerID: p, FirstOffset: f.open[p][0].offset, LastOffset: f.end})
	}
	delete(f.open, p)
	marker := record.EndTxnMarker{ProducerID: p, Commit: commit}.Build(f.nowMs)
	marker.SetBaseOffset(f.end)
	f.local = append(f.local, marker)
	f.end++
}

// upload uploads the local batches as one segment.
func (f *fixture) upload() { f.uploadEach(len(f.local)) }

// uploadEach commits one segment for each count, of that many batches or up to the last stable offset.
func (f *fixture) uploadEach(counts ...int) {
	stable := f.end
	for _, entries := range f.open {
		stable = min(stable, entries[0].offset)
	}
	e := f.edit()
	for _, count := range counts {
		built := bucket.NewBuilder(e.Manifest().End)
		built.BlockBytes = 250
		var data []byte
		for ; count > 0 && len(f.local) > 0 && f.local[0].BaseOffset() < stable; count-- {
			b := f.local[0]
			f.local = f.local[1:]
			f.must(built.Add(b))
			f.producers.Update(b, b.BaseOffset())
			data = append(data, b...)
		}
		if len(data) > 0 {
			s, err := e.PutSegment(f.t.Context(), built, bytes.NewReader(data), f.aborted, f.nowMs)
			f.must(err)
			f.must(e.Append(s, nil, f.producers.Snapshot(s.End).Content))
		}
	}
	f.must(f.commit(e))
}

func (f *fixture) trim(start ids.Offset) {
	e := f.edit()
	f.must(e.TrimBelow(f.t.Context(), start))
	f.must(f.commit(e))
}

func (f *fixture) edit() *bucket.Edit { return f.bucket.Edit(f.manifest, f.generation+1) }

// commit commits an edit if it has changed, and deletes its garbage at once.
func (f *fixture) commit(e *bucket.Edit) error {
	if !e.Changed() {
		return nil
	}
	m, err := e.Write(f.t.Context())
	if err != nil {
		return err
	}
	f.manifest = m
	f.generation++
	for _, key := range e.Garbage().Keys {
		f.memory.Remove(key)
	}
	return nil
}

func (f *fixture) step(p *Pass) (done bool, err error) {
	e := f.edit()
	done, err = p.Step(f.t.Context(), e, f.nowMs)
	if err != nil {
		return false, err
	}
	return done, f.commit(e)
}

// pass runs a whole pass, and returns the number of its steps.
func (f *fixture) pass() int {
	f.t.Helper()
	p := NewPass(f.cfg, f.nowMs)
	for steps := 1; steps < 10_000; steps++ {
		done, err := f.step(p)
		f.must(err)
		f.check()
		if done {
			return steps
		}
	}
	f.t.Fatal("the pass does not end")
	return 0
}

func (f *fixture) dueMs() int64 {
	f.t.Helper()
	dueMs, err := DueMs(f.t.Context(), f.bucket, f.manifest, f.cfg, f.nowMs)
	f.must(err)
	return dueMs
}

// settle lets the partition be idle, and runs every pass when it is due.
func (f *fixture) settle() {
	f.t.Helper()
	for range 1000 {
		dueMs := f.dueMs()
		if dueMs == never {
			return
		}
		f.nowMs = max(f.nowMs, dueMs)
		f.pass()
	}
	f.t.Fatalf("passes never stop being due; the log has %+v", f.manifest.Compaction)
}

func (f *fixture) segments() (all []bucket.Segment) {
	for s, err := range f.bucket.Segments(f.t.Context(), f.manifest, 0) {
		f.must(err)
		all = append(all, s)
	}
	return all
}

// isStored reports whether any object contains a text.
func (f *fixture) isStored(text string) bool {
	return slices.ContainsFunc(f.memory.Objects(""), func(o objstore.Object) bool {
		return bytes.Contains(f.memory.Content(o.Key), []byte(text))
	})
}
