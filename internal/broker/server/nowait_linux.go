//go:build !race

package server

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// readNow and sendNow are read(2) and send(2) on a nonblocking socket. They are raw system calls,
// which the scheduler does not see: for an ordinary one, another thread checks every 20 µs whether
// it has returned, and that costs more than most of these calls. Sending a file can block on the
// disk, so it must not be done this way.
func readNow(fd int, p []byte) (int, error) {
	n, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

func sendNow(fd int, p []byte, flags int) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), uintptr(flags), 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
