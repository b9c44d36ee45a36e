package protodata

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/values"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// NewEncoder returns the encoder of values of s, for which Define has succeeded, as messages of a type.
// Like Java, it writes fields in the order of their numbers, because a key's bytes decide its partition.
func (o Options) NewEncoder(s *connect.Schema, m protoreflect.MessageDescriptor) (mapping.Encoder, error) {
	if logical := logicalOf(m); logical != "" && logical == s.Name {
		return logicalEncoder(s)
	}
	if s.Type != connect.TypeStruct {
		if inner := wrapped(m); inner != nil {
			return o.field(s, inner)
		}
		return nil, mapping.MismatchError(s, string(m.FullName()))
	}
	fields, err := o.fields(s, m)
	valuesOf := mapping.StructValues(s)
	return func(b []byte, v any) ([]byte, error) {
		all, err := valuesOf(v)
		if err != nil {
			return nil, err
		}
		return appendFields(b, fields, all)
	}, err
}

// A fieldEncoder writes one field of a message, with its tag.
type fieldEncoder struct {
	protoreflect.FieldDescriptor
	index int // in the struct
	// member is set if the struct's field is a union, and takes the value from it.
	member   func(union any) (any, error)
	fallback any
	onNull   error // nil if the field can be absent
	encode   mapping.Encoder
}

func appendFields(b []byte, fields []fieldEncoder, all []any) (_ []byte, err error) {
	for i := range fields {
		f := &fields[i]
		v := all[f.index]
		if v == nil {
			v = f.fallback
		}
		if v != nil && f.member != nil {
			v, err = f.member(v)
		}
		if v != nil {
			b, err = f.encode(b, v)
		} else if err == nil {
			err = f.onNull
		}
		if err != nil {
			return nil, values.InField(string(f.Name()), err)
		}
	}
	return b, nil
}

// ErrNullAsZero is wrapped by the error for a null that the label optional would keep.
var ErrNullAsZero = mapping.LossError("the value is null, and the field of the registered schema is not optional", "write it as zero or an empty string")

var errNullAsEmpty = mapping.LossError("the value is null, which a repeated field cannot be", "write it as an empty one")

// nullError returns why a null of s cannot be written to f, or nil.
func (o Options) nullError(s *connect.Schema, f protoreflect.FieldDescriptor) error {
	switch {
	case !s.Optional || f.Cardinality() == protoreflect.Required:
		return values.ErrRequired
	case f.HasPresence() || o.Lossy:
		return nil
	case f.Cardinality() == protoreflect.Repeated:
		return errNullAsEmpty
	}
	return ErrNullAsZero
}

func (o Options) fields(s *connect.Schema, m protoreflect.MessageDescriptor) (fields []fieldEncoder, _ error) {
	add := func(f connect.Field, e fieldEncoder) (err error) {
		name, _ := o.identifier(f.Name) // checked by Define
		if e.FieldDescriptor = m.Fields().ByName(protoreflect.Name(name)); e.FieldDescriptor == nil {
			if o.DropFields {
				return nil
			}
			return mapping.DroppedError(f.Name)
		}
		if e.member == nil {
			e.onNull = o.nullError(f.Schema, e.FieldDescriptor)
		}
		e.encode, err = o.field(f.Schema, e.FieldDescriptor)
		fields = append(fields, e)
		return values.InField(f.Name, err)
	}
	var errs []error
	for i, f := range s.Fields {
		if !isUnion(f.Schema) {
			errs = append(errs, add(f, fieldEncoder{index: i, fallback: mapping.Fallback(f.Schema, o.KeepNulls)}))
			continue
		}
		for j, member := range f.Schema.Fields {
			errs = append(errs, add(member, fieldEncoder{index: i, member: memberOf(f.Schema, j)}))
		}
	}
	for i := range m.RequiredNumbers().Len() {
		f := m.Fields().ByNumber(m.RequiredNumbers().Get(i))
		if !slices.ContainsFunc(fields, func(e fieldEncoder) bool { return e.Number() == f.Number() }) {
			errs = append(errs, fmt.Errorf("the record lacks the field %q, which the registered schema requires", f.Name()))
		}
	}
	slices.SortFunc(fields, func(a, b fieldEncoder) int { return cmp.Compare(a.Number(), b.Number()) })
	return fields, cmp.Or(errs...)
}

// memberOf returns a function that gives a union's value if its field i is set.
func memberOf(union *connect.Schema, i int) func(any) (any, error) {
	valuesOf := mapping.StructValues(union)
	return func(v any) (any, error) {
		all, err := valuesOf(v)
		if err == nil {
			err = mapping.CheckUnion(all)
		}
		if err != nil {
			return nil, err
		}
		return all[i], nil
	}
}

// field returns the encoder of a field's tags and values.
func (o Options) field(s *connect.Schema, f protoreflect.FieldDescriptor) (mapping.Encoder, error) {
	tag := protowire.AppendTag(nil, f.Number(), protoschema.WireType(f.Kind()))
	switch repeated := f.Cardinality() == protoreflect.Repeated; {
	case s.Type == connect.TypeMap && repeated && f.Message() != nil:
		fields, err := o.fields(entrySchema(s), f.Message())
		return mapEncoder(tag, fields), err
	case s.Type == connect.TypeArray && repeated:
		element, err := o.value(s.Value, f)
		if f.IsPacked() {
			return packedEncoder(f.Number(), listEncoder(nil, element)), err
		}
		return listEncoder(tag, element), err
	case repeated:
		return nil, mapping.MismatchError(s, "a repeated field")
	}
	value, err := o.value(s, f)
	presence := f.HasPresence()
	return func(b []byte, v any) ([]byte, error) {
		start := len(b)
		b, err := value(append(b, tag...), v)
		// Every zero value, and no other, is encoded as zero bytes.
		if err == nil && !presence && !slices.ContainsFunc(b[start+len(tag):], func(c byte) bool { return c != 0 }) {
			b = b[:start]
		}
		return b, err
	}, err
}

