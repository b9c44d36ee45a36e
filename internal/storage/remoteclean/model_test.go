package remoteclean

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const modelProducers = 3

// TestModel interleaves the steps of passes with transactions, uploads, trims, failed requests and
// new leaders. Afterwards the partition is idle, and all that was overwritten, deleted or aborted
// must leave the bucket.
func TestModel(t *testing.T) {
	seeds := 120
	if testing.Short() {
		seeds = 20
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{fixture: newFixture(t), random: rand.New(rand.NewPCG(seed, 0))}
			m.cfg.SegmentBytes = pick[int64](m.random, 150, 400, 1500, 1<<20)
			m.cfg.MapBytes = pick[int64](m.random, 3, 8, 1000) * compact.KeyEntryBytes
			m.cfg.DeleteRetentionMs = pick[int64](m.random, 0, 80, 800)
			m.cfg.MinCompactionLagMs = pick[int64](m.random, 0, 0, 100)
			m.cfg.MaxCompactionLagMs = 500
			m.cfg.MergeSpanMs = pick[int64](m.random, 0, 0, 300)
			m.codec = pick(m.random, record.None, record.None, record.Snappy)
			for range 300 {
				m.act()
			}
			m.finish()
		})
	}
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

type model struct {
	*fixture
	random  *rand.Rand
	running *Pass
	values  []string // all that were written
}

func (m *model) act() {
	p := ids.ProducerID(m.random.IntN(modelProducers))
	switch n := m.random.IntN(100); {
	case n < 30:
		m.writeRandom(pick(m.random, p, noProducer))
	case n < 45:
		m.endTxn(p, m.random.IntN(2) == 0)
	case n < 57:
		m.uploadEach(1+m.random.IntN(3), m.random.IntN(8))
	case n < 58:
		m.trim(min(m.manifest.End, m.manifest.Start+ids.Offset(m.random.IntN(20))))
	case n < 60:
		m.running = nil
		m.forget()
	case n < 70:
		m.nowMs += m.random.Int64N(200)
	default:
		m.stepWithFaults()
	}
}

func (m *model) writeRandom(p ids.ProducerID) {
	var pairs []string
	for range 1 + m.random.IntN(4) {
		pair := fmt.Sprintf("<key %d>=", m.random.IntN(16))
		if m.random.IntN(4) > 0 {
			m.values = append(m.values, fmt.Sprintf("<value %d>", len(m.values)))
			pair += m.values[len(m.values)-1]
		}
		pairs = append(pairs, pair)
	}
	m.writeAt(pick(m.random, m.nowMs, m.nowMs, m.nowMs, record.NoTimestamp, 1<<50, 1000), p, pairs...)
}

func (m *model) stepWithFaults() {
	if m.running == nil {
		m.running = NewPass(m.cfg, m.nowMs)
	}
	if m.random.IntN(6) == 0 {
		m.failRequest(m.random.IntN(10), m.random.IntN(2) == 0)
	}
	purged := m.manifest.Purged
	done, err := m.step(m.running)
	m.faulty.SetHook(nil)
	if !errors.Is(err, objstore.ErrInjected) {
		m.must(err)
	}
	if done || err != nil {
		m.running = nil
	}
	if m.manifest.Purged < purged {
		m.t.Fatalf("the purged offset fell from %d to %d", purged, m.manifest.Purged)
	}
	m.check()
}

// failRequest fails the request that follows n others.
func (f *fixture) failRequest(n int, applied bool) {
	f.faulty.SetHook(func(objstore.Op, string) objstore.Fault {
		if n--; n == -1 {
			return objstore.Fault{Err: objstore.ErrInjected, Applied: applied}
		}
		return objstore.Fault{}
	})
}

func (m *model) finish() {
	for p := range ids.ProducerID(modelProducers) {
		m.endTxn(p, true)
	}
	m.upload()
	m.settle()
	last := m.manifest
	if last.Cleaned != last.End || last.Purged != last.End {
		m.t.Fatalf("an idle log that ends at %d has %+v", last.End, last.Compaction)
	}
	// A failed step may have written objects for the next generation.
	_, err := m.bucket.Sweep(m.t.Context(), last, m.generation+1, func(string) bool { return false })
	m.must(err)
	live := map[string]bool{}
	for key, value := range table(m.committed, last.Start, last.End) {
		live[key] = true
		live[value] = true
	}
	texts := m.values
	for _, e := range m.committed {
		texts = append(texts, e.key)
	}
	for _, text := range texts {
		if m.codec == record.None && m.isStored(text) != live[text] {
			m.t.Fatalf("%s is live: %t, and in the bucket: %t", text, live[text], !live[text])
		}
	}
}

// TestFailureOfEachRequest fails each request of a pass that purges in turn, and lets a new leader
// finish the work.
func TestFailureOfEachRequest(t *testing.T) {
	for n, failed := 0, true; failed; n++ {
		f := newFixture(t)
		f.cfg.SegmentBytes = 100
		f.write(noProducer, "a=old", "gone=secret")
		f.write(1, "a=aborted")
		f.write(noProducer, "b=1", "gone=")
		f.endTxn(1, false)
		f.write(1, "a=new")
		f.endTxn(1, true)
		f.uploadEach(1, 1, 1, 1, 1, 1)
		f.failRequest(n, n%2 == 0)
		failed = false
		for range 3 {
			p := NewPass(f.cfg, f.nowMs)
			for done := failed; !done; done = done || failed {
				var err error
				done, err = f.step(p)
				failed = err != nil
			}
			f.nowMs += 1000
		}
		f.faulty.SetHook(nil)
		f.forget()
		f.check()
		f.cfg.MaxCompactionLagMs = 1
		f.settle()
		f.expect("b=1 a=new")
	}
}
