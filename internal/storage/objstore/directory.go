package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// Directory is a [Store] whose objects are files below one directory. Several processes may share
// it, also over NFS. The file system must support hard links.
//
// The directory is never created: if it is missing, its volume is probably not mounted.
type Directory struct {
	root  string
	slots chan struct{} // one for each goroutine that is in the file system
	// device is the file system on which the directory was last seen with objects, or nil.
	device  atomic.Pointer[uint64]
	sweptAt atomic.Int64 // in Unix seconds, by the clock of the file system
}

// NewDirectory returns the store in a directory. It does no I/O.
func NewDirectory(path string) *Directory {
	return &Directory{root: filepath.Clean(path), slots: make(chan struct{}, maxCalls)}
}

func (d *Directory) path(key string) string { return filepath.Join(d.root, filepath.FromSlash(key)) }

// checkMounted fails if the directory is missing, or has turned into an empty one on another file
// system, which is what remains when a volume is unmounted. After a restart, the absence of the
// cluster's owner object shows the same.
func (d *Directory) checkMounted() error {
	info, err := os.Stat(d.root)
	switch {
	case isMissing(err):
		return fmt.Errorf("the directory %s %w; mount its volume, or create it if it is new", d.root, ErrNoStore)
	case err != nil:
		return describe(err)
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", d.root)
	}
	device, known := vfs.DeviceOf(info), d.device.Load()
	if known != nil && *known == device {
		return nil
	}
	names, err := readFolder(d.root)
	switch {
	case err != nil:
		return describe(err)
	case len(names) > 0:
		d.device.Store(&device)
	case known != nil:
		return fmt.Errorf("the directory %s has become empty and is on another file system; mount its volume again, or restart this process if it was replaced", d.root)
	}
	return nil
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// describe adds advice to an error of the file system, which may be nil. It hides fs.ErrNotExist and
// fs.ErrExist, which a Store returns only for the object itself.
func describe(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: %w; let the user of this process read and write the directory", ErrDenied, err)
	case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w; add space to the volume, or lower the retention of tiered topics", err)
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist):
		return errors.New(err.Error())
	}
	return err
}

// Get implements [Store].
func (d *Directory) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	var content []byte
	err := d.read(ctx, key, func(c *call, file *os.File, size int64) error {
		if err := checkSize(size, maxBytes); err != nil {
			return err
		}
		content = make([]byte, size)
		return c.readInto(content, file, 0)
	})
	if err != nil {
		return nil, err
	}
	return content, nil
}

// GetRange implements [Store].
func (d *Directory) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	return d.read(ctx, key, func(c *call, file *os.File, size int64) error {
		if err := checkRange(size, position, len(dst)); err != nil {
			return err
		}
		return c.readInto(dst, file, position)
	})
}

func (d *Directory) read(ctx context.Context, key string, use func(c *call, file *os.File, size int64) error) error {
	if err := checkKey(key); err != nil {
		return err
	}
	err := d.run(ctx, func(c *call) error {
		file, err := os.Open(d.path(key))
		if isMissing(err) {
			d.refresh(key)
			file, err = os.Open(d.path(key))
		}
		if isMissing(err) {
			return fs.ErrNotExist
		} else if err != nil {
			return describe(err)
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return describe(err)
		}
		if info.IsDir() {
			return fs.ErrNotExist
		}
		return use(c, file, info.Size())
	})
	return failed("reading", d.path(key), err)
}

// refresh opens the folders that lead to a key. That makes an NFS client forget that a name in them
// was missing, which it otherwise believes for up to a minute after another client has created it.
func (d *Directory) refresh(key string) {
	for _, folder := range d.foldersOf(key) {
		if file, err := os.Open(folder); err == nil {
			file.Close()
		}
	}
}

// foldersOf returns the paths of the folders that lead to a key, beginning with the root.
func (d *Directory) foldersOf(key string) []string {
	folders := []string{d.root}
	names := strings.Split(key, "/")
	for i, name := range names[:len(names)-1] {
		folders = append(folders, filepath.Join(folders[i], name))
	}
	return folders
}

// readInto copies through a buffer, so that a read that hangs cannot write to dst after the caller
// has given up.
func (c *call) readInto(dst []byte, file io.ReaderAt, position int64) error {
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	for len(dst) > 0 {
		n, err := file.ReadAt(buffer[:min(len(dst), len(buffer))], position)
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%w: it was truncated while it was read", ErrSize)
		} else if err != nil {
			return describe(err)
		}
		if err := c.borrow(func() { copy(dst, buffer[:n]) }); err != nil {
			return err
		}
		dst, position = dst[n:], position+int64(n)
	}
	return nil
}
