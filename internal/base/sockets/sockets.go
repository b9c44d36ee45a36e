package sockets

import (
	"context"
	"net"
	"net/http"
	"time"
)

// Network stands in for that of the operating system.
type Network interface {
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	Listen(network, address string) (net.Listener, error)
}

var lookUp = func() Network { return nil }

// Simulate sets the function that returns the network of the calling goroutine, or nil for the
// real one. It may only be called during package initialization.
func Simulate(networkOfCaller func() Network) { lookUp = networkOfCaller }

// Simulated returns the network of the calling goroutine, or nil if that is the real one.
func Simulated() Network { return lookUp() }

// Dial is DialContext of a zero net.Dialer.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if simulated := Simulated(); simulated != nil {
		return simulated.Dial(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// DialWithin returns Dial with a timeout. Zero means none.
func DialWithin(timeout time.Duration) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if simulated := Simulated(); simulated != nil {
			return simulated.Dial(ctx, network, address) // which never waits
		}
		return (&net.Dialer{Timeout: timeout}).DialContext(ctx, network, address)
	}
}

// Listen is net.Listen.
func Listen(network, address string) (net.Listener, error) {
	if simulated := Simulated(); simulated != nil {
		return simulated.Listen(network, address)
	}
	return net.Listen(network, address)
}

// ForHTTP puts a transport on the caller's network, and returns it. On the real network it changes
// nothing, because a transport with a dialer of its own does not try HTTP/2.
func ForHTTP(transport *http.Transport) *http.Transport {
	if simulated := Simulated(); simulated != nil {
		transport.DialContext = simulated.Dial
	}
	return transport
}
