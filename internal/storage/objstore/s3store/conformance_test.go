package s3store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// All implementations are tested here, because this is the only package that can import them all.
func TestConformance(t *testing.T) {
	for name, open := range map[string]func(*testing.T) objstore.Store{
		"memory":    func(*testing.T) objstore.Store { return objstore.NewMemory() },
		"faulty":    func(*testing.T) objstore.Store { return objstore.NewFaulty(objstore.NewMemory()) },
		"metered":   func(*testing.T) objstore.Store { return objstore.Metered(objstore.NewMemory()) },
		"directory": func(t *testing.T) objstore.Store { return objstore.NewDirectory(t.TempDir()) },
		"s3":        func(t *testing.T) objstore.Store { return newServer().open(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testConformance(t, open, 300)
		})
	}
}

// testConformance checks the contract of objstore.Store. open returns an empty store, and manyKeys is
// the length of the longest listing.
func testConformance(t *testing.T, open func(*testing.T) objstore.Store, manyKeys int) {
	for name, test := range map[string]func(*testing.T, objstore.Store){
		"reads":      testReads,
		"checksum":   testChecksum,
		"create":     testCreate,
		"list":       testList,
		"many":       func(t *testing.T, s objstore.Store) { testMany(t, s, manyKeys) },
		"canceled":   testCanceled,
		"probe":      testProbe,
		"concurrent": testWritesBesideDeletions,
	} {
		t.Run(name, func(t *testing.T) { test(t, open(t)) })
	}
}

func sectionOf(content []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
}

func put(ctx context.Context, s objstore.Store, key, content string) error {
	return s.Put(ctx, key, sectionOf([]byte(content)), checksum.Of([]byte(content)))
}

func keysOf(t *testing.T, s objstore.Store, prefix string) (keys []string) {
	t.Helper()
	expect(t, s.List(t.Context(), prefix, func(o objstore.Object) bool {
		keys = append(keys, o.Key)
		return true
	}), nil)
	return keys
}

// expect fails unless err matches want and contains the texts.
func expect(t *testing.T, err, want error, texts ...string) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Fatalf("the error %q lacks %q", err, text)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func testReads(t *testing.T, s objstore.Store) {
	const size = 1<<20 + 17
	ctx, content := t.Context(), make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(content)
	section := sectionOf(content)
	must(section.Seek(5, io.SeekStart))
	for range 2 { // a write can be repeated
		expect(t, s.Put(ctx, "a/big", section, checksum.Of(content)), nil)
	}
	if !bytes.Equal(must(s.Get(ctx, "a/big", size)), content) {
		t.Error("the object has other content")
	}
	for _, r := range [][2]int64{{0, 1}, {0, size}, {size - 1, size}, {1000, 700_000}, {7, 7}} {
		part := make([]byte, r[1]-r[0])
		expect(t, s.GetRange(ctx, "a/big", r[0], part), nil)
		if !bytes.Equal(part, content[r[0]:r[1]]) {
			t.Errorf("bytes %v differ", r)
		}
	}
	expect(t, errorOf(s.Get(ctx, "a/big", size-1)), objstore.ErrSize, "big")
	for _, position := range []int64{size - 1, size, size + 100, -1} {
		expect(t, s.GetRange(ctx, "a/big", position, make([]byte, 2)), objstore.ErrSize, "big")
	}
	for _, key := range []string{"a/none", "none/none", "a/big/below"} {
		expect(t, errorOf(s.Get(ctx, key, 10)), fs.ErrNotExist)
		expect(t, s.GetRange(ctx, key, 0, make([]byte, 1)), fs.ErrNotExist)
	}
	expect(t, put(ctx, s, "empty", ""), nil)
	if got := must(s.Get(ctx, "empty", 0)); len(got) != 0 {
		t.Errorf("the empty object has %q", got)
	}
	expect(t, s.GetRange(ctx, "empty", 0, make([]byte, 1)), objstore.ErrSize)
}

func testChecksum(t *testing.T, s objstore.Store) {
	content := []byte("content")
	if s.Put(t.Context(), "wrong", sectionOf(content), checksum.Of(content)+1) == nil {
		t.Error("a wrong checksum was accepted")
	}
	if keys := keysOf(t, s, ""); len(keys) > 0 {
		t.Errorf("the failed write has left %v", keys)
	}
}

