package log

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestTransactionModel has retention, DeleteRecords, truncation, compaction and restarts cut through
// open, committed and aborted transactions, while the high watermark lags. After each step it
// compares the last stable offset, and what a read_committed consumer sees, with a list of
// everything that was appended and not truncated.
func TestTransactionModel(t *testing.T) {
	for seed := range *modelSeeds {
		synctest.Test(t, func(t *testing.T) {
			m := newTxnModel(t, uint64(seed))
			for range 200 {
				m.step()
				m.check()
			}
		})
	}
}

// txnModelEntry is a batch of one record. Every record has its own key, so compaction removes only
// aborted records and markers.
type txnModelEntry struct {
	producer       ids.ProducerID // NoProducerID outside of a transaction
	marker, commit bool
	key            string
}

type txnModel struct {
	t   *testing.T
	rng *rand.Rand
	env *testEnv
	log *Log

	entries   []txnModelEntry // by offset, the deleted ones too
	cleanedTo ids.Offset      // the end of the log at the last compaction
	loadedAt  ids.Offset      // the end of the log when its producers were last loaded from disk
	synced    bool            // after every step, so that no producer snapshot is lost
	trace     []string
}

func newTxnModel(t *testing.T, seed uint64) *txnModel {
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.RetentionBytes, cfg.RetentionMs = 400, 1000, -1
	cfg.CompactPolicy, cfg.DeleteRetentionMs, cfg.MinCleanableRatio = seed%2 == 0, 10_000, 0
	m := &txnModel{t: t, rng: rand.New(rand.NewPCG(seed, 3)), env: newTestEnv(t, vfs.NewMem()), synced: seed%4 < 2}
	m.log = m.env.create(cfg)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("seed %d:\n%s", seed, strings.Join(m.trace[max(0, len(m.trace)-40):], "\n"))
		}
	})
	return m
}

func (m *txnModel) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// between returns an offset from lo to hi, both included.
func (m *txnModel) between(lo, hi ids.Offset) ids.Offset {
	return lo + ids.Offset(m.rng.Int64N(int64(hi-lo)+1))
}

func (m *txnModel) step() {
	l := m.log
	for _, op := range []struct {
		oneIn int
		name  string
		run   func()
	}{
		{20, "truncate", m.truncate},
		{40, "delete records", func() { m.must(l.AdvanceStart(m.between(l.StartOffset(), l.HighWatermark()))) }},
		{20, "retention", func() { m.must(l.deleteOldSegments(time.Now())) }},
		{20, "remove files", func() { m.must(l.removeDropped(noDelay())) }},
		{20, "compact", m.compact},
		{12, "restart", m.restart},
		{10, "replicate all", func() { l.SetHighWatermark(l.EndOffset()) }},
		{10, "replicate some", func() { l.SetHighWatermark(m.between(l.HighWatermark(), l.EndOffset())) }},
		{4, "marker", func() { m.append(txnModelEntry{marker: true, commit: m.rng.IntN(2) == 0}) }},
		{1, "record", func() { m.append(txnModelEntry{key: fmt.Sprint("k", len(m.trace))}) }},
	} {
		if m.rng.IntN(op.oneIn) == 0 {
			m.trace = append(m.trace, fmt.Sprintf("start %d, high watermark %d, end %d: %s", l.StartOffset(), l.HighWatermark(), l.EndOffset(), op.name))
			op.run()
			break
		}
	}
	if m.synced {
		m.sync()
	}
}

func (m *txnModel) sync() {
	_, err := m.log.syncFiles()
	m.must(err)
}

func (m *txnModel) note(detail any) { m.trace[len(m.trace)-1] += fmt.Sprintf(" %+v", detail) }

// append gives the entry to one of three producers. Some records belong to none.
func (m *txnModel) append(e txnModelEntry) {
	e.producer = ids.ProducerID(m.rng.IntN(3))
	if !e.marker && m.rng.IntN(4) == 0 {
		e.producer = ids.NoProducerID
	}
	m.note(e)
	m.entries = append(m.entries, e)
	if e.marker {
		mustAppend(m.t, m.log, endTxn(e.producer, e.commit))
		return
	}
	b := record.NewBuilder()
	if e.producer != ids.NoProducerID {
		b.ProducerID, b.ProducerEpoch, b.Transactional = e.producer, 0, true
	}
	mustAppend(m.t, m.log, kvOf(b, e.key+"=v"))
}

