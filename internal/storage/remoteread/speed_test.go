package remoteread

import (
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// The durations in these tests are virtual, so they count round trips.

func TestFirstRecordTakesThreeRoundTrips(t *testing.T) {
	run(t, 1<<30, func(f *fixture) {
		s := f.newSource(bucket.BlockBytes).fill(1, 200, 100<<10).fill(600, 1, 10)
		began := time.Now()
		res, err := s.await(s.request("a", 110))
		f.must(err)
		if first := f.batches(res)[0].BaseOffset(); first != 110 || time.Since(began) != 3*roundTrip {
			f.Errorf("got offset %d after %v", first, time.Since(began))
		}
		time.Sleep(time.Second)
		if n := f.store.Count(); n != 4 {
			f.Errorf("%d requests, want the manifest, a page, the index and one range", n)
		}
	})
}

func TestMissedGuessCostsOneRoundTrip(t *testing.T) {
	run(t, 1<<30, func(f *fixture) {
		s := f.newSource(bucket.BlockBytes)
		s.commit(func(e *bucket.Edit) {
			var batches []record.Batch
			for o := range ids.Offset(1000) {
				size := 0
				if o < 12 {
					size = mib
				}
				batches = append(batches, batchAt(o, 0, make([]byte, size)))
			}
			f.must(e.Append(s.put(e, 0, batches, nil), nil, nil))
		})
		began := time.Now()
		if !s.consume("a", 11) || time.Since(began) != 3*roundTrip {
			f.Errorf("it took %v", time.Since(began))
		}
	})
}

func TestOneConsumerReadsAtTwoHundredMegabytesASecond(t *testing.T) {
	for name, objects := range map[string]int{"large objects": 3, "small objects": 120} {
		t.Run(name, func(t *testing.T) {
			run(t, 400*mib, func(f *fixture) {
				const batches, size = 1200, 100_000
				s := f.newSource(bucket.BlockBytes).fill(objects, batches/objects, size)
				began := time.Now()
				s.consume("a", 0)
				stats := f.reader.Stats()
				if rate := batches * size / time.Since(began).Seconds(); rate < 200e6 || stats.DownloadedBytes != stats.ReadBytes {
					f.Errorf("%.0f MB/s, %+v", rate/1e6, stats)
				}
			})
		})
	}
}

func TestLongReadLeavesLittleOnDiskUnlessAnotherFollows(t *testing.T) {
	for _, followed := range []bool{false, true} {
		run(t, 1024*mib, func(f *fixture) {
			const batches, size = 160, mib
			s := f.newSource(bucket.BlockBytes).fill(4, batches/4, size)
			if followed {
				for from := range ids.Offset(2) {
					req := s.request("slow", from)
					req.MaxBytes = 1
					res, err := s.await(req)
					f.must(err)
					res.Slice.Release()
				}
			}
			s.consume("fast", 0)
			if cached := f.reader.Stats().CachedBytes; (cached > passedBytesMax) != followed {
				f.Errorf("followed: %t, and %d bytes are cached", followed, cached)
			}
		})
	}
}

// Cold partitions must take turns in the cache, and not evict each other before they are read.
func TestThousandColdPartitionsShareASmallCache(t *testing.T) {
	const partitions, blocks, cacheBytes = 1000, 2, 2 * mib
	run(t, cacheBytes, func(f *fixture) {
		woken := make(chan struct{}, 1)
		next := map[*source]ids.Offset{}
		for range partitions {
			s := f.newSource(100).fill(1, blocks, 100)
			s.woken = woken
			next[s] = 0
		}
		for began := time.Now(); len(next) > 0; time.Sleep(200 * time.Millisecond) {
			for s, from := range next {
				res, err := f.reader.Read(s.request("a", from))
				f.must(err)
				if next[s] += ids.Offset(len(f.batches(res))); next[s] == blocks {
					delete(next, s)
				}
			}
			if cached := f.reader.Stats().CachedBytes; cached > cacheBytes || time.Since(began) > time.Hour {
				f.Fatalf("%d bytes are cached, and %d partitions are left", cached, len(next))
			}
		}
		if n := f.reader.Stats().Downloads; n != partitions*blocks {
			f.Errorf("%d downloads of %d blocks", n, partitions*blocks)
		}
	})
}

func TestPrincipalsShareTheRateLimitAndTheCache(t *testing.T) {
	const size = 100_000
	for name, rate := range map[string]int64{"rate": 10 * size, "cache": -1} {
		t.Run(name, func(t *testing.T) {
			run(t, 4*mib, func(f *fixture) {
				f.rate.Store(rate)
				light := f.newSource(size).fill(1, 5, size)
				for range 100 { // it never reads what it has demanded
					_, err := f.reader.Read(f.newSource(size).fill(1, 1, size).request("heavy", 0))
					f.must(err)
				}
				time.Sleep(3 * roundTrip)
				began := time.Now()
				light.consume("light", 0)
				// In virtual time, a block waits for at most three tenths of a second of the rate. Behind
				// the hundred it would wait for ten seconds.
				if took := time.Since(began); took > 5*300*time.Millisecond+roundTrip {
					f.Errorf("five blocks took %v behind another principal's hundred", took)
				}
			})
		})
	}
}

func TestDownloadsKeepToTheRateLimit(t *testing.T) {
	run(t, 100*mib, func(f *fixture) {
		const size = 100_000
		f.rate.Store(10 * size)
		var consumers sync.WaitGroup
		began := time.Now()
		for _, principal := range []string{"a", "b"} {
			s := f.newSource(size).fill(2, 25, size)
			consumers.Go(func() { s.consume(principal, 0) })
		}
		consumers.Wait()
		if took := time.Since(began); took < 10*time.Second || took > 11*time.Second {
			f.Errorf("ten seconds of the rate took %v", took)
		}
	})
}

func TestAbandonedDemandsAreNotDownloaded(t *testing.T) {
	run(t, mib, func(f *fixture) {
		for range 200 {
			_, err := f.reader.Read(f.newSource(100).fill(1, 1, 10).request("a", 0))
			f.must(err)
		}
		time.Sleep(time.Hour)
		if stats := f.reader.Stats(); stats.Downloads > 20 || stats.Errors > 0 {
			f.Errorf("%+v", stats)
		}
	})
}

func TestHangingBucketBlocksNoRead(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(100).fill(1, 2, 100)
		res, err := s.await(s.request("a", 0))
		f.must(err)
		res.Slice.Release()
		f.fault(objstore.Fault{Hang: true})
		began := time.Now()
		cold, _ := f.reader.Read(s.request("a", 1))
		cached, _ := f.reader.Read(s.request("a", 0))
		if !cold.Pending || len(f.batches(cached)) != 1 || time.Since(began) != 0 {
			f.Errorf("the cold read: %+v; the cached one: %+v", cold, cached)
		}
	})
}
