package vfs

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// freeStepBytes is how much of a removed file is freed at a time. With pages of 4 KiB it is a
// multiple of the largest folio. A cut within a folio would zero bytes that a socket is still
// sending.
const freeStepBytes = 8 << 20

// freeAtOnceBytes is the size up to which a file is simply removed.
const freeAtOnceBytes = 1 << 20

// Remove frees a large file in steps, and only a few at a time on its device.
// Freeing gigabytes at once holds up the disk's other work, above all with online discard. The
// space is free when it returns, unless the file is still in use.
func (p pacedFS) Remove(name string) error {
	info, err := os.Lstat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() <= freeAtOnceBytes || !freesInSteps(name) || p.priorityIn(filepath.Dir(name)) != nil {
		return os.Remove(name)
	}
	d := deviceFor(DeviceOf(info))
	turn := &d.removals[d.nextRemoval.Add(1)%removalsMax]
	turn.Lock()
	defer turn.Unlock()
	f, err := openFile(name, os.O_WRONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK)
	if err != nil {
		return os.Remove(name)
	}
	defer f.Close() // frees what is left
	if err := os.Remove(name); err != nil {
		return err
	}
	if isLastReference(f) {
		d.shrink(f, info.Size())
	}
	return nil
}

// RemoveAll frees the files directly in a directory as Remove does.
func (p pacedFS) RemoveAll(name string) error {
	if info, err := os.Lstat(name); err == nil && info.IsDir() && filepath.Base(name) != "." {
		entries, _ := os.ReadDir(name) // os.RemoveAll reports what fails here
		for _, e := range entries {
			if e.Type().IsRegular() {
				_ = p.Remove(filepath.Join(name, e.Name()))
			}
		}
	}
	return os.RemoveAll(name)
}

// freesInSteps reports whether a file is on ext4 or XFS. Elsewhere a truncation may cost more than
// it saves, and a lease may not see other hosts' readers.
func freesInSteps(name string) bool {
	var st unix.Statfs_t
	if os.Getpagesize() != 4<<10 || unix.Statfs(name, &st) != nil {
		return false
	}
	return st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC
}

// isLastReference reports whether nothing but f leads to its file: no hard link, and no descriptor
// or mapping of any process. Linux grants a write lease only to the sole user of a file.
func isLastReference(f *os.File) bool {
	if st, err := fstat(f); err != nil || st.Nlink > 0 {
		return false
	}
	err := onFD(f, func(fd int) error {
		_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK)
		return err
	})
	return err == nil
}

func (d *device) shrink(f *os.File, size int64) {
	for size = (size - 1) / freeStepBytes * freeStepBytes; size >= 0; size -= freeStepBytes {
		d.priority.yield()
		if f.Truncate(size) != nil {
			return
		}
	}
}
