package protoschema

import (
	"encoding/base64"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/moldau/moldau/internal/schema"
)

// rootPath is the path of a schema's own file, which has no name in a registry. Confluent's registry
// uses the same.
const rootPath = "default"

// Schema is a parsed .proto file.
type Schema struct {
	file protoreflect.FileDescriptor
	// declaring has the messages that records name: file, or its import if it is only a wrapper.
	declaring protoreflect.FileDescriptor
	// skipsEntries is set if indexes do not count the entry types of maps, and that changes one.
	skipsEntries bool
	// definite is set if the form of the schema leaves no doubt how its sender counts.
	definite bool
	// types has the messages and extensions of file and of all that it imports.
	types   func() *dynamicpb.Types
	reserve schema.Reserve // or nil
}

var _ schema.Schema = (*Schema)(nil)

// Parse parses a .proto file, or a FileDescriptorProto in base64. An import resolves to one of imports,
// which have the same two forms, or to a built-in file.
func Parse(text string, imports []schema.Import) (*Schema, error) {
	c := newCompiler(imports)
	root, err := c.compile(rootPath, text)
	if err != nil {
		return nil, err
	}
	file := root.desc
	s := &Schema{file: file, types: sync.OnceValue(func() *dynamicpb.Types { return typesOf(file) })}
	if isWrapper(file) {
		root = c.done[file.Imports().Get(0).Path()]
	}
	s.settleIndexes(root)
	return s, nil
}

// isWrapper reports whether a file has nothing but one public import.
func isWrapper(file protoreflect.FileDescriptor) bool {
	declarations := file.Messages().Len() + file.Enums().Len() + file.Services().Len() + file.Extensions().Len()
	return declarations == 0 && file.Imports().Len() == 1 && file.Imports().Get(0).IsPublic
}

// Within implements schema.Schema.
func (s *Schema) Within(reserve schema.Reserve) schema.Schema {
	metered := *s
	metered.reserve = reserve
	return &metered
}

// File returns the file's descriptor.
func (s *Schema) File() protoreflect.FileDescriptor { return s.file }

// Canonical implements schema.Schema.
func (s *Schema) Canonical() string { return s.print(false) }

// Normalized implements schema.Schema. It sorts imports, fields, enum values and reservations.
// Messages keep their order, because records name them by position.
func (s *Schema) Normalized() string { return s.print(true) }

func (s *Schema) print(normalize bool) string {
	if s.skipsEntries {
		return printSkipping(s.file, normalize)
	}
	return printFile(s.file, normalize, entriesExplicit)
}

// Serialized returns the file as a FileDescriptorProto in base64. Every message has its index there.
func (s *Schema) Serialized() string {
	fd := protodesc.ToFileDescriptorProto(s.file)
	if s.skipsEntries {
		moveEntriesLast(fd.MessageType)
	}
	// Only a missing required field or invalid UTF-8 could fail this, and Parse rejects both.
	data, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(fd)
	return base64.StdEncoding.EncodeToString(data)
}
