package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"
)

// keepAlive detects peers that have vanished, without probing every idle one every few seconds.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Minute, Interval: 30 * time.Second, Count: 4}

// Listen returns a TCP listener on an address of the form host:port.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	l, err := lc.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, listenError(address, err)
	}
	if tcp := l.(*net.TCPListener); tcp.Addr().(*net.TCPAddr).IP.IsLoopback() {
		disablePacing(tcp)
	}
	return l, nil
}

// MayListen returns the error that Listen would return now. On Linux the port never accepts a
// connection during the check.
func MayListen(address string) error {
	lc := net.ListenConfig{Control: bindOnly}
	l, err := lc.Listen(context.Background(), "tcp", address)
	switch {
	case errors.Is(err, errBound):
		return nil
	case err != nil:
		return listenError(address, err)
	}
	return l.Close()
}

// errBound aborts a Listen after a successful bind.
var errBound = errors.New("the address is free")

func listenError(address string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("cannot listen on %s: another process has that port; stop it, or set another port in listeners: %w",
			address, err)
	}
	return fmt.Errorf("cannot listen on %s: check the address in listeners: %w", address, err)
}
