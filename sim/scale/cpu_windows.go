package scale

import (
	"time"

	"golang.org/x/sys/windows"
)

// processCPU returns the user and system time of all threads.
func processCPU() time.Duration {
	var created, exited, kernel, user windows.Filetime
	if err := windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user); err != nil {
		panic(err)
	}
	zero := new(windows.Filetime).Nanoseconds()
	return time.Duration(user.Nanoseconds() - zero + kernel.Nanoseconds() - zero)
}
