package peer

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSilenceIsBounded on both ends of a connection between nodes. What it is for is seen where links are cut (test/fault).
func TestSilenceIsBounded(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	served := make(chan net.Conn, 1)
	go func() {
		conn, err := l.Accept()
		if err == nil {
			var hello []byte
			if hello, err = readFrame(conn); err == nil {
				_, _, err = Accept(conn, hello, local(2, "c", Secret{}), nil)
			}
		}
		if err != nil {
			t.Error(err)
		}
		served <- conn
	}()
	dialed, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialed.Close()
	if _, err := Dial(dialed, local(1, "c", Secret{}), 2, ChannelBroker); err != nil {
		t.Fatal(err)
	}
	accepted := <-served
	defer accepted.Close()
	for name, conn := range map[string]net.Conn{"dialed": dialed, "accepted": accepted} {
		raw, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		_ = raw.Control(func(fd uintptr) {
			for option, want := range map[int]int{unix.TCP_USER_TIMEOUT: 3000, unix.TCP_KEEPIDLE: 1, unix.TCP_KEEPINTVL: 1} {
				if got, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, option); got != want || err != nil {
					t.Errorf("%s: option %d is %d, %v; want %d", name, option, got, err, want)
				}
			}
		})
	}
}
