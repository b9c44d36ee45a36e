package server

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
)

// encryptBytes is how much is encrypted in one call: four full records.
const encryptBytes = 64 << 10

// tlsTransport is the transport of a TLS connection. It leaves all waiting to the underlying
// transport, and uses crypto/tls only to encrypt and decrypt buffered records. A TLS connection
// therefore behaves like a plaintext one: it makes few large system calls, coalesces responses,
// sends small ones without a goroutine, and holds no pooled buffer while it is idle.
type tlsTransport struct {
	c       *Conn
	under   transport
	conn    *tls.Conn
	records records

	drained bool // no plaintext until more ciphertext arrives; owned by the reader
	offered int  // bytes of the next write that offer has already encrypted; owned by the writer
}

// newTLSTransport returns a transport that is ready for its handshake. first holds the bytes
// already read from the peer.
func newTLSTransport(c *Conn, config *tls.Config, first []byte) *tlsTransport {
	s := &tlsTransport{c: c, under: c.io}
	s.records.Conn = c.nc
	s.records.unread = first
	s.records.handshakeBytes = tlsHandshakeBytesMax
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
		// An error that came with bytes is returned again by the next read.
		if n > 0 {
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
	return n, &closeError{kind: causeTLS, err: err}
}

func (s *tlsTransport) write(p []byte, more bool) error {
	p = p[s.offered:]
	s.offered = 0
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

// flush writes the buffered records. They count as the response's memory while the peer is slow.
func (s *tlsTransport) flush(more bool) error {
	out := s.records.takeOut()
	if out == nil {
		return nil
	}
	c := s.c
	n := len(out.b) - out.sent
	c.memory.charge(n)
	c.sending.bytes += n
	err := s.under.write(out.b[out.sent:], more)
	c.sending.bytes -= n
	c.memory.discharge(n)
	out.free()
	return err
}

// offer returns either len(p) or 0. Encryption cannot be undone, so records that the socket does
// not accept stay buffered, and the write of p that follows only sends them.
func (s *tlsTransport) offer(p []byte) int {
	if _, err := s.conn.Write(p); err != nil {
		return 0 // write will get the error again
	}
	if s.records.offerOut(s.under) {
		return len(p)
	}
	s.offered = len(p)
	return 0
}

// notifyClose sends the close_notify alert, if that does not block. There must be no writer, now or
// later.
func (s *tlsTransport) notifyClose() {
	_ = s.conn.CloseWrite() // fails after a fatal alert, which is then sent instead
	s.records.offerOut(s.under)
}

func (s *tlsTransport) sendsFiles() bool { return false }

func (s *tlsTransport) sendFile(*os.File, int64, int) error { return errors.ErrUnsupported }
