package segment

import "encoding/binary"

// offsetEntryBytes is the size of an offset index entry. It consists of two big-endian uint32
// values: the last offset of a batch relative to the base offset, and the position of that batch.
// Java: OffsetIndex.
const offsetEntryBytes = 8

type offsetEntry struct {
	relOffset uint32
	position  uint32
}

func (e offsetEntry) encode() (b [offsetEntryBytes]byte) {
	binary.BigEndian.PutUint32(b[0:], e.relOffset)
	binary.BigEndian.PutUint32(b[4:], e.position)
	return b
}

func decodeOffsetEntry(b []byte) offsetEntry {
	return offsetEntry{relOffset: binary.BigEndian.Uint32(b), position: binary.BigEndian.Uint32(b[4:])}
}

func offsetEntryOffset(b []byte) int64   { return int64(binary.BigEndian.Uint32(b)) }
func offsetEntryPosition(b []byte) int64 { return int64(binary.BigEndian.Uint32(b[4:])) }

// offsetEntryAt returns entry i of the segment's offset index.
func (s *Segment) offsetEntryAt(i int) (offsetEntry, error) {
	h, err := s.offsets.open(false)
	if err != nil {
		return offsetEntry{}, err
	}
	defer h.Release()
	var b [offsetEntryBytes]byte
	err = s.offsets.entry(h, i, b[:])
	return decodeOffsetEntry(b[:]), err
}

// validOffsetEntries returns how many leading entries of the offset index are in order and below a
// relative offset. An all-zero entry is invalid, because a power failure leaves those. It would
// match a first batch of one record, but the first batch never gets an entry.
func (s *Segment) validOffsetEntries(below int64) (int, error) {
	return s.offsets.countValid(func(previous, entry []byte) bool {
		offset := offsetEntryOffset(entry)
		position := offsetEntryPosition(entry)
		if offset >= below || offset+position == 0 || position >= s.Size() {
			return false
		}
		return previous == nil || offset > offsetEntryOffset(previous) && position > offsetEntryPosition(previous)
	})
}
