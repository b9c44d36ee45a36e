package remoteread

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/segment"
)

// model is a log with interleaved transactions, gaps, empty batches and unordered timestamps.
type model struct {
	batches []record.Batch
	aborted []segment.AbortedTxn
	visible []ids.Offset    // the batches that a read_committed consumer gets
	records []segment.Match // including markers
}

func newModel(rng *rand.Rand) *model {
	m := new(model)
	open := map[ids.ProducerID][]ids.Offset{}
	for next := ids.Offset(0); len(m.batches) < 300 || len(open) > 0; {
		next += ids.Offset(rng.IntN(2) * rng.IntN(3))
		producer := ids.ProducerID(rng.IntN(4))
		timestamp := int64(next) + rng.Int64N(60)
		var b record.Batch
		if txn := open[producer]; txn != nil && rng.IntN(3) == 0 {
			commit := rng.IntN(2) == 0
			b = record.EndTxnMarker{ProducerID: producer, Commit: commit}.Build(timestamp)
			binary.BigEndian.PutUint64(b, uint64(next))
			if delete(open, producer); commit {
				m.visible = append(m.visible, txn...)
			} else {
				m.aborted = append(m.aborted, segment.AbortedTxn{ProducerID: producer, FirstOffset: txn[0], LastOffset: next})
			}
		} else {
			built := record.NewBuilder()
			built.BaseOffset = next
			if built.Transactional = producer > 0 && len(m.batches) < 300; built.Transactional {
				built.ProducerID = producer
				open[producer] = append(open[producer], next)
			} else {
				m.visible = append(m.visible, next)
			}
			b = built.Append(timestamp, nil, make([]byte, rng.IntN(200))).MustBuild()
		}
		m.batches = append(m.batches, b)
		m.records = append(m.records, segment.Match{Found: true, Offset: next, Timestamp: timestamp, Epoch: b.LeaderEpoch()})
		next = b.NextOffset()
		for n := rng.IntN(20) / 19 * 12; n > 0; n-- {
			m.batches = append(m.batches, emptyBatch(next))
			next++
		}
	}
	slices.Sort(m.visible)
	return m
}

// emptyBatch returns what compaction leaves of a batch that it must keep.
func emptyBatch(o ids.Offset) record.Batch {
	const lengthAt, checksumAt, attributesAt, countAt = 8, 17, 21, 57
	b := batchAt(o, 0, nil)[:record.HeaderBytes]
	binary.BigEndian.PutUint32(b[lengthAt:], record.HeaderBytes-lengthAt-4)
	binary.BigEndian.PutUint32(b[countAt:], 0)
	binary.BigEndian.PutUint32(b[checksumAt:], checksum.Of(b[attributesAt:]))
	return b
}

func (m *model) upload(f *fixture, rng *rand.Rand) *source {
	s := f.newSource(int64(100 + rng.IntN(1000)))
	s.commit(func(e *bucket.Edit) {
		for batches := range slices.Chunk(m.batches, 5+rng.IntN(40)) {
			f.must(e.Append(s.put(e, e.Manifest().End, batches, m.aborted), nil, nil))
		}
	})
	return s
}

// committed applies the aborted transactions of one response as a consumer does.
func committed(batches []record.Batch, aborted []segment.AbortedTxn) (offsets []ids.Offset) {
	slices.SortFunc(aborted, func(a, b segment.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	aborting := map[ids.ProducerID]bool{}
	for _, b := range batches {
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset(); aborted = aborted[1:] {
			aborting[aborted[0].ProducerID] = true
		}
		if marker, err := b.EndTxnMarker(); err == nil && !marker.Commit {
			delete(aborting, b.ProducerID())
		}
		if b.Count() > 0 && !b.Attributes().Control() && !aborting[b.ProducerID()] {
			offsets = append(offsets, b.BaseOffset())
		}
	}
	return offsets
}

// Aborted records became visible if the abort list came from elsewhere than the data
// (redpanda-data/redpanda#7819), or was cut at the wrong offset (apache/kafka#17733).
func TestCommittedReadsEqualTheModel(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, mib, func(f *fixture) {
				rng := rand.New(rand.NewPCG(seed, 0))
				m := newModel(rng)
				s := m.upload(f, rng)
				var requests atomic.Int64
				f.store.SetHook(func(objstore.Op, string) objstore.Fault {
					if requests.Add(1)%17 == 0 {
						return objstore.Fault{Delay: roundTrip, Err: objstore.ErrInjected}
					}
					return objstore.Fault{Delay: roundTrip}
				})
				from := ids.Offset(rng.IntN(100))
				bound := m.records[len(m.records)-1-rng.IntN(100)].Offset + 1
				want := slices.DeleteFunc(slices.Clone(m.visible), func(o ids.Offset) bool { return o < from || o >= bound })
				if got := s.readCommitted(rng, from, bound); !slices.Equal(got, want) {
					f.Errorf("got %v, want %v", got, want)
				}
			})
		})
	}
}

