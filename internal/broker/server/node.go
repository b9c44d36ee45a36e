package server

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Peers admits other nodes of the cluster.
type Peers interface {
	// Admit has a connection whose first frame has hello as its body, which is Admit's. It carries the handshake out
	// and returns who has proved to be at the other end: the requests that follow are that node's. Or it uses the
	// connection for something else, and returns with served when that is over, with an error that says why, nil for no
	// special reason. Any other error ends the connection. Admit runs on the connection's goroutine and begins under a
	// deadline for the handshake, which it may change. Server.Stop closes the connection under it.
	Admit(nc net.Conn, listener string, hello []byte) (from peer.Identity, served bool, err error)
}

// errHello says that a connection begins with a hello.
var errHello = errors.New("a hello")

// Node returns who has proved to be at the other end; false for a client.
func (c *Conn) Node() (peer.Identity, bool) {
	if id := c.node.Load(); id != nil {
		return *id, true
	}
	return peer.Identity{}, false
}

// unservedError says what is wrong with a request that is not served; errHello where it is none.
func (c *Conn) unservedError(key, version int16) error {
	switch {
	case !c.atHello():
		return unsupported(key, version)
	case c.begun:
		return &closeError{causeNode, errors.New("a node's hello, which may only be the first frame")}
	default:
		return errHello
	}
}

// atHello tells whether what is unread begins like a hello. framePrefixBytes of it are there.
func (c *Conn) atHello() bool {
	return string(c.in.unread()[wire.LengthBytes:framePrefixBytes]) == peer.Magic
}

// nodeHandshake takes the hello that the connection has to begin with and has Peers decide on it.
func (c *Conn) nodeHandshake() error {
	c.setDeadline(time.Now().Add(handshakeTimeout))
	hello, err := c.takeHello()
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded) && !c.stopping():
		return &closeError{causeNode, fmt.Errorf("no handshake received within %v", handshakeTimeout)}
	case err != nil:
		return err
	case c.in.buffered() > 0:
		return &closeError{causeNode, errors.New("more than a hello before the handshake")}
	}
	// Nothing of the clients' memory is used by now, and never will be.
	c.dropInput()
	c.in, c.memory, c.begun = input{}, &c.srv.nodeMemory, true
	from, served, err := c.lend(hello)
	switch {
	case err != nil && c.stopping():
		return errStopped
	case err != nil:
		return nodeCause(err)
	case served:
		return io.EOF
	}
	c.node.Store(&from)
	c.setDeadline(time.Time{})
	return nil
}

// takeHello reads a hello.
func (c *Conn) takeHello() ([]byte, error) {
	if err := c.fill(wire.LengthBytes); err != nil {
		return nil, err
	}
	n, err := wire.FrameLength(c.in.unread(), c.srv.config.RequestBytesMax)
	if err != nil {
		return nil, frameCause(err)
	}
	if err := c.fill(framePrefixBytes); err != nil {
		return nil, err
	}
	if !c.atHello() {
		key, version, correlationID := wire.FixedHeader(c.in.unread()[wire.LengthBytes:])
		if key == wire.KeyApiVersions && n <= peer.FrameBytesMax && c.fill(wire.LengthBytes+n) == nil {
			c.in.take(wire.LengthBytes + n)
			c.rejectClient(version, correlationID)
		}
		return nil, &closeError{causeNode, fmt.Errorf("%s version %d on a controller listener; clients must use a broker listener", apiName(key), version)}
	}
	if n > peer.FrameBytesMax {
		return nil, &closeError{causeNode, fmt.Errorf("%w: a hello of %d bytes, the limit is %d", wire.ErrFrameSize, n, peer.FrameBytesMax)}
	}
	if err := c.fill(wire.LengthBytes + n); err != nil {
		return nil, err
	}
	return bytes.Clone(c.in.take(wire.LengthBytes + n)[wire.LengthBytes:]), nil
}

// rejectClient tells a client that nothing is served here but this answer, and waits until it hangs up. Apache Kafka's, such as the tools with
// --bootstrap-controller, give up then; a connection that ends they take for one that broke, and try again for a minute.
func (c *Conn) rejectClient(version int16, correlationID int32) {
	resp := kmsg.NewPtrApiVersionsResponse()
	if version < 0 || version > resp.MaxVersion() {
		return
	}
	resp.Version = version
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: wire.KeyApiVersions, MaxVersion: resp.MaxVersion()}}
	encoded := resp.AppendTo(wire.AppendResponseHeader(make([]byte, wire.LengthBytes), wire.KeyApiVersions, version, correlationID))
	binary.BigEndian.PutUint32(encoded, uint32(len(encoded)-wire.LengthBytes))
	if c.writeDirect(encoded) == nil {
		_ = c.fill(1) // whatever comes ends the connection
	}
}

// writeDirect writes outside the order of answers, before any request was served.
func (c *Conn) writeDirect(p []byte) error {
	if !c.setLent(true) {
		return errStopped
	}
	defer c.setLent(false)
	nc, done := c.direct()
	defer done()
	_, err := nc.Write(p)
	return err
}

// lend lets Peers have the connection.
func (c *Conn) lend(hello []byte) (from peer.Identity, served bool, err error) {
	if c.srv.peers == nil {
		return from, false, errors.New("no other nodes are known here")
	}
	if !c.setLent(true) {
		return from, false, errStopped
	}
	defer c.setLent(false)
	nc, done := c.direct()
	defer done()
	return c.srv.peers.Admit(nc, c.Listener(), hello)
}

// setLent notes who has the connection, for stop. It returns false where that has come already.
func (c *Conn) setLent(lent bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.lent = lent
	return !c.mu.stopping && !c.mu.closed
}

// setDeadline bounds the handshake, or with the zero time nothing any more. A stop has set its own.
func (c *Conn) setDeadline(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.mu.stopping {
		c.nc.SetDeadline(t) // an error says that it is closed
	}
}

// reportNodeGone tells that a node's connection has ended by itself.
func (c *Conn) reportNodeGone() {
	if from, ok := c.Node(); ok && c.srv.nodeGone != nil && !c.stopping() {
		c.srv.nodeGone(from)
	}
}

// nodeCause sorts an error of Peers: what is none of the network's is worth a line.
func nodeCause(err error) *closeError {
	reason := ioCause(err)
	var network net.Error
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		reason.kind = causeTruncated
	case reason.kind == causeIO && !(errors.As(err, &network) && !network.Timeout()):
		reason.kind = causeNode
	}
	return reason
}
