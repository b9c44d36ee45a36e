package remoteread

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	roundTrip = 50 * time.Millisecond
	cacheDir  = "/data/cache"
	mib       = 1 << 20
)

// fixture is a Reader in virtual time. It shares no cached manifest or index with the writer.
type fixture struct {
	*testing.T
	objects *objstore.Memory
	store   *objstore.Faulty
	writer  *bucket.Bucket
	fs      *vfs.Fault
	rate    atomic.Int64
	reader  *Reader
	foreign atomic.Bool // the bucket is not the cluster's
	losses  atomic.Int64

	mu     sync.Mutex
	logged bytes.Buffer
}

func run(t *testing.T, cacheBytes int64, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, objects: objstore.NewMemory(), fs: vfs.NewFault(vfs.NewMem())}
		f.store = objstore.NewFaulty(f.objects)
		f.writer = bucket.New(f.objects, mib)
		f.rate.Store(-1)
		f.fault(objstore.Fault{Delay: roundTrip})
		f.reader = New(Config{
			Bucket:         bucket.New(f.store, 8*mib),
			FS:             f.fs,
			Dir:            cacheDir,
			CacheBytes:     cacheBytes,
			BytesPerSecond: f.rate.Load,
			CheckOwner:     f.checkOwner,
			OnLoss:         func(bucket.Partition) { f.losses.Add(1) },
			Logger:         slog.New(slog.NewTextHandler(f, nil)),
		})
		defer f.reader.Stop()
		test(f)
		f.mustDrain()
	})
}

func (f *fixture) checkOwner(context.Context) error {
	if f.foreign.Load() {
		return fmt.Errorf("the bucket has no owner: %w", syscall.ENOENT)
	}
	return nil
}

// mustDrain checks that an idle Reader keeps no file, no state and no part of a limit.
func (f *fixture) mustDrain() {
	f.store.SetHook(nil)
	f.rate.Store(-1)
	time.Sleep(problemLifetime + time.Minute)
	r := f.reader
	files, _ := f.fs.List(cacheDir)
	stats := r.Stats()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(files)+len(r.mu.partitions)+len(r.mu.users) > 0 || stats.CachedBytes != 0 || stats.Waiting != 0 {
		f.Errorf("left: %d files, %d partitions, %d users, %+v", len(files), len(r.mu.partitions), len(r.mu.users), stats)
	}
	for i, l := range []*budget.Limit{r.downloads, r.requests, r.disk.demanded, r.disk.ahead, r.memory.demanded, r.memory.ahead} {
		if !l.Hold(f.Context()).TryGrow(l.Size()) {
			f.Errorf("a part of limit %d is still held", i)
		}
	}
}

func (f *fixture) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.logged.Write(p)
}

func (f *fixture) timesLogged(text string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Count(f.logged.String(), text)
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) fault(fault objstore.Fault) {
	f.store.SetHook(func(objstore.Op, string) objstore.Fault { return fault })
}

// source is a partition whose records are all in the bucket.
type source struct {
	f          *fixture
	blockBytes int64
	woken      chan struct{}
	manifest   atomic.Pointer[bucket.Manifest]
}

func (f *fixture) newSource(blockBytes int64) *source {
	s := &source{f: f, blockBytes: blockBytes, woken: make(chan struct{}, 1)}
	s.manifest.Store(bucket.EmptyManifest(bucket.Partition{Topic: ids.NewUUID()}, 0))
	return s
}

func (s *source) RemoteLog() Log {
	m := s.manifest.Load()
	return Log{Partition: m.Partition, Name: ids.TopicPartition{Topic: "t"}, Manifest: m.ID, Start: m.Start, End: m.End}
}

func (s *source) Wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// commit applies a change, and deletes its garbage without a grace period.
func (s *source) commit(change func(*bucket.Edit)) {
	before := s.manifest.Load()
	e := s.f.writer.Edit(before, before.ID.Generation+1)
	change(e)
	m, err := e.Write(s.f.Context())
	s.f.must(err)
	s.manifest.Store(m)
	s.f.must(s.f.writer.Delete(s.f.Context(), e.Garbage().Keys))
}

func (s *source) put(e *bucket.Edit, base ids.Offset, batches []record.Batch, aborted []segment.AbortedTxn) bucket.Segment {
	built := bucket.NewBuilder(base)
	built.BlockBytes = s.blockBytes
	for _, b := range batches {
		s.f.must(built.Add(b))
	}
	written, err := e.PutSegment(s.f.Context(), built, bytes.NewReader(slices.Concat(batches...)), aborted, 0)
	s.f.must(err)
	return written
}

// fill appends objects of batches with one record each, whose timestamp is ten times its offset.
func (s *source) fill(objects, batchesEach, valueBytes int) *source {
	value := make([]byte, valueBytes)
	s.commit(func(e *bucket.Edit) {
		for range objects {
			base := e.Manifest().End
			var batches []record.Batch
			for o := base; o < base+ids.Offset(batchesEach); o++ {
				batches = append(batches, batchAt(o, 10*int64(o), value))
			}
			s.f.must(e.Append(s.put(e, base, batches, nil), nil, nil))
		}
	})
	return s
}

func batchAt(o ids.Offset, timestamp int64, value []byte) record.Batch {
	b := record.NewBuilder()
	b.BaseOffset = o
	return b.Append(timestamp, nil, value).MustBuild()
}

func (s *source) request(principal string, from ids.Offset) *Request {
	end := s.RemoteLog().End
	return &Request{
		Source:     s,
		Principal:  principal,
		From:       from,
		Bound:      math.MaxInt64,
		LocalStart: end,
		MaxBytes:   mib,
		AtLeastOne: true,
		Committed:  true,
	}
}

// await reads as a fetch does that waits for as long as it takes.
func (s *source) await(req *Request) (Result, error) {
	for {
		res, err := s.f.reader.Read(req)
		if !res.Pending {
			return res, err
		}
		select {
		case <-s.woken:
		case <-time.After(10 * time.Minute):
			s.f.Errorf("the read at %d was not woken", req.From)
			return res, errRepeat
		}
	}
}

// batches releases a result, and returns its content.
func (f *fixture) batches(res Result) (all []record.Batch) {
	defer res.Slice.Release()
	data := make([]byte, res.Slice.Len())
	_, err := res.Slice.ReadInto(data)
	for err == nil && len(data) > 0 {
		var b record.Batch
		b, data, err = record.First(data)
		all = append(all, b)
	}
	if err != nil {
		f.Error(err)
	}
	return all
}

// consume reads the batches of fill from an offset to the end. It reports whether they were all there.
func (s *source) consume(principal string, from ids.Offset) bool {
	for from < s.RemoteLog().End {
		res, err := s.await(s.request(principal, from))
		if err != nil || res.Slice.Len() == 0 {
			s.f.Errorf("offset %d: %d bytes, %v", from, res.Slice.Len(), err)
			return false
		}
		for _, b := range s.f.batches(res) {
			if b.BaseOffset() != from {
				s.f.Errorf("got offset %d, want %d", b.BaseOffset(), from)
				return false
			}
			from++
		}
	}
	return true
}

func (s *source) segments() (all []bucket.Segment) {
	for each, err := range s.f.writer.Segments(s.f.Context(), s.manifest.Load(), 0) {
		s.f.must(err)
		all = append(all, each)
	}
	return all
}

func (s *source) key(i int) string { return s.RemoteLog().Partition.SegmentKey(s.segments()[i]) }

func (s *source) problem() error { return s.f.reader.Problem(s.RemoteLog().Partition.Topic, 0) }
