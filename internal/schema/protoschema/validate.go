package protoschema

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/moldau/moldau/internal/schema"
)

// depthMax bounds how deep the messages of a payload nest. Protobuf for Java and C++ has the same limit.
const depthMax = 100

var errTooDeep = fmt.Errorf("messages are nested more than %d deep", depthMax)

// Validate implements schema.Schema. Unknown fields are valid, but a known field with the wrong wire
// type is not, although a decoder would only set it aside.
func (s *Schema) Validate(payload []byte) error {
	m, data, err := s.CutIndexes(payload)
	if err != nil {
		return err
	}
	var v validator
	if err := v.message(m, data, 0); err != nil || !v.sawRequired {
		return err
	}
	// A message can be split over several occurrences of its field, so only a decoder knows what is missing.
	_, err = s.decode(m, data, &schema.Meter{Reserve: s.reserve})
	return err
}

// A validator walks the wire format without allocating.
type validator struct{ sawRequired bool }

// A fieldError is a mistake within the field at path.
type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string { return "field " + e.path + ": " + e.err.Error() }

func inField(f protoreflect.FieldDescriptor, err error) error {
	if inner, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{string(f.Name()) + "." + inner.path, inner.err}
	}
	return &fieldError{string(f.Name()), err}
}

func (v *validator) message(m protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth >= depthMax {
		return errTooDeep
	}
	v.sawRequired = v.sawRequired || m.RequiredNumbers().Len() > 0
	fields := m.Fields()
	for len(data) > 0 {
		number, wire, n := protowire.ConsumeTag(data)
		if n < 0 || number > protowire.MaxValidNumber {
			return fmt.Errorf("invalid field tag in message %s", m.FullName())
		}
		data = data[n:]
		f := fields.ByNumber(number)
		if n = protowire.ConsumeFieldValue(number, wire, data); n < 0 {
			if f == nil {
				return fmt.Errorf("field number %d of %s: %w", number, m.FullName(), plain(protowire.ParseError(n)))
			}
			return inField(f, plain(protowire.ParseError(n)))
		}
		if f != nil {
			if err := v.field(f, wire, data[:n], depth); err == errTooDeep {
				return err
			} else if err != nil {
				return inField(f, err)
			}
		}
		data = data[n:]
	}
	return nil
}

// field checks one occurrence of f. data is a well-formed value of the wire type.
func (v *validator) field(f protoreflect.FieldDescriptor, wire protowire.Type, data []byte, depth int) error {
	switch wire {
	case protowire.BytesType:
		data, _ = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		data, _ = protowire.ConsumeGroup(f.Number(), data)
	}
	switch want := WireType(f.Kind()); {
	case wire != want && wire == protowire.BytesType && f.IsList() && f.Message() == nil:
		return checkPacked(want, data)
	case wire != want:
		return fmt.Errorf("wire type %d cannot hold a value of type %s", wire, f.Kind())
	case f.Message() != nil:
		return v.message(f.Message(), data, depth+1)
	case f.Kind() == protoreflect.StringKind && f.Syntax() != protoreflect.Proto2 && !utf8.Valid(data):
		return errors.New("the string is not UTF-8")
	}
	return nil
}

func checkPacked(wire protowire.Type, data []byte) error {
	for len(data) > 0 {
		n := protowire.ConsumeFieldValue(1, wire, data)
		if n < 0 {
			return plain(protowire.ParseError(n))
		}
		data = data[n:]
	}
	return nil
}

// WireType returns the wire type of a value that is not packed.
func WireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}
