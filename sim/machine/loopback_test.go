package machine

import (
	"net"
	"testing"
)

func TestLoopbackHasTCPAddresses(t *testing.T) {
	host := NewLoopback()
	defer host.Close()
	l, err := host.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr)
	_, port, _ := net.SplitHostPort(at.String())
	client, err := host.Dial(t.Context(), "tcp", "localhost:"+port)
	if err != nil {
		t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if !at.IP.IsUnspecified() || server.LocalAddr().String() != "127.0.0.1:"+port {
		t.Errorf("the listener is at %v, and its connection at %v", at, server.LocalAddr())
	}
	if from := server.RemoteAddr().(*net.TCPAddr); from != client.LocalAddr() || from.Port == at.Port {
		t.Errorf("the client is at %v, and the server sees it at %v", client.LocalAddr(), from)
	}
}

func TestLoopbackFailsInTheWordsOfPackageNet(t *testing.T) {
	host := NewLoopback()
	defer host.Close()
	for address, want := range map[string]string{
		"127.0.0.1:1":     "dial tcp 127.0.0.1:1: connect: connection refused",
		"192.0.2.1:9092":  "dial tcp 192.0.2.1:9092: connect: network is unreachable",
		"no.invalid:9092": "dial tcp: lookup no.invalid: no such host",
	} {
		if _, err := host.Dial(t.Context(), "tcp", address); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, err := host.Listen("tcp", "127.0.0.1:9092"); err != nil {
		t.Fatal(err)
	}
	const want = "listen tcp 127.0.0.1:9092: bind: address already in use"
	if _, err := host.Listen("tcp", "localhost:9092"); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
