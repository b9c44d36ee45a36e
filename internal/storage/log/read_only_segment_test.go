package log

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// sealedCopy holds the files of a real log's first segment in memory, as a remote store would.
type sealedCopy struct {
	log   *Log
	end   ids.Offset // of the segment
	files map[string][]byte
}

// newSealedCopy writes a segment that has several index windows and transaction index blocks, with
// timestamps that are not in order.
func newSealedCopy(t *testing.T) *sealedCopy {
	t.Helper()
	cfg := DefaultConfig()
	cfg.IndexIntervalBytes = 0
	e := newTestEnv(t, vfs.NewMem())
	l := e.create(cfg)
	for i := range 300 {
		mustAppend(t, l, batch(int64(1_000_000+10*i-25*(i%3)), 1+i%4, 20))
		mustAppend(t, l, txnBatch(ids.ProducerID(i), 0))
		mustAppend(t, l, endTxn(ids.ProducerID(i), i%10 == 0))
	}
	seal(t, l)
	c := &sealedCopy{log: l, end: l.EndOffset(), files: make(map[string][]byte)}
	for _, suffix := range segment.Suffixes {
		content, err := vfs.ReadFile(e.fs, (*l.segments.Load())[0].Path(suffix), 1<<30)
		if err != nil || len(content) == 0 {
			t.Fatalf("%s has %d bytes: %v", suffix, len(content), err)
		}
		c.files[suffix] = content
	}
	return c
}

// reader returns a reader of the copy. If replace is not nil, it serves the file with that suffix.
func (c *sealedCopy) reader(suffix string, replace io.ReaderAt) *segment.Reader {
	file := func(s string) segment.File {
		f := segment.File{Data: bytes.NewReader(c.files[s]), Size: int64(len(c.files[s]))}
		if s == suffix {
			f.Data = replace
		}
		return f
	}
	return segment.NewReader(0, segment.Files{
		Log:         file(segment.LogSuffix),
		OffsetIndex: file(segment.IndexSuffix),
		TimeIndex:   file(segment.TimeIndexSuffix),
		TxnIndex:    file(segment.TxnIndexSuffix),
	})
}

func TestReadOnlySegmentAgreesWithTheLog(t *testing.T) {
	c := newSealedCopy(t)
	content := c.files[segment.LogSuffix]
	indexed := c.reader("", nil)
	unindexed := segment.NewReader(0, segment.Files{
		Log: segment.File{Data: bytes.NewReader(content), Size: int64(len(content))},
	})
	for _, r := range []*segment.Reader{indexed, unindexed} {
		for from := ids.Offset(0); from < c.end; from += 7 {
			c.wantSameRead(t, r, segment.ReadRequest{From: from, Bound: c.end, BoundIsEnd: true, MaxBytes: 2000})
			c.wantSameRead(t, r, segment.ReadRequest{From: from, Bound: min(from+20, c.end), MaxBytes: 1 << 20})
			c.wantSameRead(t, r, segment.ReadRequest{From: from, Bound: c.end, MaxBytes: 1, MinOneBatch: true})
		}
		for ts := int64(999_900); ts < 1_003_100; ts += 13 {
			offset, timestamp, _, found, err := c.log.OffsetForTimestamp(ts, c.end)
			got, gotErr := r.FindTimestamp(ts, 0)
			if err != nil || gotErr != nil || got.Found != found || found && (got.Offset != offset || got.Timestamp != timestamp) {
				t.Fatalf("timestamp %d: %+v, %v; the log finds offset %d, %v", ts, got, gotErr, offset, err)
			}
		}
	}
	for from := ids.Offset(0); from < c.end; from += 7 {
		want, err := c.log.AbortedTxns(from, from+30)
		got, _, gotErr := indexed.CollectAborted(nil, from, from+30)
		same := func(a segment.AbortedTxn, b AbortedTxn) bool {
			return a.ProducerID == b.ProducerID && a.FirstOffset == b.FirstOffset
		}
		if err != nil || gotErr != nil || !slices.EqualFunc(got, want, same) {
			t.Fatalf("aborted from %d: %v, %v; the log has %v, %v", from, got, gotErr, want, err)
		}
	}
	if all, _, err := indexed.CollectAborted(nil, 0, c.end); err != nil || len(all) != 270 {
		t.Errorf("%d aborted transactions, want 270: %v", len(all), err)
	}
}

