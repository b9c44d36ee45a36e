package nodecmd

import (
	"time"

	"golang.org/x/sys/unix"
)

// leaseClock returns the time since the machine booted, including any time that it was suspended.
func leaseClock() time.Time {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return time.Now() // the call is not permitted, and never will be, so the clocks do not mix
	}
	return time.Unix(t.Unix())
}