func testCreate(t *testing.T, s objstore.Store) {
	errs := make([]error, 8)
	var group sync.WaitGroup
	for i := range errs {
		group.Go(func() { errs[i] = s.Create(t.Context(), "owners/1", fmt.Append(nil, i)) })
	}
	group.Wait()
	stored := must(s.Get(t.Context(), "owners/1", 1))
	for i, err := range errs {
		if string(stored) == fmt.Sprint(i) {
			expect(t, err, nil)
		} else {
			expect(t, err, fs.ErrExist, "owners")
		}
	}
	expect(t, s.Create(t.Context(), "owners/1", stored), fs.ErrExist)
	expect(t, s.Delete(t.Context(), []string{"owners/1"}), nil)
	expect(t, s.Create(t.Context(), "owners/1", stored), nil)
}

func testList(t *testing.T, s objstore.Store) {
	keys := []string{"t/1/m/1-a.manifest", "t/1/m/10-a.page", "t/1/s/0", "t/10/s/0", "t/2/s/0", "t0", "u"}
	for _, key := range slices.Backward(keys) {
		expect(t, put(t.Context(), s, key, key), nil)
	}
	for prefix, want := range map[string][]string{"": keys, "t/": keys[:5], "t/1/": keys[:3], "none/": nil, "u/": nil} {
		if got := keysOf(t, s, prefix); !slices.Equal(got, want) {
			t.Errorf("prefix %q: got %v, want %v", prefix, got, want)
		}
	}
	var seen []objstore.Object
	expect(t, s.List(t.Context(), "", func(o objstore.Object) bool {
		seen = append(seen, o)
		return false
	}), nil)
	if want := []objstore.Object{{Key: keys[0], Size: int64(len(keys[0]))}}; !slices.Equal(seen, want) {
		t.Errorf("a listing that was stopped has %v", seen)
	}
	expect(t, s.Delete(t.Context(), nil), nil)
	expect(t, s.Delete(t.Context(), []string{"none", "t/none/none", keys[2], keys[0]}), nil)
	if got := keysOf(t, s, "t/1/"); !slices.Equal(got, keys[1:2]) {
		t.Errorf("after a deletion: %v", got)
	}
}

// testMany deletes objects while it lists them, as a sweep does.
func testMany(t *testing.T, s objstore.Store, count int) {
	var want, got, pending []string
	for i := range count {
		want = append(want, fmt.Sprintf("many/%05d", i))
		expect(t, put(t.Context(), s, want[i], "x"), nil)
	}
	expect(t, s.List(t.Context(), "many/", func(o objstore.Object) bool {
		got = append(got, o.Key)
		if pending = append(pending, o.Key); len(pending) == 70 {
			expect(t, s.Delete(t.Context(), pending), nil)
			pending = nil
		}
		return true
	}), nil)
	if !slices.Equal(got, want) {
		t.Errorf("listed %d of %d objects", len(got), count)
	}
	expect(t, s.Delete(t.Context(), want), nil)
	if left := keysOf(t, s, ""); len(left) > 0 {
		t.Errorf("%d objects are left", len(left))
	}
}

func testCanceled(t *testing.T, s objstore.Store) {
	expect(t, put(t.Context(), s, "a", "a"), nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	expect(t, put(ctx, s, "b", "b"), context.Canceled)
	expect(t, s.Create(ctx, "b", []byte("b")), context.Canceled)
	expect(t, errorOf(s.Get(ctx, "a", 1)), context.Canceled)
	expect(t, s.GetRange(ctx, "a", 0, make([]byte, 1)), context.Canceled)
	expect(t, s.List(ctx, "", func(objstore.Object) bool { return true }), context.Canceled)
	expect(t, s.Delete(ctx, []string{"a"}), context.Canceled)
}

func testProbe(t *testing.T, s objstore.Store) {
	if problems := objstore.Probe(t.Context(), s); len(problems) > 0 {
		t.Errorf("got %v", problems)
	}
	if keys := keysOf(t, s, ""); len(keys) > 0 {
		t.Errorf("the probe has left %v", keys)
	}
}

// Stores with folders remove empty ones, which must not take a new object with it or fail its write.
func testWritesBesideDeletions(t *testing.T, s objstore.Store) {
	var group sync.WaitGroup
	for writer := range 4 {
		group.Go(func() {
			for i := range 25 {
				key := fmt.Sprintf("a/b/c/%d-%d", writer, i)
				err := errors.Join(put(t.Context(), s, key, key), errorOf(s.Get(t.Context(), key, 100)), s.Delete(t.Context(), []string{key}))
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
}
