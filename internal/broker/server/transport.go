package server

import (
	"errors"
	"os"
)

var (
	// errNoMemory means that the reader needs a chunk, but the budget is exhausted.
	errNoMemory = errors.New("no memory to read into")
	// errUnsent means that a read would block while there are responses to flush.
	errUnsent = errors.New("responses must be flushed before waiting")
)

// A transport moves bytes between a connection and its peer. Only the reader calls read, and only
// the current writer calls the other methods.
type transport interface {
	// read waits for input and reads it into to, getting a chunk for the connection if it has none.
	// It calls Conn.beforeReadWait before it blocks, and returns errUnsent instead of blocking if
	// there are responses to flush.
	read(to sink) error
	// write writes all of p. more promises that further bytes follow immediately. write and
	// sendFile call Conn.beforeWriteWait before they block, and Conn.afterWriteWait afterwards.
	write(p []byte, more bool) error
	// offer writes as much of p as it can without blocking. On an error it returns 0, and leaves it
	// to write to report the error.
	offer(p []byte) int
	// sendsFiles reports whether sendFile is supported.
	sendsFiles() bool
	// sendFile writes n bytes of f from off. It fails if the file is shorter.
	sendFile(f *os.File, off int64, n int) error
}

// A sink is the destination of a transport's reads: the connection's chunk, or the ciphertext
// buffer of a TLS connection.
type sink interface {
	// freeSpace returns the space for one read.
	freeSpace() []byte
	// arrived is called after each call of freeSpace, with the number of bytes read, which may be
	// 0.
	arrived(n int)
}

func (c *Conn) freeSpace() []byte { return c.in.freeSpace() }

func (c *Conn) arrived(n int) {
	if n > 0 {
		c.recordRead(n)
	}
}

// stream is the portable transport, for any net.Conn. It is used for in-process connections, and on
// systems other than Linux.
type stream struct {
	c     *Conn
	first []byte // receives input while there is no chunk; allocated on first use
}

const (
	streamFirstBytes = 4 << 10
	streamWriteBytes = 64 << 10 // so that the sweeper sees progress
)

func newStream(c *Conn) *stream { return &stream{c: c} }

func (s *stream) read(to sink) error {
	c := s.c
	if c.unsent > 0 {
		return errUnsent
	}
	c.beforeReadWait()
	if c.in.chunk != nil {
		n, err := c.nc.Read(to.freeSpace())
		return s.arrived(to, n, err)
	}
	if s.first == nil {
		s.first = make([]byte, streamFirstBytes)
	}
	n, err := c.nc.Read(s.first)
	if n > 0 {
		if !c.unpark() {
			if err := c.waitChunk(); err != nil {
				return err
			}
		}
		copy(to.freeSpace(), s.first[:n])
	}
	return s.arrived(to, n, err)
}

// arrived records a read of n bytes. An error that came with bytes is dropped, since the next read
// returns it again.
func (s *stream) arrived(to sink, n int, err error) error {
	to.arrived(n)
	if n > 0 {
		return nil
	}
	return err
}

func (s *stream) write(p []byte, _ bool) error {
	for len(p) > 0 {
		s.c.beforeWriteWait() // any write may block
		n, err := s.c.nc.Write(p[:min(len(p), streamWriteBytes)])
		s.c.afterWriteWait()
		if err != nil {
			return err
		}
		s.c.writes.Add(uint64(n))
		p = p[n:]
	}
	return nil
}

func (s *stream) offer([]byte) int { return 0 }

func (s *stream) sendsFiles() bool { return false }

func (s *stream) sendFile(*os.File, int64, int) error { return errors.ErrUnsupported }