func listEncoder(tag []byte, element mapping.Encoder) mapping.Encoder {
	return func(b []byte, v any) (_ []byte, err error) {
		elements, ok := v.([]any)
		if !ok {
			return nil, mapping.ValueError(v)
		}
		for _, e := range elements {
			if e == nil {
				return nil, errors.New("an array holds a null, which a repeated field cannot")
			}
			if b, err = element(append(b, tag...), e); err != nil {
				return nil, err
			}
		}
		return b, nil
	}
}

func packedEncoder(number protowire.Number, list mapping.Encoder) mapping.Encoder {
	encode := delimited(list)
	return func(b []byte, v any) ([]byte, error) {
		if elements, ok := v.([]any); ok && len(elements) == 0 {
			return b, nil
		}
		return encode(protowire.AppendTag(b, number, protowire.BytesType), v)
	}
}

func mapEncoder(tag []byte, fields []fieldEncoder) mapping.Encoder {
	return func(b []byte, v any) (_ []byte, err error) {
		entries, ok := values.Entries(v)
		if !ok {
			return nil, mapping.ValueError(v)
		}
		for _, e := range entries {
			start := len(b) + len(tag)
			if b, err = appendFields(append(b, tag...), fields, []any{e.Key, e.Value}); err != nil {
				return nil, err
			}
			b = insertLength(b, start)
		}
		return b, nil
	}
}

func delimited(encode mapping.Encoder) mapping.Encoder {
	return func(b []byte, v any) ([]byte, error) {
		start := len(b)
		b, err := encode(b, v)
		if err != nil {
			return nil, err
		}
		return insertLength(b, start), nil
	}
}

func insertLength(b []byte, start int) []byte {
	var length [10]byte
	return slices.Insert(b, start, protowire.AppendVarint(length[:0], uint64(len(b)-start))...)
}

// value returns the encoder of one value, without a tag.
func (o Options) value(s *connect.Schema, f protoreflect.FieldDescriptor) (mapping.Encoder, error) {
	kind := f.Kind()
	switch t := connectType(kind); {
	case kind == protoreflect.MessageKind:
		encode, err := o.NewEncoder(s, f.Message())
		return delimited(encode), err
	case kind == protoreflect.EnumKind && s.Type == connect.TypeString:
		return enumEncoder(f.Enum()), nil
	case mapping.IsInteger(s.Type) && (mapping.IsInteger(t) || kind == protoreflect.EnumKind):
		return integerEncoder(s, kind), nil
	case s.Type == connect.TypeFloat32 && t == connect.TypeFloat64:
		return mapping.Typed(func(b []byte, f float32) []byte { return protowire.AppendFixed64(b, math.Float64bits(float64(f))) }), nil
	case s.Type != t || s.Name == connect.LogicalDecimal:
		return nil, mapping.MismatchError(s, kind.String())
	}
	switch kind {
	case protoreflect.BoolKind:
		return mapping.Typed(func(b []byte, v bool) []byte { return protowire.AppendVarint(b, protowire.EncodeBool(v)) }), nil
	case protoreflect.FloatKind:
		return mapping.Typed(func(b []byte, f float32) []byte { return protowire.AppendFixed32(b, math.Float32bits(f)) }), nil
	case protoreflect.DoubleKind:
		return mapping.Typed(func(b []byte, f float64) []byte { return protowire.AppendFixed64(b, math.Float64bits(f)) }), nil
	case protoreflect.StringKind:
		return mapping.Text(protowire.AppendString), nil
	}
	return mapping.Typed(protowire.AppendBytes), nil
}

func enumEncoder(enum protoreflect.EnumDescriptor) mapping.Encoder {
	return func(b []byte, v any) ([]byte, error) {
		symbol, _ := v.(string)
		value := enum.Values().ByName(protoreflect.Name(symbol))
		if value == nil {
			return nil, fmt.Errorf("the value is not one of the enum %s", enum.Name())
		}
		return protowire.AppendVarint(b, uint64(value.Number())), nil
	}
}

func integerEncoder(s *connect.Schema, kind protoreflect.Kind) mapping.Encoder {
	least, most := int64(math.MinInt64), int64(math.MaxInt64)
	switch {
	case kind == protoreflect.Uint32Kind || kind == protoreflect.Fixed32Kind:
		least, most = 0, math.MaxUint32
	case isUint64(kind) && s.Parameters[typeParameter] == "": // else it was read from one, and keeps its bits
		least = 0
	case connectType(kind) != connect.TypeInt64:
		least, most = math.MinInt32, math.MaxInt32
	}
	wire := protoschema.WireType(kind)
	return func(b []byte, v any) ([]byte, error) {
		n, err := mapping.Number(s, v)
		switch {
		case n < least || n > most:
			return nil, values.RangeError(connect.Type(kind.String()))
		case wire == protowire.Fixed32Type:
			return protowire.AppendFixed32(b, uint32(n)), err
		case wire == protowire.Fixed64Type:
			return protowire.AppendFixed64(b, uint64(n)), err
		case kind == protoreflect.Sint32Kind || kind == protoreflect.Sint64Kind:
			return protowire.AppendVarint(b, protowire.EncodeZigZag(n)), err
		}
		return protowire.AppendVarint(b, uint64(n)), err
	}
}
