package complexity

import (
	"time"

	"golang.org/x/sys/windows"
)

// cpuTime is that of the whole process, because package windows has no call for a thread.
func cpuTime() time.Duration {
	var created, exited, kernel, user windows.Filetime
	if err := windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user); err != nil {
		panic(err)
	}
	return time.Duration(user.Nanoseconds() - new(windows.Filetime).Nanoseconds())
}
