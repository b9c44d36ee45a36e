package protoschema

import (
	"context"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/moldau/moldau/internal/schema"
)

// Schema is a parsed .proto file.
type Schema struct {
	schema.Schema
	file protoreflect.FileDescriptor
}

// Parse parses a .proto file with the files that it imports.
func Parse(text string, imports []schema.Import) (*Schema, error) {
	sources := map[string]string{"schema.proto": text}
	for _, im := range imports {
		sources[im.Name] = im.Text
	}
	resolver := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver)}).Compile(context.Background(), "schema.proto")
	if err != nil {
		return nil, err
	}
	return &Schema{file: files[0]}, nil
}

// File returns the file's descriptor.
func (s *Schema) File() protoreflect.FileDescriptor { return s.file }
