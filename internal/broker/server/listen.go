package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/base/sockets"
)

// keepAlive detects peers that have vanished, without probing every idle one every few seconds.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Minute, Interval: 30 * time.Second, Count: 4}

// Listen returns a TCP listener on an address of the form host:port.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	l, err := listen(ctx, net.ListenConfig{KeepAliveConfig: keepAlive}, address)
	if err != nil {
		return nil, listenError(address, err)
	}
	if tcp, ok := l.(*net.TCPListener); ok && tcp.Addr().(*net.TCPAddr).IP.IsLoopback() {
		disablePacing(tcp)
	}
	return l, nil
}

// MayListen returns the error that Listen would return now. On Linux the port never accepts a
// connection during the check.
func MayListen(address string) error {
	l, err := listen(context.Background(), net.ListenConfig{Control: bindOnly}, address)
	switch {
	case errors.Is(err, errBound):
		return nil
	case err != nil:
		return listenError(address, err)
	}
	return l.Close()
}

func listen(ctx context.Context, config net.ListenConfig, address string) (net.Listener, error) {
	if simulated := sockets.Simulated(); simulated != nil {
		return simulated.Listen("tcp", address)
	}
	return config.Listen(ctx, "tcp", address)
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
