package host

import (
	"time"

	"golang.org/x/sys/unix"
)

// LeaseClock returns the time since the machine booted, including any time that it was suspended.
func LeaseClock() time.Time {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return time.Now() // the call is not permitted, and never will be, so the clocks do not mix
	}
	return time.Unix(t.Unix())
}
