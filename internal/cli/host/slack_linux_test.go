package host

import (
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestRelaxTimers queries every thread, including Go's monitor thread. AllThreadsSyscall panics if
// the threads return different values.
func TestRelaxTimers(t *testing.T) {
	if !vfs.SyncsAside() {
		t.Skip("this kernel does not sync aside")
	}
	RelaxTimers()
	slack, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_GET_TIMERSLACK, 0, 0)
	if errno == syscall.ENOTSUP {
		t.Skip("a program with C in it cannot reach its threads")
	}
	if errno != 0 || slack != uintptr(timerSlack) {
		t.Errorf("the timer slack is %d ns, %v: want %d", slack, errno, timerSlack)
	}
}
