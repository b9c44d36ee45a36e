package record

import "fmt"

// A Visitor is shown records. It must not wait, because a compressed batch holds one of the few places
// for decompression.
type Visitor interface {
	// Reserve is as for RecordsReserving.
	Reserve(bytes int) error
	// Visit may use the record only during the call.
	Visit(*Record)
}

// An Inspection is one walk over a batch. It shows a visitor each record, unless both its key and its
// value are exempt. Whole records are held in memory, within the bound that compaction has.
type Inspection struct {
	Visitor    Visitor
	Key, Value Exemption // the visitor may change them
	// Err is why the walk has not reached the end of a valid batch.
	Err *Error

	record Record
}

// PrefixBytes is the length of what an Exemption compares: a magic byte and a schema id.
const PrefixBytes = 5

// An Exemption selects keys or values that need no visit. Null ones never do.
type Exemption struct {
	All bool
	// With HasPrefix, those that start with Prefix are exempt, unless their record has UnlessHeader.
	HasPrefix    bool
	Prefix       [PrefixBytes]byte
	UnlessHeader string
}

func (e *Exemption) covers(data []byte) bool {
	return data == nil || e.All || e.HasPrefix && len(data) >= PrefixBytes && [PrefixBytes]byte(data) == e.Prefix
}

func (e *Exemption) liftedBy(header []byte) bool {
	return e.HasPrefix && string(header) == e.UnlessHeader
}

// Validate is the function Validate, and inspects the records in the same walk. So the visitor may see
// some of a batch that turns out to be invalid.
func (in *Inspection) Validate(records []byte, lim *Limits) (Batch, *Error) {
	return validate(records, lim, in)
}

// Walk inspects a batch that has passed Validate.
func (in *Inspection) Walk(b Batch, lim *Limits) {
	if codec := b.Attributes().Codec(); codec != None {
		defer startInflating(codec, b.payload(), lim.Budget).release()
	}
	s, err := openStream(b, inflateLimit(len(b.payload()), lim.MaxMessageBytes))
	if err != nil {
		in.Err = refuseRecords(err)
		return
	}
	defer s.close()
	for n := range b.Count() {
		if _, ok := in.next(b, &s); !ok {
			in.Err = refuseRecords(fmt.Errorf("record %d: %w", n, s.err))
			return
		}
	}
}

// next is stream.next with a visit.
func (in *Inspection) next(b Batch, s *stream) (r shallow, ok bool) {
	body, ok := s.nextWhole(in.Visitor.Reserve)
	if !ok {
		return r, false
	}
	var i int
	r.timestampDelta, i = varlong(body, 1)
	r.offsetDelta, i = varint(body, i)
	key, i := field(body, i)
	value, i := field(body, i)
	r.size = int32(len(body))
	r.nullKey = key == nil
	headers, i := varint(body, i)
	if headers != 0 {
		i = in.skipHeaders(body, i, headers)
	}
	if i == len(body) && in.Key.covers(key) && in.Value.covers(value) {
		return r, true
	}
	if in.record, ok = b.record(body); !ok {
		s.fail()
		return r, false
	}
	in.Visitor.Visit(&in.record)
	return r, true
}

// skipHeaders is the function skipHeaders, and also returns -1 for a header that lifts an exemption.
func (in *Inspection) skipHeaders(body []byte, i int, count int32) int {
	if count < 0 {
		return -1
	}
	for range count {
		name, end := field(body, i)
		if name == nil || in.Key.liftedBy(name) || in.Value.liftedBy(name) {
			return -1
		}
		size, start := varint(body, end)
		i = skipBytes(body, start, size)
	}
	return i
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
