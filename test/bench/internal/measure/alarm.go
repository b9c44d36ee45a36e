package measure

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// An Alarm waits as exactly as Nanosleep, but in Go's network poller, so that it holds no thread.
// It is for one goroutine.
type Alarm struct {
	fd   int
	file *os.File
}

// NewAlarm returns an alarm, which must be closed.
func NewAlarm() (*Alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	return &Alarm{fd: fd, file: os.NewFile(uintptr(fd), "timerfd")}, nil
}

// Sleep waits for d, if that is positive.
func (a *Alarm) Sleep(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	if err := unix.TimerfdSettime(a.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil); err != nil {
		return os.NewSyscallError("timerfd_settime", err)
	}
	var expirations [8]byte
	_, err := a.file.Read(expirations[:])
	return err
}

// Close releases the timer.
func (a *Alarm) Close() error { return a.file.Close() }
