package avroschema

import (
	"encoding/binary"
	"slices"
)

// In Confluent's wire format, the payload of a schema that is just bytes lacks Avro's length. These
// two functions convert such a payload, and are for no other.

// AddLength returns a copy of payload in Avro's encoding.
func AddLength(payload []byte) []byte {
	return slices.Concat(binary.AppendVarint(nil, int64(len(payload))), payload)
}

// CutLength turns the encoded bytes at data[start:] into a payload, in place.
func CutLength(data []byte, start int) []byte {
	_, n := binary.Varint(data[start:])
	return slices.Delete(data, start, start+n)
}
