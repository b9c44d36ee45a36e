//go:build race

package server

import "golang.org/x/sys/unix"

// These versions are visible to the race detector, so that it catches a chunk that is reused too
// early.
func readNow(fd int, p []byte) (int, error) { return unix.Read(fd, p) }

func sendNow(fd int, p []byte, flags int) (int, error) { return unix.SendmsgN(fd, p, nil, nil, flags) }
