package remoteread

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestFailureIsReportedOnceAndRetriedSlowly(t *testing.T) {
	for _, c := range []struct {
		name  string
		fault objstore.Fault
		code  *kerr.Error
		cause string
	}{
		{"down", objstore.Fault{Err: objstore.ErrInjected}, kerr.KafkaStorageError, "injected"},
		{"denied", objstore.Fault{Err: objstore.ErrDenied}, kerr.KafkaStorageError, "denied"},
		{"missing", objstore.Fault{Err: syscall.ENOENT}, kerr.CorruptMessage, "restore the object"},
		{"archived", objstore.Fault{Err: objstore.ErrArchived}, kerr.CorruptMessage, "lifecycle"},
		{"damaged", objstore.Fault{Corrupt: true}, kerr.CorruptMessage, "damaged"},
		{"short", objstore.Fault{Short: true}, kerr.CorruptMessage, "restore the object"},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, mib, func(f *fixture) {
				s := f.newSource(1000).fill(1, 3, 1000)
				_, err := f.reader.FindTimestamp(f.Context(), Search{Source: s, To: 3}, 0) // loads the index
				f.must(err)
				f.fault(c.fault)
				before := f.store.Count()
				_, _ = s.await(s.request("a", 1))
				for range 1000 {
					if _, err := f.reader.Read(s.request("a", 1)); !errors.Is(err, c.code) || !Failed(err) {
						f.Fatalf("got %v, want %v", err, c.code)
					}
					time.Sleep(10 * time.Millisecond)
				}
				if n := f.store.Count() - before; n > 11 || f.timesLogged("level=") != 1 || !strings.Contains(fmt.Sprint(s.problem()), c.cause) {
					f.Errorf("%d requests, %d log lines, and the problem %v", n, f.timesLogged("level="), s.problem())
				}
				f.store.SetHook(nil)
				time.Sleep(lostBackoff)
				if !s.consume("a", 1) || s.problem() != nil {
					f.Errorf("after the repair: %v", s.problem())
				}
			})
		})
	}
}

func TestProblemEndsWhenItsOffsetIsDeleted(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(2, 3, 10)
		f.must(f.objects.Delete(f.Context(), []string{s.key(0)}))
		if _, err := s.await(s.request("a", 0)); !errors.Is(err, kerr.CorruptMessage) || s.problem() == nil {
			f.Errorf("got %v and the problem %v", err, s.problem())
		}
		s.commit(func(e *bucket.Edit) { f.must(e.TrimBelow(f.Context(), 3)) })
		if s.problem() != nil {
			f.Error(s.problem())
		}
	})
}

func TestObjectIsLostOnlyInTheClustersBucket(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(1, 3, 10)
		f.foreign.Store(true)
		f.fault(objstore.Fault{Err: syscall.ENOENT})
		_, err := s.await(s.request("a", 0))
		if !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(fmt.Sprint(s.problem()), "has no owner") || f.losses.Load() != 0 {
			f.Errorf("got %v, the problem %v and %d losses", err, s.problem(), f.losses.Load())
		}
		// From here on, no client reads.
		f.foreign.Store(false)
		s.commit(func(*bucket.Edit) {})
		time.Sleep(time.Minute)
		if !strings.Contains(fmt.Sprint(s.problem()), "restore the object") {
			f.Errorf("in the cluster's bucket: %v", s.problem())
		}
		f.store.SetHook(nil)
		time.Sleep(time.Minute)
		if s.problem() != nil {
			f.Errorf("after the repair: %v", s.problem())
		}
	})
}

