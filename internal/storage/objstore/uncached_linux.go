package objstore

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// uncachedWriter writes a file past the page cache for as long as the file system accepts that. Cached
// writes cost several times the CPU, evict the logs' pages, and leave so much to one sync that the
// logs on the same volume wait for it.
type uncachedWriter struct {
	file   *os.File
	direct bool
}

func newUncachedWriter(file *os.File) io.Writer {
	return &uncachedWriter{file: file, direct: setFlags(file, unix.O_DIRECT) == nil}
}

func (w *uncachedWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	if !w.direct || !errors.Is(err, unix.EINVAL) {
		return n, err
	}
	// The address or the length is not aligned, which is usual for the last piece.
	w.direct = false
	if err := setFlags(w.file, 0); err != nil {
		return n, err
	}
	rest, err := w.file.Write(p[n:])
	return n + rest, err
}

func setFlags(file *os.File, flags int) error {
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETFL, flags)
	return os.NewSyscallError("fcntl", err)
}
