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

// An entry of Kafka's message formats v0 and v1 is offset (8 bytes), size (4), and that many bytes: their CRC-32 (4),
// which is of all that follows it, magic (1), attributes (1), in v1 a timestamp (8), lengths of key and value (4 each).
const (
	oldEntryCRCAt    = 12
	oldEntryMagicAt  = 16
	oldEntryBytesMin = 26
)

// refuseOldFormat refuses a log that begins with message format v0 or v1, before anything is taken for a torn tail: what
// follows an upgrade is newer. A log that this broker closed, and knows, has none.
func (ld *loader) refuseOldFormat() error {
	if ld.opts.clean && ld.opts.isListed() && !ld.opts.foreign {
		return nil
	}
	for _, s := range ld.segments {
		if s.Size() > 0 {
			return ld.refuseOldEntry(s, 0)
		}
	}
	return nil
}

// refuseOldEntry refuses a log with a whole entry of message format v0 or v1 at a position. What a crash has left there
// fails the checksum.
func (ld *loader) refuseOldEntry(s *logSegment, pos int64) error {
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
