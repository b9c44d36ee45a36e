//go:build unix

package main

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const (
	cleanupTime  = time.Minute // for a stopped suite to end its servers and remove its files
	pollInterval = 100 * time.Millisecond
)

// runGroup runs cmd in a process group of its own, and leaves nothing of it to hold the lane's ports.
func runGroup(cmd *exec.Cmd) error {
	signal := func(s syscall.Signal) error { return syscall.Kill(-cmd.Process.Pid, s) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return signal(syscall.SIGTERM) }
	cmd.WaitDelay = cleanupTime
	if err := cmd.Start(); err != nil {
		return err
	}
	err := cmd.Wait()
	for deadline := time.Now().Add(cleanupTime); signal(0) == nil; time.Sleep(pollInterval) {
		if time.Now().After(deadline) {
			_ = signal(syscall.SIGKILL) // fails only if the group has just ended
			break
		}
	}
	return err
}

// follow copies a file to out as it grows, until stop is called. A pipe would not do: a server
// that outlives its suite would hold it open.
func follow(name string, out io.Writer) (stop func(), err error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	stopping := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer file.Close()
		for last := false; !last; {
			select {
			case <-stopping:
				last = true
			case <-time.After(pollInterval):
			}
			_, _ = io.Copy(out, file) // the file has what cannot be shown
		}
	}()
	return func() {
		close(stopping)
		<-done
	}, nil
}
