package segment

import (
	"encoding/binary"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// timeEntryBytes is the size of a time index entry. It consists of the largest timestamp so far (a
// big-endian int64, in ms) and the last offset of the batch that has it, relative to the base
// offset (a uint32). Timestamps strictly increase and offsets never decrease. Java: TimeIndex.
const timeEntryBytes = 12

type timeEntry struct {
	timestamp int64
	relOffset uint32
}

func (e timeEntry) encode() (b [timeEntryBytes]byte) {
	binary.BigEndian.PutUint64(b[0:], uint64(e.timestamp))
	binary.BigEndian.PutUint32(b[8:], e.relOffset)
	return b
}

func timeEntryTimestamp(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }
func timeEntryOffset(b []byte) int64    { return int64(binary.BigEndian.Uint32(b[8:])) }

// timeEntryAt returns entry i of the segment's time index.
func (s *Segment) timeEntryAt(i int) (TimestampOffset, error) {
	h, err := s.times.open(false)
	if err != nil {
		return TimestampOffset{Offset: s.base}, err
	}
	defer h.Release()
	var b [timeEntryBytes]byte
	err = s.times.entry(h, i, b[:])
	return TimestampOffset{Timestamp: timeEntryTimestamp(b[:]), Offset: s.base + ids.Offset(timeEntryOffset(b[:]))}, err
}

// validTimeEntries returns how many leading entries of the time index are in order and below a
// relative offset.
func (s *Segment) validTimeEntries(below int64) (int, error) {
	return s.times.countValid(func(previous, entry []byte) bool {
		offset := timeEntryOffset(entry)
		timestamp := timeEntryTimestamp(entry)
		if offset >= below || timestamp < 0 {
			return false
		}
		return previous == nil || timestamp > timeEntryTimestamp(previous) && offset >= timeEntryOffset(previous)
	})
}