func (s *source) readCommitted(rng *rand.Rand, from, bound ids.Offset) (got []ids.Offset) {
	for from < bound {
		req := s.request("a", from)
		req.Bound = bound
		req.MaxBytes = int32(rng.IntN(1000))
		res, err := s.await(req)
		if errors.Is(err, kerr.KafkaStorageError) {
			time.Sleep(temporaryBackoff)
			continue
		}
		s.f.must(err)
		batches := s.f.batches(res)
		if len(batches) == 0 || batches[0].Count() == 0 || len(batches) > 1 && res.Slice.Len() > int(req.MaxBytes) {
			s.f.Fatalf("offset %d: %d batches with %d of %d bytes", from, len(batches), res.Slice.Len(), req.MaxBytes)
		}
		got = append(got, committed(batches, res.Aborted)...)
		from = batches[len(batches)-1].NextOffset()
	}
	return got
}

// A read_committed fetch downloaded the index of every later object (apache/kafka#17659).
func TestCommittedReadNeedsOnlyItsOwnObject(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(100, 3, 10)
		res, err := s.await(s.request("a", 0))
		f.must(err)
		res.Slice.Release()
		time.Sleep(time.Second)
		if n := f.store.Count(); n != 3 {
			f.Errorf("%d requests, want the manifest, the index and the block", n)
		}
	})
}

func TestSearchesEqualTheModel(t *testing.T) {
	for seed := range uint64(10) {
		run(t, mib, func(f *fixture) {
			rng := rand.New(rand.NewPCG(seed, 1))
			m := newModel(rng)
			s := m.upload(f, rng)
			for range 50 {
				q := Search{Source: s, To: 1 + ids.Offset(rng.IntN(int(s.RemoteLog().End)))}
				timestamp := rng.Int64N(int64(q.To) + 80)
				local := segment.Match{Found: true, Offset: q.To, Timestamp: timestamp}
				first, newest := segment.Match{}, local
				for _, r := range slices.Backward(m.records) {
					if r.Offset < q.To && r.Timestamp >= timestamp {
						first = r
					}
					if r.Offset < q.To && r.Timestamp >= newest.Timestamp {
						newest = r
					}
				}
				if got, err := f.reader.FindTimestamp(f.Context(), q, timestamp); err != nil || got.Found != first.Found || got.Found && got != first {
					f.Fatalf("seed %d, time %d below %d: got %+v, %v, want %+v", seed, timestamp, q.To, got, err, first)
				}
				if got, err := f.reader.MaxTimestamp(f.Context(), q, local); err != nil || got != newest {
					f.Fatalf("seed %d, the newest below %d: got %+v, %v, want %+v", seed, q.To, got, err, newest)
				}
			}
		})
	}
}

// A lookup by time scanned from the start (redpanda-data/redpanda#16479).
func TestSearchesDownloadOneBlock(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(100).fill(2048, 3, 100)
		q := Search{Source: s, To: s.RemoteLog().End}
		found, err := f.reader.FindTimestamp(f.Context(), q, 39_995)
		if n := f.store.Count(); err != nil || found.Offset != 4000 || n != 4 {
			f.Errorf("by time: %+v, %v after %d requests", found, err, n)
		}
		found, err = f.reader.MaxTimestamp(f.Context(), q, segment.Match{})
		if n := f.store.Count(); err != nil || found.Offset != q.To-1 || n != 7 {
			f.Errorf("the newest: %+v, %v after %d requests", found, err, n)
		}
		f.fault(objstore.Fault{Hang: true})
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		if _, err := f.reader.FindTimestamp(ctx, q, 0); !errors.Is(err, kerr.RequestTimedOut) {
			f.Errorf("in a bucket that hangs: %v", err)
		}
	})
}

func TestRecordTimeOutlivesItsCallerAndItsBlock(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(100).fill(2, 3, 100)
		q := Search{Source: s, To: 6}
		ended, cancel := context.WithCancel(f.Context())
		cancel()
		if _, err := f.reader.FirstRecord(ended, q, 4); !errors.Is(err, context.Canceled) {
			f.Errorf("the first call: %v", err)
		}
		for range 10 {
			time.Sleep(time.Minute)
			if found, err := f.reader.FirstRecord(ended, q, 4); err != nil || found.Timestamp != 40 {
				f.Fatalf("got %+v, %v", found, err)
			}
		}
		if stats := f.reader.Stats(); stats.Downloads != 1 || stats.CachedBytes != 0 {
			f.Errorf("%+v", stats)
		}
	})
}
