package server

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
)

// encryptBytes is how much is encrypted in one call: four full records.
const encryptBytes = 64 << 10

// tlsTransport is the transport of a TLS connection. It leaves all waiting to the transport under it, and
// uses crypto/tls only to turn buffered records into bytes and back. A TLS connection therefore
// behaves like a plain one: it makes few large system calls, gathers responses, sends small ones
// without a goroutine, and holds no pooled buffer while it is idle.
type tlsTransport struct {
	c       *Conn
	under   transport
	conn    *tls.Conn
	records records

	drained bool // the reader's: decrypting yields nothing until more ciphertext arrives
	offered int  // the writer's: bytes at the start of the next write that offer has encrypted
}

// newTLSTransport returns a transport whose handshake is still to be done. first was read from the peer.
func newTLSTransport(c *Conn, config *tls.Config, first []byte) *tlsTransport {
	s := &tlsTransport{c: c, under: c.io}
	s.records.Conn, s.records.unread, s.records.handshakeBytes = c.nc, first, tlsHandshakeBytesMax
	s.records.blocking.Store(true)
	s.conn = tls.Server(&s.records, config)
	return s
}

func (s *tlsTransport) read(to sink) error {
	for {
		if s.drained {
			if err := s.under.read(&s.records); err != nil {
				return err
			}
		}
		s.drained = false
		if s.c.in.chunk == nil && !s.c.unpark() {
			return errNoMemory
		}
		n, err := s.decrypt(to.freeSpace())
		if n > 0 { // an error that came with bytes comes again
			to.arrived(n)
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// decrypt fills p from the records that have arrived.
func (s *tlsTransport) decrypt(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var got int
		got, err = s.conn.Read(p[n:])
		n += got
	}
	switch err {
	case errNoRecord:
		s.drained = true
		return n, nil
	case nil, io.EOF:
		return n, err
	}
	return n, &closeError{causeTLS, err}
}

func (s *tlsTransport) write(p []byte, more bool) error {
	p, s.offered = p[s.offered:], 0
	for len(p) > 0 {
		n := min(len(p), encryptBytes)
		if !s.records.fits(n) {
			if err := s.flush(true); err != nil {
				return err
			}
		}
		if _, err := s.conn.Write(p[:n]); err != nil {
			return err
		}
		p = p[n:]
	}
	if more {
		return nil
	}
	return s.flush(false)
}

// flush sends the gathered records. They count as memory of the response while the peer is slow.
func (s *tlsTransport) flush(more bool) error {
	out := s.records.takeOut()
	if out == nil {
		return nil
	}
	c, n := s.c, len(out.b)-out.sent
	c.memory.charge(n)
	c.sending.bytes += n
	err := s.under.write(out.b[out.sent:], more)
	c.sending.bytes -= n
	c.memory.discharge(n)
	out.free()
	return err
}

// offer takes all of p or reports none of it. Encryption cannot be undone, so records that the
// peer does not take stay gathered, and the write of p that follows only sends them.
func (s *tlsTransport) offer(p []byte) int {
	if _, err := s.conn.Write(p); err != nil {
		return 0 // write meets the error again
	}
	if s.records.offerOut(s.under) {
		return len(p)
	}
	s.offered = len(p)
	return 0
}

// notifyClose tells the peer that the connection ends on purpose, if that needs no wait. Nobody
// may have or get the write turn.
func (s *tlsTransport) notifyClose() {
	_ = s.conn.CloseWrite() // fails after a fatal alert, which is then what is offered
	s.records.offerOut(s.under)
}

func (s *tlsTransport) sendsFiles() bool { return false }

func (s *tlsTransport) sendFile(*os.File, int64, int) error { return errors.ErrUnsupported }
