package server

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestOnlyLoopbackIsNotPaced looks at the congestion control of accepted connections.
func TestOnlyLoopbackIsNotPaced(t *testing.T) {
	system, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	if err != nil {
		t.Skip(err)
	}
	for address, want := range map[string]string{
		"127.0.0.1:0": "reno",
		"0.0.0.0:0":   strings.TrimSpace(string(system)),
	} {
		l, err := Listen(context.Background(), address)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		_, port, _ := net.SplitHostPort(l.Addr().String())
		client, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		nc, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if got := congestionControl(t, nc.(*net.TCPConn)); got != want {
			t.Errorf("a connection of a listener on %s uses %q, want %q", address, got, want)
		}
	}
}

func congestionControl(t *testing.T, nc *net.TCPConn) (name string) {
	t.Helper()
	raw, err := nc.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			name, err = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimRight(name, "\x00")
}

// TestMayListen: it says what Listen would.
func TestMayListen(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "0.0.0.0", "[::]", "[::1]", ""} {
		l, err := Listen(t.Context(), host+":0")
		if err != nil {
			t.Logf("%s: %v", host, err) // a system without IPv6
			continue
		}
		_, port, _ := net.SplitHostPort(l.Addr().String())
		for _, other := range []string{host, "0.0.0.0", ""} {
			if err := MayListen(other + ":" + port); !errors.Is(err, unix.EADDRINUSE) {
				t.Errorf("%s at the port of a listener on %s: %v", other, host, err)
			}
		}
		l.Close()
		if err := MayListen(host + ":" + port); err != nil {
			t.Errorf("%s once it is free: %v", host, err)
		}
	}
	if err := MayListen("192.0.2.1:9092"); !errors.Is(err, unix.EADDRNOTAVAIL) {
		t.Errorf("an address of another machine: %v", err)
	}
}
