package server

import (
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// writeResponses writes responses to the transport, in order.
func (c *Conn) writeResponses(out []*buffer) error {
	if len(out) == 1 && len(out[0].parts) == 0 {
		return c.io.write(out[0].b, false)
	}
	a := writeCoalescer{io: c.io, stage: c.memory.takeStage()}
	defer c.memory.freeStage(a.stage)
	for _, b := range out {
		at := 0
		for i := range b.parts {
			p := &b.parts[i]
			if err := a.bytes(b.b[at:p.At]); err != nil {
				return err
			}
			if err := a.source(p.Source); err != nil {
				return err
			}
			at = p.At
		}
		if err := a.bytes(b.b[at:]); err != nil {
			return err
		}
	}
	return a.flush(false)
}

// A writeCoalescer writes a sequence of pieces so that small ones share a write, and large ones are
// not copied.
type writeCoalescer struct {
	io    transport
	stage *[]byte
}

// flush writes the staged bytes. more promises that further bytes follow immediately.
func (a *writeCoalescer) flush(more bool) error {
	if len(*a.stage) == 0 {
		return nil
	}
	err := a.io.write(*a.stage, more)
	*a.stage = (*a.stage)[:0]
	return err
}

// bytes stages p, or writes it directly if it is large. A direct write never sets more: nothing may
// follow, and the kernel would hold the bytes back.
func (a *writeCoalescer) bytes(p []byte) error {
	if direct := len(p) > mergeBytesMax; direct || len(p) > cap(*a.stage)-len(*a.stage) {
		if err := a.flush(true); err != nil {
			return err
		}
		if direct {
			return a.io.write(p, false)
		}
	}
	*a.stage = append(*a.stage, p...)
	return nil
}

// source writes s, directly from its file if it is large enough, and through the staging buffer
// otherwise.
func (a *writeCoalescer) source(s Source) error {
	n := s.Len()
	if n >= pagesBytesMin && a.io.sendsFiles() {
		file, pos := s.File()
		if f := vfs.OSFile(file); f != nil {
			if err := a.flush(true); err != nil {
				return err
			}
			err := a.io.sendFile(f, pos, n)
			if c := (*closeError)(nil); errors.As(err, &c) && c.kind == causeSource {
				s.Suspect()
			}
			return err
		}
	}
	for off := 0; off < n; {
		used := len(*a.stage)
		if used == cap(*a.stage) {
			if err := a.flush(true); err != nil {
				return err
			}
			continue
		}
		end := min(cap(*a.stage), used+n-off)
		p := (*a.stage)[used:end]
		if got, err := s.ReadAt(p, int64(off)); got < len(p) {
			if err == nil {
				err = io.ErrUnexpectedEOF
			}
			s.Suspect()
			return &closeError{
				kind: causeSource,
				err:  fmt.Errorf("reading bytes %d to %d of %d of a response: %w", off, off+len(p), n, err),
			}
		}
		*a.stage = (*a.stage)[:end]
		off += len(p)
	}
	return nil
}
