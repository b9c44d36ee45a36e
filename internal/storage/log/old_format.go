package log

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
)

// An entry of Kafka's message formats v0 and v1 has an offset (8 bytes), a size (4) and a message
// of that size. The message starts with a CRC-32 of the rest (4), the magic byte (1), attributes
// (1), a timestamp in v1 (8), and the lengths of key and value (4 each).
const (
	oldEntryCRCAt    = 12
	oldEntryMagicAt  = 16
	oldEntryBytesMin = 26
)

// rejectOldFormat returns an error if the log starts with message format v0 or v1, before recovery
// can mistake that for a torn write. Checking the first entry is enough, because formats only get
// newer along a log. A registered log that this broker closed cleanly needs no check.
func (ld *loader) rejectOldFormat() error {
	if ld.opts.clean && ld.opts.isListed() && !ld.opts.foreign {
		return nil
	}
	for _, s := range ld.segments {
		if s.Size() > 0 {
			return ld.rejectOldEntry(s, 0)
		}
	}
	return nil
}

// rejectOldEntry returns an error if a whole entry of message format v0 or v1 starts at pos.
// Garbage from a crash does not match, because it fails the checksum.
func (ld *loader) rejectOldEntry(s *logSegment, pos int64) error {
	size := s.Size()
	if size-pos < oldEntryBytesMin {
		return nil
	}
	h, err := s.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	var head [oldEntryMagicAt + 1]byte
	if err := fileio.ReadFull(h, head[:], pos); err != nil {
		return err
	}
	end := pos + oldEntryCRCAt + int64(binary.BigEndian.Uint32(head[oldEntryCRCAt-4:]))
	if head[oldEntryMagicAt] > 1 || end < pos+oldEntryBytesMin || end > min(size, pos+math.MaxInt32) {
		return nil
	}
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, io.NewSectionReader(h, pos+oldEntryMagicAt, end-pos-oldEntryMagicAt)); err != nil {
		return err
	}
	if sum.Sum32() != binary.BigEndian.Uint32(head[oldEntryCRCAt:]) {
		return nil
	}
	return fmt.Errorf("%w: segment %s has records of message format v%d at position %d, and only v2 is read: "+
		"copy the topic to a new one while Apache Kafka serves it, with MirrorMaker for example, and take that one over",
		segment.ErrCorrupt, s.Path(segment.LogSuffix), head[oldEntryMagicAt], pos)
}
