//go:build !linux

package server

import (
	"net"
	"syscall"
)

func disablePacing(*net.TCPListener) {}

func bindOnly(_, _ string, _ syscall.RawConn) error { return nil }
