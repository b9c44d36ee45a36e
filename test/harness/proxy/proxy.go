package proxy

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A Proxy forwards connections to one address. It is safe for concurrent use.
type Proxy struct {
	listener   net.Listener
	delay      atomic.Int64 // each way, as a time.Duration
	swallowing atomic.Bool
	refusing   atomic.Bool
	carried    atomic.Int64 // bytes
	conns      sync.Map     // has the net.Conn of each client as a key
}

// New returns a proxy that listens at one address and forwards to another.
func New(at, to string) (*Proxy, error) {
	listener, err := net.Listen("tcp", at)
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: listener}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client, to)
		}
	}()
	return p, nil
}

// Delay sets the delay of each direction.
func (p *Proxy) Delay(d time.Duration) { p.delay.Store(int64(d)) }

// Swallow makes the proxy a black hole: it accepts connections and drops what it is sent.
func (p *Proxy) Swallow() { p.swallowing.Store(true) }

// Refuse ends all connections, and each new one at once.
func (p *Proxy) Refuse() {
	p.refusing.Store(true)
	p.endConnections()
}

// Mend ends Swallow and Refuse. A connection that has lost bytes stays open and silent.
func (p *Proxy) Mend() {
	p.swallowing.Store(false)
	p.refusing.Store(false)
}

// Reset is Mend, and ends all connections.
func (p *Proxy) Reset() {
	p.Mend()
	p.endConnections()
}

// Carried returns how many bytes have been forwarded.
func (p *Proxy) Carried() int64 { return p.carried.Load() }

// Close ends all connections and stops listening.
func (p *Proxy) Close() {
	_ = p.listener.Close() // there is nothing to lose
	p.Refuse()
}

func (p *Proxy) endConnections() {
	for conn := range p.conns.Range {
		_ = conn.(net.Conn).Close() // it may be closed already
	}
}

func (p *Proxy) serve(client net.Conn, to string) {
	defer client.Close()
	p.conns.Store(client, nil)
	defer p.conns.Delete(client)
	if p.refusing.Load() {
		return
	}
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	go p.forward(server, client)
	p.forward(client, server)
}

func (p *Proxy) forward(to, from net.Conn) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 256)
	go func() {
		defer close(chunks)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(time.Duration(p.delay.Load()))}
		}
	}()
	defer to.Close()
	lost := false // nothing may follow a hole in the stream
	for c := range chunks {
		time.Sleep(time.Until(c.due))
		if lost = lost || p.swallowing.Load(); !lost {
			n, _ := to.Write(c.data) // the other direction notices a connection that has ended
			p.carried.Add(int64(n))
		}
	}
}
