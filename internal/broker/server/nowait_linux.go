//go:build !race

package server

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// readNow and sendNow are read(2) and send(2) of a socket that does not block. The scheduler does not hear of them: told
// of a call it has another thread look every 20 us whether it has ended, which takes longer than most of these do.
// What sends a file may wait for the disk, and is no such call.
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