// truncate mostly stays above the high watermark, and otherwise acts as after an unclean election.
// It spares the markers that compaction may have acted on: the next marker has a random outcome,
// whereas a coordinator never changes its decision.
func (m *txnModel) truncate() {
	floor := m.log.HighWatermark()
	if m.rng.IntN(3) == 0 {
		floor = m.log.StartOffset()
	}
	o := m.between(max(floor, m.cleanedTo), m.log.EndOffset())
	m.note(o)
	m.must(m.log.TruncateTo(o))
	m.entries, m.loadedAt = m.entries[:o], o
}

func (m *txnModel) compact() {
	if !m.log.Config().CompactPolicy {
		return
	}
	time.Sleep(6 * time.Second) // the markers of every other compaction expire
	m.sync()
	m.env.serves = true
	_, _, err := cleanOnce(m.log, plenty())
	m.env.serves = false
	m.must(err)
	m.cleanedTo = m.log.EndOffset()
}

func (m *txnModel) restart() {
	l, how := m.log, []string{"closed", "killed", "power cut"}[m.rng.IntN(3)]
	m.note(how)
	switch how {
	case "closed":
		m.env.closeClean(l)
	case "killed":
		l.closeAbrupt()
	case "power cut":
		m.sync()
		l.closeAbrupt()
		mem := m.env.fs.(*vfs.Mem).CrashClone(vfs.NoUnsynced, 0)
		m.env.fs, m.env.files = mem, segment.NewFileCache(mem, 16)
	}
	m.log = m.env.mustOpen(l.Config(), how == "closed")
	m.log.SetHighWatermark(l.HighWatermark())
	m.loadedAt = l.EndOffset()
}

// markerOf returns the offset of the marker that ends the transaction of a record, or NoOffset.
func (m *txnModel) markerOf(o ids.Offset) ids.Offset {
	i := slices.IndexFunc(m.entries[o:], func(e txnModelEntry) bool { return e.marker && e.producer == m.entries[o].producer })
	if i < 0 {
		return ids.NoOffset
	}
	return o + ids.Offset(i)
}

// stableIf returns the last stable offset if only the records from start on, and the markers below
// end, count.
func (m *txnModel) stableIf(start, end ids.Offset) ids.Offset {
	for o := start; o < m.log.HighWatermark(); o++ {
		if marker := m.markerOf(o); m.entries[o].producer != ids.NoProducerID && (marker < 0 || marker >= end && marker != o) {
			return max(o, m.log.StartOffset())
		}
	}
	return m.log.HighWatermark()
}

func (m *txnModel) check() {
	l := m.log
	if int(l.EndOffset()) != len(m.entries) {
		m.t.Fatalf("the log ends at %d, want %d", l.EndOffset(), len(m.entries))
	}
	// A log that is loaded may be more stable than it was, in two ways that show no open or aborted
	// record. A producer snapshot does not tell whether a marker is replicated, as in Apache Kafka.
	// And without the snapshot, a transaction begins at its first record that was not deleted.
	stable, hw, known := l.LastStableOffset(), l.HighWatermark(), l.StartOffset()
	if m.synced {
		known = 0
	}
	if lo, hi := m.stableIf(0, hw), m.stableIf(known, max(hw, m.loadedAt)); stable < lo || stable > hi {
		m.t.Fatalf("the last stable offset is %d, want %d to %d", stable, lo, hi)
	}
	var want []string
	for o := l.StartOffset(); o < stable; o++ {
		if e := m.entries[o]; !e.marker && (e.producer == ids.NoProducerID || m.entries[m.markerOf(o)].commit) {
			want = append(want, fmt.Sprintf("%d %s=v", o, e.key))
		}
	}
	got, err := visible(l, int32(1+m.rng.IntN(500)))
	m.must(err)
	if !slices.Equal(got, want) {
		m.t.Fatalf("a consumer sees\n%q, want\n%q", got, want)
	}
}
