package serde

import (
	"errors"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/avroschema"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// A Schema is a registered schema, parsed together with those that it refers to. It is safe for
// concurrent use.
//
// A payload is what follows the schema id in a record. For Protobuf it starts with the indexes of
// the message within its file.
type Schema struct {
	id     int
	format sr.SchemaType
	parsed schema.Schema
	size   int // bytes of text, with that of the imports

	text    string
	imports []schema.Import
	served  bool // whether text is the registry's, and not what was sent to it
}

// ID returns the schema's id. It is 0 if a record has named the schema by its GUID, and the registry
// has not said which id that is.
func (s *Schema) ID() int { return s.id }

// Type returns the schema's format.
func (s *Schema) Type() sr.SchemaType { return s.format }

// Source returns the schema's text, and by their names the texts of all that it refers to, directly or not.
func (s *Schema) Source() (text string, references map[string]string) {
	references = make(map[string]string, len(s.imports))
	for _, im := range s.imports {
		references[im.Name] = im.Text
	}
	return s.text, references
}

// AppendPrefix appends what precedes the payload in a record.
func (s *Schema) AppendPrefix(dst []byte) []byte { return schema.AppendID(dst, s.id) }

// Validate returns an error if payload is not a value of the schema.
func (s *Schema) Validate(payload []byte) error { return s.parsed.Validate(payload) }

// ToJSON appends the value of payload to dst as JSON.
func (s *Schema) ToJSON(dst, payload []byte) ([]byte, error) {
	return s.parsed.AppendJSON(dst, payload)
}

// FromJSON appends a record's key or value to dst: the prefix, and the payload for a value in JSON.
// message names a Protobuf message; "" is the first of the file.
func (s *Schema) FromJSON(dst, json []byte, message string) ([]byte, error) {
	return s.parsed.AppendPayload(s.AppendPrefix(dst), json, message)
}

// Within returns the same schema with a bound on memory, for payloads that are not trusted. Before
// Validate, ToJSON or FromJSON takes more than 256 KiB, it calls reserve with about how many bytes it
// will then hold in all, and fails if reserve does. The result is safe for concurrent use if reserve is.
func (s *Schema) Within(reserve func(bytes int64) error) *Schema {
	metered := *s
	metered.parsed = s.parsed.Within(reserve)
	return &metered
}

// Avro returns the schema if it is Avro, and else nil.
func (s *Schema) Avro() *avro.Schema {
	if parsed, ok := s.parsed.(*avroschema.Schema); ok {
		return parsed.Avro()
	}
	return nil
}

// CutMessageIndexes splits a Protobuf payload into the message that its indexes name, and the encoded
// message. Indexes can differ from the positions in the descriptor, if maps precede nested messages.
func (s *Schema) CutMessageIndexes(payload []byte) (protoreflect.MessageDescriptor, []byte, error) {
	parsed, ok := s.parsed.(*protoschema.Schema)
	if !ok {
		return nil, nil, errNotProtobuf
	}
	return parsed.CutIndexes(payload)
}

// AppendMessageIndexes appends the indexes of a Protobuf message to dst, and returns that message. The
// name can lack the package; "" is the first message of the file.
func (s *Schema) AppendMessageIndexes(dst []byte, name string) ([]byte, protoreflect.MessageDescriptor, error) {
	parsed, ok := s.parsed.(*protoschema.Schema)
	if !ok {
		return dst, nil, errNotProtobuf
	}
	message, err := parsed.FindMessage(name)
	if err != nil {
		return dst, nil, err
	}
	return parsed.AppendIndexes(dst, message), message, nil
}

var errNotProtobuf = errors.New("the schema is not Protobuf")

// Protobuf returns the schema's file if it is Protobuf, and else nil.
func (s *Schema) Protobuf() protoreflect.FileDescriptor {
	if parsed, ok := s.parsed.(*protoschema.Schema); ok {
		return parsed.File()
	}
	return nil
}