func (c *sealedCopy) wantSameRead(t *testing.T, r *segment.Reader, req segment.ReadRequest) {
	t.Helper()
	want, err := c.log.Read(req.From, req.Bound, req.MaxBytes, req.MinOneBatch)
	if err != nil {
		t.Fatal(err)
	}
	got, _, err := r.Read(req)
	if err != nil {
		t.Fatalf("%+v: %v", req, err)
	}
	if file, _ := got.File(); file != nil {
		t.Fatal("a slice of a read-only segment has a file")
	}
	if file, _ := want.File(); file == nil && want.Len() > 0 {
		t.Fatal("a slice of a local segment has no file for sendfile")
	}
	gotBytes := slices.Concat(sliceBatches(t, got)...)
	wantBytes := slices.Concat(sliceBatches(t, want)...)
	if !bytes.Equal(gotBytes, wantBytes) || got.NextOffset() != want.NextOffset() {
		t.Fatalf("%+v: %d bytes up to offset %d, want %d up to %d",
			req, got.Len(), got.NextOffset(), want.Len(), want.NextOffset())
	}
}

// flakyReader fails with err while that is set.
type flakyReader struct {
	io.ReaderAt
	err error
}

func (f *flakyReader) ReadAt(p []byte, off int64) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	return f.ReaderAt.ReadAt(p, off)
}

// lookups returns, for each file of the copy, a lookup that needs the end of that file.
func (c *sealedCopy) lookups() map[string]func(*segment.Reader) error {
	read := func(r *segment.Reader) error {
		_, _, err := r.Read(segment.ReadRequest{From: c.end - 1, Bound: c.end, MaxBytes: 1 << 20})
		return err
	}
	return map[string]func(*segment.Reader) error{
		segment.LogSuffix:   read,
		segment.IndexSuffix: read,
		segment.TimeIndexSuffix: func(r *segment.Reader) error {
			_, err := r.FindTimestamp(1_002_900, 0)
			return err
		},
		segment.TxnIndexSuffix: func(r *segment.Reader) error {
			_, _, err := r.CollectAborted(nil, 0, c.end)
			return err
		},
	}
}

func TestReadOnlySegmentReturnsErrorsAndRecovers(t *testing.T) {
	c := newSealedCopy(t)
	for suffix, lookup := range c.lookups() {
		for _, cause := range []error{errors.New("the store is down"), syscall.EIO, fs.ErrNotExist} {
			file := &flakyReader{ReaderAt: bytes.NewReader(c.files[suffix]), err: cause}
			r := c.reader(suffix, file)
			if err := lookup(r); !errors.Is(err, cause) {
				t.Errorf("%s fails with %q, and the lookup returns %v", suffix, cause, err)
			}
			file.err = nil
			if err := lookup(r); err != nil {
				t.Errorf("%s after %q: %v", suffix, cause, err)
			}
		}
	}
	if err := c.log.Err(); err != nil {
		t.Errorf("the log is offline: %v", err)
	}
}

func TestReadOnlySegmentRejectsShortFiles(t *testing.T) {
	c := newSealedCopy(t)
	for suffix, lookup := range c.lookups() {
		content := c.files[suffix]
		for _, size := range []int{0, len(content) / 2, len(content) - segment.AbortedTxnBytes, len(content) - 1} {
			err := lookup(c.reader(suffix, bytes.NewReader(content[:size])))
			if !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, segment.ErrCorrupt) {
				t.Errorf("%s with %d of %d bytes: %v", suffix, size, len(content), err)
			}
		}
	}
}

func TestReadOnlySegmentStopsBeforeADamagedBatch(t *testing.T) {
	c := newSealedCopy(t)
	damaged := bytes.Clone(c.files[segment.LogSuffix])
	damaged[len(damaged)-1] ^= 1 // in the last batch, which is a marker
	r := c.reader(segment.LogSuffix, bytes.NewReader(damaged))
	req := segment.ReadRequest{Bound: c.end, BoundIsEnd: true, MaxBytes: 1 << 20}
	s, _, err := r.Read(req)
	if err != nil || s.NextOffset() != c.end-1 {
		t.Fatalf("the read ends at offset %d, want %d: %v", s.NextOffset(), c.end-1, err)
	}
	req.From = s.NextOffset()
	if _, _, err := r.Read(req); !errors.Is(err, segment.ErrCorrupt) {
		t.Errorf("reading the damaged batch: %v", err)
	}
}
