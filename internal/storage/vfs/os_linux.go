package vfs

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// fuseMagic is what statfs says of a FUSE mount: the kernel does not pass syncfs on to it.
const fuseMagic = 0x65735546

// onFD runs call on the descriptor of f, again after a signal, and holds off a Close meanwhile.
func onFD(f *os.File, call func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var callErr error
	err = conn.Control(func(fd uintptr) {
		for {
			if callErr = call(int(fd)); callErr != unix.EINTR {
				return
			}
		}
	})
	return errors.Join(err, callErr)
}

// lockFile takes two locks, which Linux keeps apart: the fcntl lock that Apache Kafka holds on its
// data directories, and the flock that Moldau 0.1.0 holds. The first is an open file description
// lock. Unlike a classic fcntl lock it excludes other holders in this process too, and survives
// when one of them closes the file.
func lockFile(f *os.File) error {
	// Any other error means that the file system has no such locks, so Kafka holds none either.
	if err := setRecordLock(f, unix.F_WRLCK); errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrLocked
	}
	if err := flock(f); err == nil {
		return nil
	}
	// Network file systems may implement flock as a record lock, which then conflicts with the one
	// above. There the flock alone excludes both kinds of holder.
	_ = setRecordLock(f, unix.F_UNLCK)
	return flock(f)
}

// setRecordLock sets or clears an open file description lock on all of f, without waiting.
func setRecordLock(f *os.File, kind int16) error {
	return onFD(f, func(fd int) error { return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind}) })
}

// syncReports reports whether syncfs of the running kernel can be trusted.
var syncReports = sync.OnceValue(func() bool {
	var u unix.Utsname
	return unix.Uname(&u) == nil && syncfsReportsErrors(unix.ByteSliceToString(u.Release[:]))
})

// syncfsReportsErrors reports whether syncfs of a kernel release returns every failure. It returns
// failed write-backs since Linux 5.8, but failed journal commits only since 5.17.
func syncfsReportsErrors(release string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return false
	}
	return major > 5 || major == 5 && minor >= 17
}

func syncFS(root *os.File) error {
	if !syncReports() {
		return fmt.Errorf("syncfs does not report all failures before Linux 5.17: %w", errors.ErrUnsupported)
	}
	var st unix.Statfs_t
	if err := onFD(root, func(fd int) error { return unix.Fstatfs(fd, &st) }); err != nil {
		return fmt.Errorf("statfs %s: %w", root.Name(), err)
	}
	if int64(st.Type) == fuseMagic {
		return fmt.Errorf("syncfs of a FUSE file system: %w", errors.ErrUnsupported)
	}
	if err := onFD(root, unix.Syncfs); err != nil {
		return fmt.Errorf("syncfs %s: %w", root.Name(), err)
	}
	return nil
}

func usage(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, fmt.Errorf("statfs %s: %w", dir, err)
	}
	return st.Bavail * uint64(st.Frsize), st.Blocks * uint64(st.Frsize), nil
}

// FreeInodes trusts only these file systems. Network and FUSE mounts often report invented numbers.
func (*osFS) FreeInodes(dir string) (free int64, limited bool) {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || st.Files == 0 {
		return 0, false
	}
	return int64(st.Ffree), st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC || st.Type == unix.TMPFS_MAGIC
}
