package server

import (
	"errors"
	"os"
)

var (
	// errNoMemory says that bytes have come for which the budget has no memory now.
	errNoMemory = errors.New("no memory to read into")
	// errUnsent says that nothing has come and answers are ready that have not been sent.
	errUnsent = errors.New("answers are to be sent before a wait")
)

// transport moves bytes between a connection and its peer. read is the reader's; the
// others are called by whoever has the write turn.
type transport interface {
	// read waits for bytes and reads them into to, after it has taken a chunk for the connection
	// if there is none. Before it waits it calls Conn.waits; while answers are unsent it does not wait.
	read(to sink) error
	// write sends all of p; more says that other bytes follow at once. It and sendFile call Conn.blocks before they wait, and
	// Conn.unblocks behind that.
	write(p []byte, more bool) error
	// offer sends as much of p as the peer takes without a wait, none where that fails: write finds out why.
	offer(p []byte) int
	// sendsFiles tells whether sendFile works.
	sendsFiles() bool
	// sendFile sends n bytes of f from off, which must be there.
	sendFile(f *os.File, off int64, n int) error
}

// sink is where a transport reads to: the connection's chunk, or the buffer under TLS.
type sink interface {
	// freeSpace returns the space for one read.
	freeSpace() []byte
	// arrived follows each call of room, with the number of bytes that were read, which may be 0.
	arrived(n int)
}

func (c *Conn) freeSpace() []byte { return c.in.freeSpace() }

func (c *Conn) arrived(n int) {
	if n > 0 {
		c.recordRead(n)
	}
}

// stream is the transport of connections that are no socket of the system, or on
// systems for which there is nothing better.
type stream struct {
	c     *Conn
	first []byte // what has come while there was no chunk; allocated with the first read
}

const (
	streamFirstBytes = 4 << 10
	streamWriteBytes = 64 << 10 // so that progress is seen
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

// arrived notes n bytes; an error that came with bytes comes again.
func (s *stream) arrived(to sink, n int, err error) error {
	if to.arrived(n); n > 0 {
		return nil
	}
	return err
}

func (s *stream) write(p []byte, _ bool) error {
	for len(p) > 0 {
		s.c.beforeWriteWait() // for all that is known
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
