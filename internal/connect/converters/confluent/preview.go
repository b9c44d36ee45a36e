package confluent

import (
	"context"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/avroschema"
	"github.com/moldau/moldau/internal/schema/formats"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// ForPreview returns a converter for showing a source's records. It registers no schema, and returns
// as JSON what it has encoded.
func (c *converter) ForPreview() connect.Converter { return previewer{c} }

type previewer struct{ *converter }

func (p previewer) Encode(ctx context.Context, topic string, d connect.Data) ([]byte, error) {
	if d.Value == nil {
		return nil, nil
	}
	if p.subjects.register {
		return p.unregistered(nullKeeping(p.format), topic, d)
	}
	b, err := p.converter.Encode(ctx, topic, d)
	if err != nil {
		return nil, err
	}
	s, payload, err := p.subjects.registry.Open(ctx, "", b)
	if err != nil {
		return nil, err
	}
	return s.ToJSON(nil, payload)
}

func (p previewer) unregistered(f format, topic string, d connect.Data) ([]byte, error) {
	definition, err := f.Define(d.Schema)
	if err != nil {
		return nil, err
	}
	if _, err := p.subjects.name(topic, definition.Name); err != nil {
		return nil, err
	}
	parsed, err := formats.Parse(schema.Source{Format: schema.Format(f.schemaType().String()), Text: definition.Text})
	if err != nil {
		return nil, err
	}
	encode, err := f.encoder(d.Schema, definition.Name, localSchema{parsed})
	if err != nil {
		return nil, err
	}
	payload, err := encode(nil, d.Value)
	if err != nil {
		return nil, err
	}
	return parsed.AppendJSON(nil, payload)
}

// A localSchema is a writerSchema that no registry knows.
type localSchema struct{ schema.Schema }

func (s localSchema) Avro() *avro.Schema { return s.Schema.(*avroschema.Schema).Avro() }

func (s localSchema) AppendMessageIndexes(dst []byte, name string) ([]byte, protoreflect.MessageDescriptor, error) {
	parsed := s.Schema.(*protoschema.Schema)
	message, err := parsed.FindMessage(name)
	if err != nil {
		return dst, nil, err
	}
	return parsed.AppendIndexes(dst, message), message, nil
}
