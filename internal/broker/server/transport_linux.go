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

// socket is the transport for TCP and Unix sockets on Linux. It makes the system calls itself, in
// the callbacks of Go's poller. That way a waiting connection holds no buffer, and file pages are
// not copied.
type socket struct {
	c       *Conn
	raw     syscall.RawConn
	tryRead func(fd uintptr) bool // created once, to avoid allocating a closure for each call
	trySend func(fd uintptr) bool
	offerIt func(fd uintptr) bool

	to      sink  // of the read in progress; owned by the reader
	readErr error // of the last tryRead; owned by the reader

	// The write in progress, owned by the current writer: either p, or n bytes of file.
	p       []byte
	flags   int
	file    int
	off     int64
	n       int
	sendErr error
}

// newTransport returns the transport for nc. It uses the file descriptor only of a bare socket,
// since a wrapper may transform the bytes.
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
	s.tryRead = s.readSome
	s.trySend = s.sendSome
	s.offerIt = s.offerSome
	return s
}

func (s *socket) read(to sink) error {
	s.to = to
	if err := s.raw.Read(s.tryRead); err != nil {
		return err
	}
	return s.readErr
}

// readSome reads the available input. It returns false to make the poller wait for more.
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
	s.p = p
	s.flags = unix.MSG_NOSIGNAL
	if more {
		s.flags |= unix.MSG_MORE
	}
	err := s.send()
	s.p = nil
	return err
}

func (s *socket) offer(p []byte) int {
	s.p = p
	s.flags = unix.MSG_NOSIGNAL
	if s.raw.Write(s.offerIt) != nil {
		s.p = p // write will get the error again
	}
	n := len(p) - len(s.p)
	s.p = nil
	return n
}

// offerSome is like sendSome, but never waits.
func (s *socket) offerSome(fd uintptr) bool {
	if n, err := s.sendOnce(int(fd)); err == nil {
		s.c.writes.Add(uint64(n))
		s.p = s.p[n:]
	}
	return true
}

func (s *socket) sendsFiles() bool { return true }

func (s *socket) sendFile(f *os.File, off int64, n int) error {
	s.file = int(f.Fd())
	s.off = off
	s.n = n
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

// sendSome writes as much as the socket accepts. It returns false to make the poller wait for
// space.
func (s *socket) sendSome(fd uintptr) bool {
	s.c.afterWriteWait()
	for len(s.p) > 0 || s.n > 0 {
		sent, err := s.sendOnce(int(fd))
		if len(s.p) > 0 {
			s.p = s.p[sent:]
		} else {
			s.off = s.off + int64(sent)
			s.n = s.n - sent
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
			s.p = nil
			s.n = 0
		}
	}
	return true
}

// sendOnce makes one attempt to write. It returns the number of bytes written, and the error that
// stopped it, if any.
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
		return 0, &closeError{
			kind: causeSource,
			err:  fmt.Errorf("a log file ends %d bytes short of the size of the response", s.n),
		}
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR), err == nil:
		return n, err
	case errors.Is(err, unix.EIO): // comes from the file, never from a socket
		return n, &closeError{kind: causeSource, err: fmt.Errorf("reading a log file to send it: %w", err)}
	default:
		return n, fmt.Errorf("sending a file: %w", err)
	}
}
