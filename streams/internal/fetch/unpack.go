package fetch

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/cluster"
)

const (
	// pieceBytes is the memory that the records of one Read should take.
	pieceBytes = 256 << 10
	// recordBytes is the size of a kgo.Record and of the pointers to it, and recordHeaderBytes that
	// of a kgo.RecordHeader.
	recordBytes       = 192
	recordHeaderBytes = 40
	// recordsPerBlock is how many records are allocated together.
	recordsPerBlock = 256
	// compressionRatio is a guess, for the size of the first buffer.
	compressionRatio = 4
	// preambleBytes is the most that a record has up to the end of its offset.
	preambleBytes = 5 + 1 + 10 + 5
)

var (
	errFewerRecords = errors.New("the batch has fewer records than its header says")
	errMoreRecords  = errors.New("the batch has more records than its header says")
	errMalformed    = errors.New("a record is malformed")
	errChecksum     = errors.New("the batch's checksum is wrong")
)

// piece is the records of one Read.
type piece struct {
	records []*kgo.Record
	memory  int
	// block has unused records. Those of a block keep each other's bytes alive, so it ends with the piece.
	block []kgo.Record
}

// unpacker decodes the records of one batch a few at a time. What it allocates depends neither on the
// count in the batch's header nor on how far the batch inflates.
type unpacker struct {
	batch     batch
	partition cluster.Partition
	inflater  *inflater

	source  io.Reader // of the bytes after buffer, or nil if there are none
	release func()
	buffer  []byte // records share it, so it is replaced and never overwritten
	step    int    // the size of the next buffer
	left    int32  // records
	next    int64  // the offset after the last record that was decoded
}

// oversize is the error for a record above the limit. The unpacker has passed it, and can go on.
type oversize struct{ error }

func (u *unpacker) open() (err error) {
	b := u.batch
	u.left, u.next = b.int32At(countAt), b.baseOffset()
	payload := b[headerBytes:b.size()]
	switch {
	case u.left < 0:
		return errMoreRecords
	case b.codec() == kgo.CodecNone || len(payload) == 0:
		u.buffer = payload
		return nil
	}
	u.step = min(len(payload), pieceBytes/compressionRatio) * compressionRatio
	if u.source, u.release, err = u.inflater.open(b.codec(), payload); err != nil {
		return u.inflater.explain(err)
	}
	return nil
}

func (u *unpacker) close() {
	if u.release != nil {
		u.release()
	}
	u.source, u.release = nil, nil
}

// unpack adds the records from an offset on to p, until p is full or the batch is done. It returns
// an oversize only while p is empty.
func (u *unpacker) unpack(p *piece, from int64) (done bool, err error) {
	for u.left > 0 {
		if p.memory >= pieceBytes {
			return false, nil
		}
		size, err := u.peekSize()
		if err != nil {
			return false, err
		}
		if size > pieceBytes && len(p.records) > 0 {
			return false, nil
		}
		if err := u.takeRecord(p, size, from); err != nil {
			return false, err
		}
	}
	if err := u.fill(1); err != nil {
		return false, err
	}
	if len(u.buffer) > 0 {
		return false, errMoreRecords
	}
	return true, nil
}

// peekSize returns the size of the next record, with its length field.
func (u *unpacker) peekSize() (int64, error) {
	if err := u.fill(preambleBytes); err != nil {
		return 0, err
	}
	length, n := binary.Varint(u.buffer)
	switch {
	case n == 0:
		return 0, errFewerRecords
	case n < 0 || length < 0 || length > 1<<31:
		return 0, errMalformed
	}
	return int64(n) + length, nil
}

func (u *unpacker) takeRecord(p *piece, size, from int64) error {
	// The bytes of a record that is not compressed are in memory already.
	tooLarge := size > int64(max(u.inflater.limit, len(u.buffer)))
	if !tooLarge {
		if err := u.fill(int(size)); err != nil {
			return err
		}
	}
	fields := kbin.Reader{Src: u.buffer[:min(size, int64(len(u.buffer)))]}
	fields.Varint() // the length
	fields.Int8()   // attributes, of which none is defined
	timeDelta := fields.Varlong()
	offset := u.batch.baseOffset() + int64(fields.Varint())
	if !fields.Ok() || offset < u.next || offset >= u.batch.nextOffset() {
		return errMalformed
	}
	if err := u.discard(size); err != nil {
		return err
	}
	u.left, u.next = u.left-1, offset+1
	switch {
	case offset < from:
		return nil
	case tooLarge:
		return oversize{u.inflater.tooLarge("the record")}
	}
	r := u.newRecord(p, offset, timeDelta)
	if err := u.readContent(r, &fields); err != nil {
		return err
	}
	p.records = append(p.records, r)
	p.memory += recordBytes + int(size) + recordHeaderBytes*len(r.Headers)
	return nil
}

func (u *unpacker) newRecord(p *piece, offset, timeDelta int64) *kgo.Record {
	if len(p.block) == 0 {
		p.block = make([]kgo.Record, min(u.left+1, recordsPerBlock))
		p.records = slices.Grow(p.records, len(p.block))
	}
	r := &p.block[0]
	p.block = p.block[1:]
	ms := u.batch.int64At(firstTimeAt) + timeDelta
	if u.batch.has(appendTimeBit) {
		ms = u.batch.int64At(maxTimeAt)
	}
	r.Topic, r.Partition, r.Offset = u.partition.Topic, u.partition.Number, offset
	r.Timestamp, r.LeaderEpoch = time.UnixMilli(ms), u.batch.int32At(epochAt)
	return r
}

func (u *unpacker) readContent(r *kgo.Record, fields *kbin.Reader) error {
	r.Key, r.Value = fields.VarintBytes(), fields.VarintBytes()
	headers := int(fields.Varint())
	switch {
	case headers > len(fields.Src)/2:
		return errMalformed
	case headers > u.inflater.limit/recordHeaderBytes:
		return oversize{u.inflater.tooLarge("the record's list of headers")}
	case headers > 0:
		r.Headers = make([]kgo.RecordHeader, headers)
		for i := range r.Headers {
			r.Headers[i] = kgo.RecordHeader{Key: fields.VarintString(), Value: fields.VarintBytes()}
		}
	}
	if !fields.Ok() {
		return errMalformed
	}
	return nil
}

// fill makes the buffer have n bytes, or all that are left.
func (u *unpacker) fill(n int) error {
	if len(u.buffer) >= n || u.source == nil {
		return nil
	}
	return u.refill(max(n, u.step))
}

func (u *unpacker) refill(size int) (err error) {
	buffer := make([]byte, size)
	filled := copy(buffer, u.buffer)
	// io.ReadFull would not tell the end of the stream from a stream that is cut off.
	for n := 0; filled < size && err == nil; filled += n {
		n, err = u.source.Read(buffer[filled:])
	}
	u.buffer, u.step = buffer[:filled], min(2*u.step, pieceBytes)
	if err == io.EOF {
		u.close()
	} else if err != nil {
		return u.inflater.explain(err)
	}
	return nil
}

// discard passes n bytes.
func (u *unpacker) discard(n int64) error {
	if n <= int64(len(u.buffer)) {
		u.buffer = u.buffer[n:]
		return nil
	}
	if u.source == nil {
		return errMalformed
	}
	n -= int64(len(u.buffer))
	u.buffer = nil
	if _, err := io.CopyN(io.Discard, u.source, n); err != nil {
		return u.inflater.explain(err)
	}
	return nil
}
