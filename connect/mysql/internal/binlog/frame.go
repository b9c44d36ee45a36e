package binlog

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/moldau/moldau/connect/internal/cdc"
)

const (
	headerSize   = replication.EventHeaderSize
	checksumSize = replication.BinlogChecksumLength
	// bufferBytesKept is the largest buffer that is reused, and the least by which a larger one grows.
	bufferBytesKept = 1 << 20
)

var errDamaged = errors.New("an event is damaged; capture another server that has the same transactions, or " + cdc.ResetAdvice)

// A frame is an event's header and body.
type frame []byte

func (f frame) seconds() uint32             { return le.Uint32(f) }
func (f frame) kind() replication.EventType { return replication.EventType(f[4]) }
func (f frame) server() uint32              { return le.Uint32(f[5:]) }
func (f frame) size() uint32                { return le.Uint32(f[9:]) }
func (f frame) flags() uint16               { return le.Uint16(f[17:]) }
func (f frame) body() []byte                { return f[headerSize:] }

// offset is where the event ends in its file. After place, it is where the event starts.
func (f frame) offset() uint32 { return le.Uint32(f[13:]) }

// place prepares a frame without a checksum for a spool.
func (f frame) place(start uint32) frame {
	le.PutUint32(f[9:], uint32(len(f)))
	le.PutUint32(f[13:], start)
	return f
}

// readHeader replaces f with the next header. It returns io.EOF if there is none.
func (f *frame) readHeader(r io.Reader) error {
	if cap(*f) > bufferBytesKept {
		*f = nil
	}
	*f = slices.Grow((*f)[:0], headerSize)[:headerSize]
	_, err := io.ReadFull(r, *f)
	return err
}

// readBody appends the body. The buffer grows with what has come, because the size may be damaged.
func (f *frame) readBody(r io.Reader) error {
	for size := int(f.size()); len(*f) < size; {
		had := len(*f)
		n := min(size-had, max(4*had, bufferBytesKept))
		*f = slices.Grow(*f, n)[:had+n]
		if _, err := io.ReadFull(r, (*f)[had:]); err != nil {
			return unexpected(err)
		}
	}
	return nil
}

// unexpected is for a read within an event.
func unexpected(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return errDamaged
	}
	return err
}

func (f *frame) read(r io.Reader) error {
	if err := f.readHeader(r); err != nil {
		return err
	}
	return f.readBody(r)
}

// contain is deferred around decoding, because go-mysql panics on an event that is too short.
func contain(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("%v: %w", cause, errDamaged)
	}
}
