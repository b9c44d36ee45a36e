package protoschema

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/jsontree"
)

// AppendPayload implements schema.Schema. It reads Protobuf's JSON mapping, with the field names of
// the .proto file or their JSON names.
func (s *Schema) AppendPayload(dst, json []byte, message string) ([]byte, error) {
	desc, err := s.FindMessage(message)
	if err != nil {
		return dst, err
	}
	meter := schema.Meter{Reserve: s.reserve}
	if err := meter.Add(3*int64(len(json)) + (messageBytes+fieldBytes)*jsontree.CountValues(json)); err != nil {
		return dst, err
	}
	m := dynamicpb.NewMessage(desc)
	if err := (protojson.UnmarshalOptions{Resolver: s.types(), RecursionLimit: depthMax}).Unmarshal(json, m); err != nil {
		return dst, fmt.Errorf("not a valid %s: %w", desc.FullName(), plain(err))
	}
	out, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(s.AppendIndexes(dst, desc), m)
	if err != nil {
		return dst, plain(err)
	}
	return out, nil
}

// AppendJSON implements schema.Schema. It writes Protobuf's JSON mapping with these differences, which
// let a filter compare fields: names are those of the .proto file, 64-bit integers are numbers with all
// their digits, and a field that is not set has its zero value or, if it tracks presence, null. Only
// the unset members of a oneof are left out.
func (s *Schema) AppendJSON(dst, payload []byte) ([]byte, error) {
	desc, data, err := s.CutIndexes(payload)
	if err != nil {
		return dst, err
	}
	if err := new(validator).message(desc, data, 0); err != nil {
		return dst, err
	}
	w := jsonWriter{schema: s, out: dst, end: int64(len(dst)) + schema.OutputBytesMax(len(payload))}
	w.meter.Reserve = s.reserve
	m, err := s.decode(desc, data, &w.meter)
	if err != nil {
		return dst, err
	}
	w.message(m)
	if !w.fits(0) {
		return dst, w.err
	}
	return w.out, nil
}

func (s *Schema) decode(desc protoreflect.MessageDescriptor, data []byte, meter *schema.Meter) (protoreflect.Message, error) {
	if meter.Reserve != nil {
		if err := meter.Add(DecodeCost(desc, data, s.types())); err != nil {
			return nil, err
		}
	}
	return Decode(desc, data, proto.UnmarshalOptions{Resolver: s.types(), RecursionLimit: depthMax})
}

// Decode decodes an untrusted message. The runtime panics on some, such as one with a map entry whose
// key comes twice, the second time with the wrong wire type.
func Decode(desc protoreflect.MessageDescriptor, data []byte, opts proto.UnmarshalOptions) (m *dynamicpb.Message, err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the message is malformed")
		}
	}()
	m = dynamicpb.NewMessage(desc)
	return m, plain(opts.Unmarshal(data, m))
}

// anyDepthMax bounds how many levels of google.protobuf.Any are unpacked, because each copies its bytes.
const anyDepthMax = 8

type jsonWriter struct {
	schema   *Schema
	out      []byte
	end      int64 // the length that out may reach
	meter    schema.Meter
	err      error // why out is incomplete
	anyDepth int
}

// fits reports whether out may grow by so many bytes. Once it has not, out is of no use.
func (w *jsonWriter) fits(more int) bool {
	switch {
	case w.err != nil:
	case int64(len(w.out)) > w.end:
		w.err = schema.ErrOutputTooLong
	default:
		w.err = w.meter.Output(len(w.out) + more)
	}
	return w.err == nil
}

func (w *jsonWriter) message(m protoreflect.Message) {
	desc := m.Descriptor()
	switch wellKnownFile(desc) {
	case "google/protobuf/any.proto":
		w.any(m)
		return
	case "google/protobuf/wrappers.proto":
		value := desc.Fields().Get(0)
		w.value(value, m.Get(value))
		return
	case "":
	default:
		const escapedBytesMax = len(`\u0000`)
		if !w.fits(escapedBytesMax * proto.Size(m.Interface())) {
			return
		}
		// A value that the mapping cannot express, such as the year 10000, is shown by its fields.
		if data, err := protojson.Marshal(m.Interface()); err == nil {
			out := bytes.NewBuffer(w.out)
			_ = json.Compact(out, data) // data is valid
			w.out = out.Bytes()
			return
		}
	}
	w.out = append(w.out, '{')
	w.fields(m)
	w.out = append(w.out, '}')
}

// wellKnownFile returns the path of a message's file if the message has a JSON form of its own.
func wellKnownFile(m protoreflect.MessageDescriptor) string {
	switch path := m.ParentFile().Path(); path {
	case "google/protobuf/any.proto", "google/protobuf/wrappers.proto", "google/protobuf/timestamp.proto",
		"google/protobuf/duration.proto", "google/protobuf/field_mask.proto", "google/protobuf/struct.proto":
		return path
	}
	return ""
}

