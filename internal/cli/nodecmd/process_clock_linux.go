package nodecmd

import (
	"time"

	"golang.org/x/sys/unix"
)

// leaseClock counts from when the machine was started, and the time that it was suspended for with the rest.
func leaseClock() time.Time {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return time.Now() // not allowed here, now or later
	}
	return time.Unix(t.Unix())
}
