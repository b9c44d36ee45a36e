package nodecmd

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// timerSlack is how late the kernel may end a wait of this process. Go's timers count in whole milliseconds anyway.
const timerSlack = time.Millisecond

// relaxTimers sets timerSlack for every thread that there is, and so for those that they start (ADR 0026). With Linux's 50 us Go's
// monitor thread wakes thousands of times a second while a broker works. It is also who takes the P from a goroutine that waits
// for a disk: where syncs keep theirs it has to be quick. A program with C in it cannot reach its threads, and goes on as it is.
func relaxTimers() {
	if vfs.SyncsAside() {
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	}
}
