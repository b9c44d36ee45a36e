package record

import "fmt"

// Inspect calls each for the records of a batch that has passed Validate. The record is valid only
// during the call. each must not wait, because a compressed batch holds one of the few places for
// decompression, and whole records of it are held in memory, within the bound that compaction has.
// reserve is as for RecordsReserving, and may be nil.
func Inspect(b Batch, lim *Limits, reserve func(bytes int) error, each func(*Record)) *Error {
	if codec := b.Attributes().Codec(); codec != None {
		defer startInflating(codec, b.payload(), lim.Budget).release()
	}
	s, err := openStream(b, inflateLimit(len(b.payload()), lim.MaxMessageBytes))
	if err != nil {
		return refuseRecords(err)
	}
	defer s.close()
	var r Record
	for n := range b.Count() {
		body, ok := s.nextWhole(reserve)
		if !ok {
			return refuseRecords(fmt.Errorf("record %d: %w", n, s.err))
		}
		r, _ = b.record(body) // Validate has checked it
		each(&r)
	}
	return nil
}

// LastHeader returns the value of the record's last header with the given key, or nil.
func (r *Record) LastHeader(key string) (value []byte) {
	i := 0
	for range r.headerCount {
		var k, v []byte
		k, i = field(r.headers, i)
		if v, i = field(r.headers, i); string(k) == key {
			value = v
		}
	}
	return value
}

// PrefixBytes is the length of what SharedPrefix compares: a magic byte and a schema id.
const PrefixBytes = 5

// SharedPrefix returns the bytes that the keys or the values of a batch start with, if they are the
// same in all that are not null, and no record has the given header. It returns nil otherwise, and
// for a compressed batch. The batch must have passed Validate. This is several times faster than Inspect.
func (b Batch) SharedPrefix(keys bool, header string) (prefix []byte) {
	if b.Attributes().Codec() != None {
		return nil
	}
	for p, next := b.payload(), 0; next < len(p); {
		size, i := varint(p, next)
		next = i + int(size)
		size, i = varint(p, skipVarint(p, skipVarint(p, i+1))) // after the attributes, the timestamp and the offset
		start, length := i, size
		size, i = varint(p, i+int(max(size, 0)))
		if !keys {
			start, length = i, size
		}
		if i += int(max(size, 0)); p[i] != 0 && hasHeader(p[i:next], header) {
			return nil
		}
		switch {
		case length < 0:
		case length < PrefixBytes:
			return nil
		case prefix == nil:
			prefix = p[start : start+PrefixBytes]
		case [PrefixBytes]byte(prefix) != [PrefixBytes]byte(p[start:]):
			return nil
		}
	}
	return prefix
}

// skipVarint returns where the valid varint at p[i:] ends.
func skipVarint(p []byte, i int) int {
	for p[i] >= 0x80 {
		i++
	}
	return i + 1
}

// hasHeader reads the end of a valid record, from the count of its headers on.
func hasHeader(p []byte, key string) bool {
	count, i := varint(p, 0)
	r := Record{headerCount: count, headers: p[i:]}
	return r.LastHeader(key) != nil
}