func TestOffsetsThatNoBucketHasAreErrors(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(1, 3, 10)
		req := s.request("a", 3)
		req.LocalStart = 5
		if _, err := s.await(req); !errors.Is(err, kerr.CorruptMessage) || !errors.Is(s.problem(), errGap) {
			f.Errorf("a gap: %v, with the problem %v", err, s.problem())
		}
		if _, err := f.reader.FindTimestamp(f.Context(), Search{Source: s, To: 5}, 40); !errors.Is(err, kerr.CorruptMessage) {
			f.Errorf("a search in the gap: %v", err)
		}
		f.reader.cfg.Bucket = nil
		if _, err := s.await(s.request("a", 0)); !errors.Is(err, kerr.KafkaStorageError) || !errors.Is(s.problem(), errNoBucket) {
			f.Errorf("without a bucket: %v, with the problem %v", err, s.problem())
		}
	})
}

// replace compacts the only object down to its last offset.
func (s *source) replace(value string) {
	s.commit(func(e *bucket.Edit) {
		last := []record.Batch{batchAt(e.Manifest().End-1, 0, []byte(value))}
		s.f.must(e.Replace(s.f.Context(), s.put(e, 0, last, nil)))
	})
}

func TestReplacedObjectIsNotServed(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(1, 3, 10)
		s.consume("a", 0)
		s.replace("new")
		res, err := s.await(s.request("a", 0))
		f.must(err)
		files, _ := f.fs.List(cacheDir)
		if first := f.batches(res)[0].BaseOffset(); first != 2 || len(files) != 1 {
			f.Errorf("got offset %d, and the cache has %q", first, files)
		}
	})
}

func TestDemandFollowsTheManifest(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(1, 3, 10)
		_, _ = f.reader.Read(s.request("a", 0))
		time.Sleep(roundTrip * 3 / 2) // it has the manifest, and not yet the object
		s.replace("new")
		res, err := s.await(s.request("a", 0))
		f.must(err)
		if first := f.batches(res)[0].BaseOffset(); first != 2 || f.reader.Stats().Errors != 0 {
			f.Errorf("got offset %d, %+v", first, f.reader.Stats())
		}
	})
}

func TestConsumerThatIsSlowerThanTheCommitsAdvances(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(1, 3, 10)
		_, _ = f.reader.Read(s.request("a", 0))
		time.Sleep(20 * time.Second)
		s.fill(1, 1, 10)
		if res, err := f.reader.Read(s.request("a", 0)); len(f.batches(res)) != 3 {
			f.Errorf("the next fetch got %+v, %v", res, err)
		}
	})
}

func TestReadsSurviveTheCacheDisk(t *testing.T) {
	for name, harm := range map[string]func(*fixture){
		"full":       func(f *fixture) { f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Err: syscall.ENOSPC}) },
		"unreadable": func(f *fixture) { f.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRead}, Err: syscall.EIO}) },
		"emptied":    func(f *fixture) { f.must(f.fs.RemoveAll(cacheDir)) },
		"damaged": func(f *fixture) {
			names, _ := f.fs.List(cacheDir)
			file, err := f.fs.OpenExisting(cacheDir + "/" + names[0])
			f.must(err)
			_, err = file.WriteAt([]byte{1}, 500)
			f.must(errors.Join(err, file.Close()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, mib, func(f *fixture) {
				s := f.newSource(1000).fill(2, 5, 1000)
				res, err := s.await(s.request("a", 0))
				f.must(err)
				res.Slice.Release()
				harm(f)
				s.consume("a", 0)
				if n := f.timesLogged("cannot use the disk"); n != 1 || f.reader.Stats().Errors != 0 {
					f.Errorf("%d warnings, %+v", n, f.reader.Stats())
				}
			})
		})
	}
}

func TestSliceOutlivesItsBlock(t *testing.T) {
	run(t, mib, func(f *fixture) {
		s := f.newSource(1000).fill(1, 3, 10)
		res, err := s.await(s.request("a", 0))
		f.must(err)
		time.Sleep(idleLifetime + time.Second)
		files, _ := f.fs.List(cacheDir)
		if file, _ := res.Slice.File(); file == nil || len(files) != 0 || len(f.batches(res)) != 3 {
			f.Errorf("the slice has the file %v, and the cache %q", file, files)
		}
	})
}
