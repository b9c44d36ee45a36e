package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	// tempFolder holds objects until they are complete. Listings skip it.
	tempFolder = ".tmp"
	// tempLifetime is how long a temporary file may go unmodified before it counts as left by a crash.
	// Removing one that is in use only fails its write.
	tempLifetime = 10 * time.Minute
	// placeAttempts bounds the races that a write may lose to the removal of empty folders.
	placeAttempts = 100
)

// Put implements [Store].
func (d *Directory) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error {
	return d.write(ctx, key, content, crc, os.Rename)
}

// Create implements [Store].
func (d *Directory) Create(ctx context.Context, key string, content []byte) error {
	return d.write(ctx, key, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content))), checksum.Of(content), link)
}

// errTaken stands for fs.ErrExist of the object itself, as opposed to that of a folder.
var errTaken = errors.New("the name is taken")

// link gives a file a second name, unless that exists.
func link(temp, path string) error {
	err := os.Link(temp, path)
	switch {
	case errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM):
		return fmt.Errorf("%v; use a file system that supports hard links", err)
	case !errors.Is(err, fs.ErrExist):
		return err
	}
	// An NFS client that has repeated the request finds its own link.
	ours, _ := os.Stat(temp)
	found, _ := os.Stat(path)
	if os.SameFile(ours, found) {
		return nil
	}
	return errTaken
}

// write makes a complete and durable temporary file, and then has publish give it its name.
func (d *Directory) write(ctx context.Context, key string, content *io.SectionReader, crc uint32, publish func(temp, path string) error) error {
	if err := checkKey(key); err != nil {
		return err
	}
	err := d.run(ctx, func(c *call) error {
		temp := filepath.Join(d.root, tempFolder, rand.Text())
		defer os.Remove(temp)
		err := d.writeTemp(c, temp, content, crc)
		if err == nil {
			err = d.place(key, func() error { return publish(temp, d.path(key)) })
		}
		if errors.Is(err, errTaken) {
			return fs.ErrExist
		}
		return describe(err)
	})
	return failed("writing", d.path(key), err)
}

func (d *Directory) writeTemp(c *call, temp string, content *io.SectionReader, crc uint32) error {
	if err := makeFolder(filepath.Dir(temp)); err != nil {
		return err
	}
	file, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	if info, err := file.Stat(); err == nil {
		d.sweep(info.ModTime())
	}
	var writer io.Writer = file
	if content.Size() > copyBufferBytes {
		writer = newUncachedWriter(file)
	}
	err = c.writeFrom(writer, content, crc)
	if err == nil {
		err = file.Sync()
	}
	return cmp.Or(err, file.Close(), c.proceed())
}

func (c *call) writeFrom(file io.Writer, content *io.SectionReader, crc uint32) error {
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	var sum uint32
	source := io.NewSectionReader(content, 0, content.Size())
	for left := source.Size(); left > 0; left -= int64(len(buffer)) {
		piece := buffer[:min(left, int64(len(buffer)))]
		var readErr error
		err := c.borrow(func() { _, readErr = io.ReadFull(source, piece) })
		if err = cmp.Or(err, readErr); err != nil {
			return err
		}
		sum = checksum.Add(sum, piece)
		if _, err := file.Write(piece); err != nil {
			return err
		}
	}
	return checkCRC(sum, crc)
}

// place makes the folders of a key, calls publish, and makes the new name durable.
func (d *Directory) place(key string, publish func() error) error {
	folders := d.foldersOf(key)
	err := fs.ErrNotExist
	for i := 0; i < placeAttempts && errors.Is(err, fs.ErrNotExist); i++ {
		if err = makeFolders(folders[1:]); err == nil {
			err = publish()
		}
	}
	if err != nil {
		return err
	}
	// Every folder is synced: one that another writer has just made may not be durable yet.
	for _, folder := range slices.Backward(folders) {
		if err := syncFolder(folder); err != nil {
			return err
		}
	}
	return nil
}

func makeFolders(paths []string) error {
	for _, path := range paths {
		if err := makeFolder(path); err != nil {
			return err
		}
	}
	return nil
}

func makeFolder(path string) error {
	if err := os.Mkdir(path, 0o777); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// syncFolder ignores a folder that was removed, because all its objects were deleted.
func syncFolder(path string) error {
	if err := vfs.OS.SyncDir(path); !isMissing(err) {
		return err
	}
	return nil
}

// sweep removes, now and then, the temporary files that crashes have left. now is from the file
// system, whose clock may differ from this machine's. What it misses is left to the next sweep.
func (d *Directory) sweep(now time.Time) {
	last := d.sweptAt.Load()
	if now.Sub(time.Unix(last, 0)).Abs() < tempLifetime || !d.sweptAt.CompareAndSwap(last, now.Unix()) {
		return
	}
	folder := filepath.Join(d.root, tempFolder)
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && now.Sub(info.ModTime()) > tempLifetime {
			_ = os.Remove(filepath.Join(folder, entry.Name()))
		}
	}
}
