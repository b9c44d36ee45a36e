package remoteread

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	// diskRetryInterval is how long blocks are kept in memory after the disk has failed.
	diskRetryInterval = 30 * time.Second
	// The cache leaves a twentieth of its volume free for the logs, but no more than spareBytesMax.
	spareBytesMax = 1 << 30
)

// errRepeat means that a block has left the cache before it could be used, through no fault of the
// bucket. The next attempt downloads it again.
var errRepeat = errors.New("the block has left the cache")

func (r *Reader) emptyDir() {
	if err := r.cfg.FS.RemoveAll(r.cfg.Dir); err != nil {
		r.cfg.Logger.Warn("cannot empty the cache of remote storage; delete the directory", "dir", r.cfg.Dir, "err", err)
	}
}

// usage returns the free and total bytes of the cache's volume. ok is false if they are unknown.
func (r *Reader) usage() (free, total int64, ok bool) {
	for dir := r.cfg.Dir; ; dir = filepath.Dir(dir) {
		free, total, err := r.cfg.FS.Usage(dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return int64(free), int64(total), err == nil && int64(total) > 0
		}
	}
}

func (r *Reader) diskCapacity() int64 {
	if _, total, ok := r.usage(); ok {
		return min(r.cfg.CacheBytes, total/10)
	}
	return r.cfg.CacheBytes
}

// shelfFor returns where a block of the given size is to be kept.
func (r *Reader) shelfFor(size int64) *shelf {
	r.mu.Lock()
	failed := time.Now().Before(r.mu.diskRetry)
	r.mu.Unlock()
	if failed || size > r.disk.capacity/2 {
		return r.memory
	}
	if free, total, ok := r.usage(); ok && free-size < min(total/20, spareBytesMax) {
		r.diskFailed(fmt.Errorf("its volume has only %s free", prose.Bytes(free)))
		return r.memory
	}
	return r.disk
}

// diskFailed gives up the disk for a while, and frees the space that the cache takes on it.
func (r *Reader) diskFailed(cause error) {
	r.mu.Lock()
	known := r.mu.diskErr != nil
	r.mu.diskErr = cause
	r.mu.diskRetry = time.Now().Add(diskRetryInterval)
	for _, p := range r.mu.partitions {
		for _, b := range slices.Clone(p.blocks) {
			if b.shelf == r.disk {
				r.dropLocked(b)
			}
		}
	}
	r.unlock()
	if !known {
		r.cfg.Logger.Warn("cannot use the disk for the cache of remote storage; tiered records are read through "+
			"a small cache in memory, which is slower; free disk space, or set remote.log.cache.dir",
			"dir", r.cfg.Dir, "err", cause)
	}
}

// writeFile stores the batches of a block.
func (r *Reader) writeFile(path string, data []byte) error {
	f, err := r.cfg.FS.Create(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := r.createDir(); err != nil {
			return err
		}
		f, err = r.cfg.FS.Create(path)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	return errors.Join(err, f.Close())
}

func (r *Reader) createDir() error {
	if err := r.cfg.FS.MkdirAll(r.cfg.Dir); err != nil {
		return err
	}
	return r.cfg.FS.Chmod(r.cfg.Dir, 0o700)
}

func (r *Reader) nextPathLocked() string {
	r.mu.files++
	return filepath.Join(r.cfg.Dir, fmt.Sprintf("%016x-%d.block", r.instance, r.mu.files))
}

// openBlock is a ready block that can be read.
type openBlock struct {
	*segment.Reader
	file vfs.File // nil if the block is in memory
}

func (r *Reader) open(b *block) (openBlock, error) {
	var o openBlock
	files := segment.Files{
		Log:         segment.File{Data: bytes.NewReader(b.data), Size: b.Bytes},
		OffsetIndex: segment.File{Data: bytes.NewReader(b.offsets), Size: int64(len(b.offsets))},
	}
	if b.path != "" {
		f, err := r.cfg.FS.Open(b.path)
		if err != nil {
			return o, err
		}
		o.file = f
		files.Log.Data = f
	}
	o.Reader = segment.NewReader(b.Base, files)
	return o, nil
}

func (o openBlock) close() {
	if o.file != nil {
		_ = o.file.Close() // it was only read
	}
}

// unreadable drops a block after an error from reading it. It returns errRepeat unless the block is
// in memory, where it has exactly the bytes of the bucket.
func (r *Reader) unreadable(b *block, cause error) error {
	r.mu.Lock()
	evicted := b.dropped
	r.dropLocked(b)
	r.unlock()
	if b.path == "" {
		return fmt.Errorf("%w: the batches of offsets %d to %d: %v", errInvalidBatch, b.Base, b.End-1, cause)
	}
	if !evicted {
		r.diskFailed(cause)
	}
	return errRepeat
}
