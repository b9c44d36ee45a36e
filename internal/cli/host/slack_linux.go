package host

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// timerSlack is how late the kernel may wake this process from a timed wait. Go's timers have a
// resolution of a millisecond anyway.
const timerSlack = time.Millisecond

// RelaxTimers sets timerSlack for every existing thread, and new threads inherit it (ADR 0026).
// With Linux's default of 50 us, Go's monitor thread wakes thousands of times a second while a
// broker is busy.
//
// That thread also takes the P from a goroutine that is blocked on a disk, so it must stay prompt
// if syncs hold on to their P; the slack is then left alone. A program that uses cgo cannot reach
// all of its threads, and keeps the default too.
func RelaxTimers() {
	if vfs.SyncsAside() {
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	}
}
