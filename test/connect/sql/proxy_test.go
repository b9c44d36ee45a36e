//go:build manual

package sql

import (
	"bytes"
	"fmt"
	"net"
	"sync/atomic"
)

// A proxy stands between a sink and its database.
type proxy struct {
	// down ends each connection when it is next used.
	down atomic.Bool
	// hung drops the requests.
	hung atomic.Bool
	// loseCommit lets the next COMMIT through, and ends the connection in place of its response.
	loseCommit atomic.Bool
}

// proxied makes the configs of d lead through a new proxy.
func (d *target) proxied() *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { listener.Close() })
	p, server := new(proxy), fmt.Sprint("127.0.0.1:", d.port)
	d.cleartext = true // the proxy looks for COMMIT
	d.port = listener.Addr().(*net.TCPAddr).Port
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client, server)
		}
	}()
	return p
}

func (p *proxy) serve(client net.Conn, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		client.Close()
		return
	}
	var cut atomic.Bool
	go relay(hanging{server, &p.hung}, client, func(request []byte) bool {
		if bytes.Contains(request, []byte("COMMIT")) && p.loseCommit.Swap(false) {
			cut.Store(true)
		}
		return !p.down.Load()
	})
	relay(client, server, func([]byte) bool { return !cut.Load() })
}

type hanging struct {
	net.Conn
	hung *atomic.Bool
}

func (h hanging) Write(b []byte) (int, error) {
	if h.hung.Load() {
		return len(b), nil
	}
	return h.Conn.Write(b)
}

func relay(to, from net.Conn, pass func([]byte) bool) {
	defer to.Close()
	defer from.Close()
	for buffer := make([]byte, 1<<16); ; {
		n, err := from.Read(buffer)
		if err != nil || !pass(buffer[:n]) {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
