package converters

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode"
	"unicode/utf8"
)

const asBytes = "ByteArrayConverter passes it on unchanged"

// signatures has the first bytes of formats that no converter reads.
var signatures = []struct{ prefix, what string }{
	{"Obj\x01", "an Avro container file"},
	{"\x1f\x8b", "gzip-compressed data"},
	{"\x28\xb5\x2f\xfd", "zstd-compressed data"},
	{"\xac\xed\x00\x05", "a serialized Java object"},
	{"PAR1", "a Parquet file"},
}

// Describe says what bytes look like and which converter reads them, as a phrase that can follow
// "the bytes look like". It quotes nothing from them but a schema's ID.
func Describe(b []byte) string {
	switch {
	case b == nil:
		return "null, which every converter reads"
	case len(b) == 0:
		return "an empty string, which StringConverter reads"
	}
	for _, s := range signatures {
		if bytes.HasPrefix(b, []byte(s.prefix)) {
			return s.what + "; " + asBytes
		}
	}
	if isText(b) {
		return describeText(string(bytes.TrimPrefix(b, []byte(byteOrderMark))))
	}
	return describeBinary(b)
}

func isText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) })
}

func describeText(text string) string {
	s := scanner{text: text}
	if _, err := s.envelope(); err == nil {
		return "JSON with a schema envelope, which is for JsonConverter with schemas.enable=true"
	}
	s = scanner{text: text}
	first := s.peek()
	switch valid := s.skip() == nil; {
	case valid && s.atEnd():
		return "JSON without a schema envelope, which is for JsonConverter with schemas.enable=false"
	case first == '{' || first == '[':
		return "malformed or incomplete JSON, which StringConverter reads as text"
	}
	return "plain text, which StringConverter reads"
}

func describeBinary(b []byte) string {
	// Schema IDs count up from 1, so they are far below 2^24 and never 0. A small int64 starts with
	// five zero bytes.
	if len(b) >= 5 && b[0] == 0 && b[1] == 0 && binary.BigEndian.Uint32(b[1:]) != 0 {
		phrase := fmt.Sprintf("Confluent's wire format (Avro, Protobuf or JSON Schema) with schema ID %d", binary.BigEndian.Uint32(b[1:]))
		if len(b) == 8 {
			phrase = "an int64 for LongConverter, or " + phrase
		}
		return phrase + "; AvroConverter, ProtobufConverter or JsonSchemaConverter reads it, and " + asBytes
	}
	switch {
	case bytes.HasPrefix(b, []byte("\xfe\xff")) || bytes.HasPrefix(b, []byte("\xff\xfe")):
		return "UTF-16 text, which StringConverter reads with converter.encoding=UTF-16"
	case len(b) == 4:
		return "a binary number of 4 bytes, which IntegerConverter or FloatConverter reads"
	case len(b) == 8:
		return "a binary number of 8 bytes, which LongConverter or DoubleConverter reads"
	}
	return "binary data; " + asBytes
}