// any unpacks a google.protobuf.Any. If the schema lacks its type, the value stays in base64.
func (w *jsonWriter) any(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	url, value := m.Get(fields.ByName("type_url")).String(), fields.ByName("value")
	if url == "" && !m.Has(value) {
		w.out = append(w.out, "{}"...)
		return
	}
	w.out = appendString(append(w.out, `{"@type":`...), url)
	inner := w.unpack(url, m.Get(value).Bytes())
	w.anyDepth++
	switch {
	case inner == nil:
		w.key("value")
		w.value(value, m.Get(value))
	case wellKnownFile(inner.Descriptor()) != "":
		w.key("value")
		w.message(inner)
	default:
		w.fields(inner)
	}
	w.anyDepth--
	w.out = append(w.out, '}')
}

func (w *jsonWriter) unpack(url string, data []byte) protoreflect.Message {
	t, err := w.schema.types().FindMessageByURL(url)
	if err != nil || w.anyDepth == anyDepthMax {
		return nil
	}
	m, err := w.schema.decode(t.Descriptor(), data, &w.meter)
	if err != nil { // if it is the meter's, fits gets it too
		return nil
	}
	return m
}

func (w *jsonWriter) fields(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case !f.HasPresence() || m.Has(f):
			w.field(f, m.Get(f))
		case realOneof(f) == nil && !holdsNull(f):
			w.key(f.TextName())
			w.out = append(w.out, "null"...)
		}
	}
	if m.Descriptor().ExtensionRanges().Len() > 0 {
		for _, f := range populated(m) {
			if f.IsExtension() {
				w.field(f, m.Get(f))
			}
		}
	}
}

// holdsNull reports whether null is a value of the field, and so cannot mean that it is not set.
func holdsNull(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && f.Message().FullName() == "google.protobuf.Value" ||
		f.Enum() != nil && f.Enum().FullName() == "google.protobuf.NullValue"
}

func (w *jsonWriter) key(name string) {
	if w.out[len(w.out)-1] != '{' {
		w.out = append(w.out, ',')
	}
	w.out = append(appendString(w.out, name), ':')
}

func (w *jsonWriter) field(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	w.key(f.TextName())
	switch {
	case f.IsMap():
		w.out = append(w.out, '{')
		for _, key := range sortedKeys(v.Map()) {
			if !w.fits(jsontree.EscapedLen(key.String())) {
				return
			}
			w.key(key.String())
			w.value(f.MapValue(), v.Map().Get(key))
		}
		w.out = append(w.out, '}')
	case f.IsList():
		w.out = append(w.out, '[')
		for i := 0; i < v.List().Len() && w.err == nil; i++ {
			if i > 0 {
				w.out = append(w.out, ',')
			}
			w.value(f, v.List().Get(i))
		}
		w.out = append(w.out, ']')
	default:
		w.value(f, v)
	}
}

func (w *jsonWriter) value(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	if !w.fits(0) {
		return
	}
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		w.message(v.Message())
	case protoreflect.StringKind:
		if w.fits(jsontree.EscapedLen(v.String())) {
			w.out = appendString(w.out, v.String())
		}
	case protoreflect.BytesKind:
		if w.fits(base64.StdEncoding.EncodedLen(len(v.Bytes()))) {
			w.out = append(base64.StdEncoding.AppendEncode(append(w.out, '"'), v.Bytes()), '"')
		}
	case protoreflect.BoolKind:
		w.out = strconv.AppendBool(w.out, v.Bool())
	case protoreflect.FloatKind:
		w.out = jsontree.AppendFloat(w.out, v.Float(), 32)
	case protoreflect.DoubleKind:
		w.out = jsontree.AppendFloat(w.out, v.Float(), 64)
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		w.out = strconv.AppendUint(w.out, v.Uint(), 10)
	case protoreflect.EnumKind:
		if value := f.Enum().Values().ByNumber(v.Enum()); value == nil {
			w.out = strconv.AppendInt(w.out, int64(v.Enum()), 10)
		} else if holdsNull(f) {
			w.out = append(w.out, "null"...)
		} else {
			w.out = appendString(w.out, string(value.Name()))
		}
	default:
		w.out = strconv.AppendInt(w.out, v.Int(), 10)
	}
}

// appendString appends a JSON string. Bytes that are not UTF-8, which proto2 allows, become U+FFFD.
func appendString(dst []byte, s string) []byte {
	return jsontree.AppendString(dst, strings.ToValidUTF8(s, "\ufffd"))
}
