package serde

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/moldau/moldau/internal/schema/protoschema"
)

// Protobuf returns a serde for a generated message type, as in Protobuf[*pb.Order]. Its schema is the
// message's file. Each file that this imports is a reference to the subject named like its path,
// except for those that registries have built in.
//
// It reads records whose message has the same name as T, in any package.
func Protobuf[T proto.Message](r *Registry, subject string, opts ...Option) *Serde[T] {
	var c protobufCodec[T]
	var invalid error
	o := newOptions(opts)
	switch zero := any(*new(T)).(type) {
	case nil, *dynamicpb.Message:
		invalid = errors.New("the type is not a generated message; for other messages, use Registry.Open")
	case proto.Message:
		c.message = zero.ProtoReflect().Type()
	}
	if o.text != "" {
		invalid = errors.New("a Protobuf serde takes its schema from the type; remove WithSchema")
	}
	return newSerde(r, subject, o, c, invalid)
}

type protobufCodec[T proto.Message] struct{ message protoreflect.MessageType }

func (protobufCodec[T]) format() sr.SchemaType { return sr.TypeProtobuf }

func (c protobufCodec[T]) own(resolve resolveFunc) (sr.Schema, error) {
	message := c.message.Descriptor()
	return fileSchema(message.ParentFile(), protoschema.PrintFor(message), resolve, map[string]int{})
}

// fileSchema resolves the imports of file, depth first. versions has those that are done, by path.
func fileSchema(file protoreflect.FileDescriptor, text string, resolve resolveFunc, versions map[string]int) (sr.Schema, error) {
	s := sr.Schema{Type: sr.TypeProtobuf, Schema: text}
	for i := range file.Imports().Len() {
		im := file.Imports().Get(i)
		path := im.Path()
		if protoschema.IsBuiltin(path) {
			continue
		}
		if im.IsPlaceholder() {
			return s, fmt.Errorf("%s imports %s, but no generated package of this program has that path", file.Path(), path)
		}
		if _, done := versions[path]; !done {
			imported, err := fileSchema(im.FileDescriptor, protoschema.PrintImport(im.FileDescriptor), resolve, versions)
			if err != nil {
				return s, err
			}
			if versions[path], err = resolve(path, imported); err != nil {
				return s, err
			}
		}
		s.References = append(s.References, sr.SchemaReference{Name: path, Subject: path, Version: versions[path]})
	}
	return s, nil
}

func (c protobufCodec[T]) encoder(writer *Schema) (encodeFunc[T], error) {
	prefix, _, err := writer.AppendMessageIndexes(writer.AppendPrefix(nil), string(c.message.Descriptor().FullName()))
	if err != nil {
		return nil, fmt.Errorf("schema id %d: %w", writer.id, err)
	}
	return func(dst []byte, v T) ([]byte, error) {
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(dst, prefix...), v)
	}, nil
}

func (c protobufCodec[T]) decoder(_ context.Context, writer *Schema) (decodeFunc[T], error) {
	want := c.message.Descriptor().Name()
	return func(payload []byte) (v T, err error) {
		message, data, err := writer.CutMessageIndexes(payload)
		if err != nil {
			return v, err
		}
		// The bytes of one message often decode as another, into the wrong fields.
		if message.Name() != want {
			return v, fmt.Errorf("the record's message is %s, not %s", message.FullName(), want)
		}
		v = c.message.New().Interface().(T)
		return v, proto.Unmarshal(data, v)
	}, nil
}
