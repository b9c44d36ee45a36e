package protodata

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/values"
)

// errSplit reports a singular message that comes in several parts. That is valid but rare, so the
// library merges such a payload, and it is then read again.
var errSplit = errors.New("a message is split")

// A messageReader reads the messages of one type into structs.
type messageReader struct {
	schema *connect.Schema
	fields map[protowire.Number]*fieldReader
	plain  []*fieldReader // those outside oneofs
	budget *int
	lossy  bool
}

// A fieldReader reads one field of a message.
type fieldReader struct {
	name  string
	index int // in the struct
	wire  protowire.Type
	value read
	zero  any // the value if the field is absent

	mergeable bool // a singular message
	repeated  bool
	key       *connect.Schema // of a map

	// A member of a oneof is either the field member of union, or replaces the range rivals of the struct.
	union  *connect.Schema
	member int
	rivals [2]int
}

func (r *messageReader) read(b []byte) (*connect.Struct, error) {
	if *r.budget -= 1 + len(r.schema.Fields); *r.budget < 0 {
		return nil, mapping.ErrTooManyValues
	}
	result := connect.NewStruct(r.schema)
	for len(b) > 0 {
		var w wireField
		if b = w.consume(b); w.number == 0 {
			return nil, errMalformed
		}
		var err error
		f := r.fields[w.number]
		switch {
		case f != nil && f.repeated:
			b, err = f.readRun(result.Values, w, b)
		case f != nil && w.wire == f.wire:
			err = f.readOne(result.Values, w)
		case !r.lossy:
			return nil, mapping.LossError(fmt.Sprintf("the record has a field %d that its schema for %s lacks, or declares with another type", w.number, r.schema.Name), "leave it out")
		}
		if err != nil {
			return nil, values.InField(f.name, err)
		}
	}
	for _, f := range r.plain {
		if err := f.finish(&result.Values[f.index]); err != nil {
			return nil, values.InField(f.name, err)
		}
	}
	return result, nil
}

func (f *fieldReader) readOne(all []any, w wireField) error {
	if f.mergeable && all[f.index] != nil {
		return errSplit
	}
	v, err := f.value(w.bits, w.data)
	if f.union != nil {
		union := connect.NewStruct(f.union)
		union.Values[f.member], v = v, union
	}
	clear(all[f.rivals[0]:f.rivals[1]])
	all[f.index] = v
	return err
}

// readRun reads w and the elements of the same field that follow it in b, and returns the rest of b.
func (f *fieldReader) readRun(all []any, w wireField, b []byte) (_ []byte, err error) {
	elements, _ := all[f.index].([]any)
	if elements == nil {
		elements = make([]any, 0, 4)
	}
	for number := w.number; ; {
		if elements, err = f.appendElements(elements, w); err != nil {
			return nil, err
		}
		rest := w.consume(b)
		if w.number != number {
			all[f.index] = elements
			return b, nil
		}
		b = rest
	}
}

func (f *fieldReader) appendElements(elements []any, w wireField) ([]any, error) {
	if w.wire == f.wire {
		v, err := f.value(w.bits, w.data)
		return append(elements, v), err
	}
	for packed := w.data; len(packed) > 0; {
		e := wireField{number: w.number, wire: f.wire}
		if packed = e.consumeValue(packed); e.number == 0 {
			return nil, errMalformed
		}
		v, err := f.value(e.bits, nil)
		if err != nil {
			return nil, err
		}
		elements = append(elements, v)
	}
	return elements, nil
}

// finish fills in an absent field, and turns the entries of a map into the map.
func (f *fieldReader) finish(v *any) (err error) {
	switch {
	case f.key != nil:
		elements, _ := (*v).([]any)
		entries := make([]connect.Entry, len(elements))
		for i, e := range elements {
			entries[i] = e.(connect.Entry)
		}
		*v, err = values.MapOf(f.key, entries)
	case *v == nil && f.repeated:
		*v = []any{}
	case *v == nil:
		*v = f.zero
	}
	return err
}
