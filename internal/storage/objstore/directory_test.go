package objstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/base/synctest"
)

func put(ctx context.Context, s Store, key, content string) error {
	return s.Put(ctx, key, io.NewSectionReader(strings.NewReader(content), 0, int64(len(content))), checksum.Of([]byte(content)))
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func filesIn(t *testing.T, root string) (names []string) {
	check(t, fs.WalkDir(os.DirFS(root), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	return names[1:]
}

// expectUnavailable fails unless every operation reports the text, and none a missing object.
func expectUnavailable(t *testing.T, d *Directory, text string) {
	t.Helper()
	ctx := t.Context()
	_, getErr := d.Get(ctx, "a/b", 1)
	listErr := d.List(ctx, "", func(Object) bool { return true })
	for _, err := range []error{put(ctx, d, "a/b", "x"), d.Create(ctx, "a/c", nil), getErr, listErr, d.Delete(ctx, []string{"a/b"})} {
		if err == nil || !strings.Contains(err.Error(), text) || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}

func TestMissingDirectoryIsNotCreated(t *testing.T) {
	parent := t.TempDir()
	expectUnavailable(t, NewDirectory(filepath.Join(parent, "bucket")), "mount its volume")
	if files := filesIn(t, parent); len(files) > 0 {
		t.Errorf("got %v", files)
	}
}

func TestUnmountedDirectoryIsNotFilled(t *testing.T) {
	d := NewDirectory(t.TempDir())
	check(t, put(t.Context(), d, "a/b", "x"))
	// A volume that is mounted again may get another device number.
	d.device.Store(new(*d.device.Load() + 1))
	check(t, put(t.Context(), d, "a/c", "x"))
	// Emptying the directory is not unmounting it.
	check(t, os.RemoveAll(d.path("a")), put(t.Context(), d, "a/b", "x"), os.RemoveAll(d.path("a")))

	d.device.Store(new(*d.device.Load() + 1))
	expectUnavailable(t, d, "mount its volume again")
	if files := filesIn(t, d.root); !slices.Equal(files, []string{tempFolder}) {
		t.Errorf("got %v", files)
	}
}

func TestDirectoryLeavesNothingBehind(t *testing.T) {
	d := NewDirectory(t.TempDir())
	old, current := d.path(tempFolder+"/old"), d.path(tempFolder+"/current")
	past := time.Now().Add(-2 * tempLifetime)
	check(t, os.Mkdir(d.path(tempFolder), 0o777), os.WriteFile(old, nil, 0o666), os.WriteFile(current, nil, 0o666), os.Chtimes(old, past, past))

	check(t, put(t.Context(), d, "a/b/c/d", "x"), d.Create(t.Context(), "a/e", nil))
	wrong := d.Put(t.Context(), "f/g", io.NewSectionReader(strings.NewReader("x"), 0, 1), 0)
	if wrong == nil || d.Create(t.Context(), "a/e", nil) == nil {
		t.Error("a write that must fail has succeeded")
	}
	check(t, d.Delete(t.Context(), []string{"a/b/c/d"}))
	if got, want := filesIn(t, d.root), []string{".tmp", ".tmp/current", "a", "a/e"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDirectoryListsInTheOrderOfKeys(t *testing.T) {
	d := NewDirectory(t.TempDir())
	want := []string{"a-1", "a.json", "a/b", "a0"}
	for _, key := range want {
		check(t, put(t.Context(), d, key, "x"))
	}
	check(t, os.WriteFile(d.path("a/.nfs0001"), nil, 0o666))
	var got []string
	check(t, d.List(t.Context(), "", func(o Object) bool {
		got = append(got, o.Key)
		return true
	}))
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestKeysCannotLeaveTheDirectory(t *testing.T) {
	parent := t.TempDir()
	check(t, os.Mkdir(filepath.Join(parent, "bucket"), 0o777))
	d := NewDirectory(filepath.Join(parent, "bucket"))
	for _, key := range []string{"", "../a", "/a", "a//b", "a/", ".tmp/a", `a\b`} {
		if put(t.Context(), d, key, "x") == nil || d.Delete(t.Context(), []string{key}) == nil {
			t.Errorf("the key %q was accepted", key)
		}
	}
	if files := filesIn(t, parent); len(files) != 1 {
		t.Errorf("got %v", files)
	}
}

// hungFile is a file whose reads wait for a channel.
type hungFile chan struct{}

func (f hungFile) ReadAt(p []byte, _ int64) (int, error) {
	<-f
	return copy(p, bytes.Repeat([]byte{1}, len(p))), nil
}

func TestHungFileSystem(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		d, file, dst := NewDirectory(root), make(hungFile), make([]byte, 1)
		started := make(chan struct{}, 2*maxCalls)
		for range cap(started) {
			err := d.run(t.Context(), func(c *call) error {
				started <- struct{}{}
				return c.readInto(dst, file, 0)
			})
			if !errors.Is(err, errStalled) {
				t.Fatalf("got %v", err)
			}
		}
		if len(started) != maxCalls {
			t.Errorf("%d goroutines are in the file system", len(started))
		}
		close(file)
		synctest.Wait()
		if dst[0] != 0 {
			t.Error("a read has written to its buffer after it had returned")
		}
		check(t, put(t.Context(), d, "a", "x"))
	})
}
