//go:build race

package server

import "golang.org/x/sys/unix"

// The race detector sees what these read and write, so that it finds a chunk that is used again too early.
func readNow(fd int, p []byte) (int, error) { return unix.Read(fd, p) }

func sendNow(fd int, p []byte, flags int) (int, error) { return unix.SendmsgN(fd, p, nil, nil, flags) }
