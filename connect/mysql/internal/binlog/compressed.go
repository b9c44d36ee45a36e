package binlog

import (
	"bufio"
	"hash/crc32"
	"io"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"
)

const (
	// windowBytesMax is the window of zstd's highest level.
	windowBytesMax = 128 << 20
	// deflateRatioMax is the most by which zlib can shrink anything.
	deflateRatioMax = 1032
)

// inflate unpacks what MariaDB has compressed of one event.
func inflate(data []byte) ([]byte, error) {
	if size := mysql.BFixedLengthInt(data[1:][:data[0]&7]); size > deflateRatioMax*uint64(len(data)) {
		return nil, errDamaged
	}
	return mysql.DecompressMariadbData(data)
}

// An unpacker reads the events of MySQL's compressed transactions one by one, as they arrive.
type unpacker struct {
	input  bufio.Reader
	zstd   *zstd.Decoder // without goroutines, so it needs no closing
	buffer frame
}

// unpack reads the body and any checksum of the event that has the given header.
func (u *unpacker) unpack(header frame, from io.Reader, summed bool, each func(frame) error) error {
	size := int64(header.size()) - headerSize
	if summed {
		size -= checksumSize
	}
	sum := crc32.NewIEEE()
	sum.Write(header)
	u.input.Reset(io.TeeReader(io.LimitReader(from, size), sum))
	events, err := u.open()
	for err == nil {
		if err = u.buffer.read(events); err == nil {
			err = each(u.buffer.place(header.offset() - header.size()))
		}
	}
	if err != io.EOF {
		return err
	}
	trailer, err := io.ReadAll(io.LimitReader(from, checksumSize))
	if err == nil && summed && le.Uint32(trailer) != sum.Sum32() {
		return errDamaged
	}
	return err
}

// open reads the fields before the events. Each has a type, a length and a value.
func (u *unpacker) open() (_ io.Reader, err error) {
	algorithm := uint64(replication.NONE)
	for {
		field, err := u.input.Peek(headerSize) // more than any field, and less than what follows the last
		if err != nil {
			return nil, unexpected(err)
		}
		if field[0] == replication.OTW_PAYLOAD_HEADER_END_MARK {
			_, _ = u.input.Discard(1)
			break
		}
		if field[0] == replication.OTW_PAYLOAD_COMPRESSION_TYPE_FIELD {
			algorithm, _, _ = mysql.LengthEncodedInt(field[2:])
		}
		_, _ = u.input.Discard(2 + int(field[1])) // the next Peek fails too
	}
	if algorithm == replication.NONE {
		return &u.input, nil
	}
	if u.zstd == nil {
		if u.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowBytesMax)); err != nil {
			return nil, err
		}
	}
	return u.zstd, u.zstd.Reset(&u.input)
}
