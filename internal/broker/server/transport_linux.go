package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// socket is the transport of plain sockets. It makes the system calls itself, inside the
// poller's, so that a connection that waits holds no buffer and pages of files are not copied.
type socket struct {
	c       *Conn
	raw     syscall.RawConn
	tryRead func(fd uintptr) bool // made once: a closure per call would be an allocation
	trySend func(fd uintptr) bool
	offerIt func(fd uintptr) bool

	to      sink  // of the read in progress; the reader's
	readErr error // of the last tryRead; the reader's

	// Of whoever has the write turn: what is being sent, p or else n bytes of file.
	p       []byte
	flags   int
	file    int
	off     int64
	n       int
	sendErr error
}

// newTransport returns the transport of nc. Only bare sockets are taken at their
// descriptor: a wrapper may transform what passes.
func newTransport(c *Conn, nc net.Conn) transport {
	var raw syscall.RawConn
	var err error
	switch nc := nc.(type) {
	case *net.TCPConn:
		raw, err = nc.SyscallConn()
	case *net.UnixConn:
		raw, err = nc.SyscallConn()
	}
	if raw == nil || err != nil {
		return newStream(c)
	}
	s := &socket{c: c, raw: raw}
	s.tryRead, s.trySend, s.offerIt = s.readSome, s.sendSome, s.offerSome
	return s
}

func (s *socket) read(to sink) error {
	s.to = to
	if err := s.raw.Read(s.tryRead); err != nil {
		return err
	}
	return s.readErr
}

// readSome reads what is there; false has the poller wait for more.
func (s *socket) readSome(fd uintptr) bool {
	c := s.c
	if c.in.chunk == nil && !c.unpark() {
		s.readErr = errNoMemory
		return true
	}
	for {
		n, err := readNow(int(fd), s.to.freeSpace())
		s.to.arrived(max(n, 0))
		switch {
		case err == unix.EINTR:
			continue
		case err == unix.EAGAIN && c.unsent > 0:
			s.readErr = errUnsent
			return true
		case err == unix.EAGAIN:
			c.beforeReadWait()
			return false
		case err != nil:
			s.readErr = fmt.Errorf("read: %w", err)
		case n == 0:
			s.readErr = io.EOF
		default:
			s.readErr = nil
		}
		return true
	}
}

func (s *socket) write(p []byte, more bool) error {
	s.p, s.flags = p, unix.MSG_NOSIGNAL
	if more {
		s.flags |= unix.MSG_MORE
	}
	err := s.send()
	s.p = nil
	return err
}

func (s *socket) offer(p []byte) int {
	s.p, s.flags = p, unix.MSG_NOSIGNAL
	if s.raw.Write(s.offerIt) != nil {
		s.p = p // write meets the error again
	}
	n := len(p) - len(s.p)
	s.p = nil
	return n
}

// offerSome is sendSome without a wait.
func (s *socket) offerSome(fd uintptr) bool {
	if n, err := s.sendOnce(int(fd)); err == nil {
		s.c.writes.Add(uint64(n))
		s.p = s.p[n:]
	}
	return true
}

func (s *socket) sendsFiles() bool { return true }

func (s *socket) sendFile(f *os.File, off int64, n int) error {
	s.file, s.off, s.n = int(f.Fd()), off, n
	err := s.send()
	if err == nil {
		s.c.srv.sentFileBytes.Add(int64(n))
	}
	return err
}

func (s *socket) send() error {
	s.sendErr = nil
	if err := s.raw.Write(s.trySend); err != nil {
		return err
	}
	return s.sendErr
}

// sendSome sends as much as the socket takes; false has the poller wait until it takes more.
func (s *socket) sendSome(fd uintptr) bool {
	s.c.afterWriteWait()
	for len(s.p) > 0 || s.n > 0 {
		sent, err := s.sendOnce(int(fd))
		if len(s.p) > 0 {
			s.p = s.p[sent:]
		} else {
			s.off, s.n = s.off+int64(sent), s.n-sent
		}
		if sent > 0 {
			s.c.writes.Add(uint64(sent))
		}
		switch err {
		case nil, unix.EINTR:
		case unix.EAGAIN:
			s.c.beforeWriteWait()
			return false
		default:
			s.sendErr = err
			s.p, s.n = nil, 0
		}
	}
	return true
}

// sendOnce returns how much was sent, and what kept more from being sent, if anything did.
func (s *socket) sendOnce(fd int) (int, error) {
	if len(s.p) > 0 {
		n, err := sendNow(fd, s.p, s.flags)
		if err != nil && err != unix.EAGAIN && err != unix.EINTR {
			err = fmt.Errorf("write: %w", err)
		}
		return n, err
	}
	n, err := s.c.srv.pipes.send(fd, s.file, s.off, s.n)
	switch {
	case n == 0 && err == nil:
		return 0, &closeError{causeSource, fmt.Errorf("a log file ends %d bytes short of the size of the response", s.n)}
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR), err == nil:
		return n, err
	case errors.Is(err, unix.EIO): // which no socket says
		return n, &closeError{causeSource, fmt.Errorf("reading a log file to send it: %w", err)}
	default:
		return n, fmt.Errorf("sending a file: %w", err)
	}
}
