package protodata

import (
	"errors"
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var errMalformed = errors.New("the Protobuf data is malformed")

// A wireField is one field of an encoded message.
type wireField struct {
	number protowire.Number // 0 if the data is malformed
	wire   protowire.Type
	bits   uint64 // of a number
	data   []byte // of anything with a length
}

// consume reads the first field of b, and returns the rest.
func (f *wireField) consume(b []byte) []byte {
	number, wire, n := protowire.ConsumeTag(b)
	if *f = (wireField{number: number, wire: wire}); n < 0 {
		return nil
	}
	return f.consumeValue(b[n:])
}

func (f *wireField) consumeValue(b []byte) []byte {
	var n int
	switch f.wire {
	case protowire.VarintType:
		f.bits, n = protowire.ConsumeVarint(b)
	case protowire.Fixed64Type:
		f.bits, n = protowire.ConsumeFixed64(b)
	case protowire.Fixed32Type:
		var bits uint32
		bits, n = protowire.ConsumeFixed32(b)
		f.bits = uint64(bits)
	case protowire.BytesType:
		f.data, n = protowire.ConsumeBytes(b)
	default:
		n = protowire.ConsumeFieldValue(f.number, f.wire, b)
	}
	if n < 0 {
		f.number = 0
		return nil
	}
	return b[n:]
}

// occurrences yields the data of each field of a message that has a number.
func occurrences(b []byte, number protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var f wireField
		for rest := b; len(rest) > 0; {
			if rest = f.consume(rest); f.number == number && !yield(f.data) {
				return
			}
		}
	}
}

// metaParams returns the params of a field's option confluent.field_meta. It reads the encoded
// options, which are the same whether or not the extension is known.
func metaParams(f protoreflect.FieldDescriptor) map[string]string {
	const fieldMeta, paramsField = 1088, 2
	options, _ := proto.Marshal(f.Options())
	params := map[string]string{}
	for meta := range occurrences(options, fieldMeta) {
		for entry := range occurrences(meta, paramsField) {
			for key := range occurrences(entry, 1) {
				for value := range occurrences(entry, 2) {
					params[string(key)] = string(value)
				}
			}
		}
	}
	return params
}
