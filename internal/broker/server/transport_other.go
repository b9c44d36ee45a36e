//go:build !linux

package server

import "net"

type pipes struct{}

func (*pipes) close() {}

func newTransport(c *Conn, _ net.Conn) transport { return newStream(c) }
