package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// cipherBytes is the most ciphertext that one system call moves: eight records, and
	// cipherSlackBytes for their headers and tags.
	cipherBytes      = 2*encryptBytes + 2*cipherSlackBytes
	cipherSlackBytes = 1 << 10

	recordHeaderBytes = 5 // type, version and length
)

// cipherBuffer holds TLS records on their way in or out.
type cipherBuffer struct {
	b    []byte
	sent int // b[:sent] has been written
}

var cipherBuffers = sync.Pool{New: func() any { return &cipherBuffer{b: make([]byte, 0, cipherBytes)} }}

func takeCipherBuffer() *cipherBuffer { return cipherBuffers.Get().(*cipherBuffer) }

func (b *cipherBuffer) free() {
	b.b = b.b[:0]
	b.sent = 0
	cipherBuffers.Put(b)
}

// noRecord reports that no more ciphertext is buffered. crypto/tls keeps its state after a
// temporary net.Error, as it does after a read deadline, so reading can resume later.
type noRecord struct{}

func (noRecord) Error() string   { return "no TLS record is buffered" }
func (noRecord) Timeout() bool   { return true }
func (noRecord) Temporary() bool { return true }

var errNoRecord error = noRecord{}

// records is the connection as crypto/tls sees it. Normally it never waits: reads come from a
// buffer that the transport fills, and writes go to one that the transport sends. During the
// handshake, and while Peers has the connection, it blocks like the socket itself.
type records struct {
	net.Conn
	blocking atomic.Bool

	// Owned by the reader.
	in             *cipherBuffer // nil while unread is empty
	unread         []byte
	header         [recordHeaderBytes]byte // of the record that is being read
	headerHas      int
	bodyLeft       int
	handshakeBytes int // how many more the handshake may read; negative after it

	// mu guards out. The reader writes too: alerts and key updates, which are sent with the next
	// response. mu is taken under the locks of crypto/tls, and is never held across a blocking
	// call.
	mu  sync.Mutex
	out *cipherBuffer // nil while nothing is buffered
}

// established switches from the handshake's blocking mode to the buffered one.
func (r *records) established() {
	r.handshakeBytes = -1
	r.blocking.Store(false)
}

// NetConn returns the socket.
func (r *records) NetConn() net.Conn { return r.Conn }

func (r *records) freeSpace() []byte {
	if r.in == nil {
		r.in = takeCipherBuffer()
	}
	return r.in.b[:cap(r.in.b)]
}

func (r *records) arrived(n int) {
	if n > 0 {
		r.unread = r.in.b[:n]
	}
	r.release()
}

func (r *records) release() {
	if len(r.unread) == 0 && r.in != nil {
		r.in.free()
		r.in = nil
		r.unread = nil
	}
}

// Read never goes beyond the end of a record. crypto/tls then has no remainder to move, and the
// buffer that it keeps for the life of the connection stays at the size of one record.
func (r *records) Read(p []byte) (int, error) {
	if len(r.unread) > 0 {
		n := copy(p, r.unread[:r.advance(r.unread[:min(len(p), len(r.unread))])])
		r.unread = r.unread[n:]
		r.release()
		return n, nil
	}
	if !r.blocking.Load() {
		return 0, errNoRecord
	}
	want := r.bodyLeft
	if want == 0 {
		want = recordHeaderBytes - r.headerHas
	}
	if r.handshakeBytes >= 0 && want > r.handshakeBytes {
		return 0, fmt.Errorf("it is larger than %d bytes", tlsHandshakeBytesMax)
	}
	n, err := r.Conn.Read(p[:min(len(p), want)])
	r.advance(p[:n])
	if r.handshakeBytes >= 0 {
		r.handshakeBytes -= n
	}
	return n, err
}

// advance consumes the bytes of p that belong to the current record, and returns their number.
func (r *records) advance(p []byte) int {
	n := 0
	if r.bodyLeft == 0 {
		n = copy(r.header[r.headerHas:], p)
		r.headerHas += n
		if r.headerHas < recordHeaderBytes {
			return n
		}
		r.headerHas = 0
		r.bodyLeft = int(binary.BigEndian.Uint16(r.header[3:]))
	}
	body := min(r.bodyLeft, len(p)-n)
	r.bodyLeft -= body
	return n + body
}

func (r *records) Write(p []byte) (int, error) {
	if r.blocking.Load() {
		return r.writeThrough(p)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.out == nil {
		r.out = takeCipherBuffer()
	}
	if len(r.out.b)+len(p) > cipherBytes {
		return 0, errors.New("the peer has requested too many TLS key updates")
	}
	r.out.b = append(r.out.b, p...)
	return len(p), nil
}

func (r *records) writeThrough(p []byte) (int, error) {
	if out := r.takeOut(); out != nil {
		defer out.free()
		if _, err := r.Conn.Write(out.b[out.sent:]); err != nil {
			return 0, err
		}
	}
	return r.Conn.Write(p)
}

// fits reports whether the records for n more bytes fit in the output buffer.
func (r *records) fits(n int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out == nil || len(r.out.b)+n+cipherSlackBytes <= cipherBytes
}

// takeOut returns the buffered output, or nil. The caller frees it.
func (r *records) takeOut() *cipherBuffer {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := r.out
	r.out = nil
	return out
}

// offerOut writes as much of the buffered output as it can without blocking, and reports whether
// that was all of it.
func (r *records) offerOut(t transport) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.out == nil {
		return true
	}
	r.out.sent += t.offer(r.out.b[r.out.sent:])
	if r.out.sent < len(r.out.b) {
		return false
	}
	r.out.free()
	r.out = nil
	return true
}

// SetWriteDeadline ignores the deadlines that crypto/tls sets around its closing alert, which is
// only buffered.
func (r *records) SetWriteDeadline(t time.Time) error {
	if !r.blocking.Load() {
		return nil
	}
	return r.Conn.SetWriteDeadline(t)
}
