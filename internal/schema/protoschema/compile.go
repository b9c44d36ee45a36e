package protoschema

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/moldau/moldau/internal/schema"
)

// A compiler compiles one schema and the files that it imports. It runs protocompile's phases itself,
// because it must accept explicit map entries, which protocompile's driver rejects.
type compiler struct {
	sources map[string]string // by path
	done    map[string]compiled
	active  []string // the chain of imports being compiled
	names   nameBytes
	symbols linker.Symbols
	files   protoregistry.Files
}

// compiled is a file in the form that the linker needs, and in the runtime's, which is smaller and faster.
type compiled struct {
	linked linker.File
	desc   protoreflect.FileDescriptor
	text   string // "" for a file of the runtime
	// explicit is set if the source declares its entry types, as every descriptor does.
	explicit bool
}

var errNoSource = errors.New("not among the schema's references; register the file and add a reference with this name")

func newCompiler(imports []schema.Import) *compiler {
	c := &compiler{sources: map[string]string{}, done: map[string]compiled{}}
	for _, im := range imports {
		c.sources[im.Name] = im.Text
	}
	return c
}

func (c *compiler) compile(path, text string) (f compiled, err error) {
	c.active = append(c.active, path)
	defer func() { c.active = c.active[:len(c.active)-1] }()
	if strings.TrimSpace(text) == "" {
		return f, errors.New("the schema is empty")
	}
	// A declaration needs a semicolon or a brace, so no .proto file is also base64.
	if data, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text)); err == nil {
		if text, err = c.printDescriptor(path, data); err != nil {
			return f, err
		}
		f.explicit = true
	}
	parsed, explicit, err := parse(path, text)
	if err != nil {
		return f, placed(err)
	}
	f.text, f.explicit = text, f.explicit || explicit
	if err := c.names.add(parsed.FileDescriptorProto()); err != nil {
		return f, err
	}
	deps, err := c.imports(parsed.AST())
	if err != nil {
		return f, err
	}
	if f.linked, err = c.link(parsed, deps); err != nil {
		return f, placed(err)
	}
	f.desc, err = protodesc.NewFile(parsed.FileDescriptorProto(), &c.files)
	return f, plain(err)
}

// printDescriptor turns a serialized descriptor into text, so that both forms pass the same checks.
func (c *compiler) printDescriptor(path string, data []byte) (string, error) {
	var fd descriptorpb.FileDescriptorProto
	if err := (proto.UnmarshalOptions{RecursionLimit: schema.NestingMax}).Unmarshal(data, &fd); err != nil {
		return "", fmt.Errorf("the schema is neither a .proto file nor a FileDescriptorProto in base64: %w", plain(err))
	}
	fd.Name, fd.SourceCodeInfo = &path, nil
	renameEntries(fd.MessageType)
	if err := c.names.add(&fd); err != nil {
		return "", err
	}
	for _, dep := range fd.Dependency {
		if _, err := c.load(dep); err != nil {
			return "", fmt.Errorf("import %q: %w", dep, err)
		}
	}
	file, err := protodesc.NewFile(&fd, &c.files)
	if err != nil {
		return "", fmt.Errorf("invalid descriptor: %w", plain(err))
	}
	return Print(file), nil
}

// parse also reports whether the text declares an entry type.
func parse(path, text string) (_ parser.Result, explicit bool, _ error) {
	if err := checkNesting(text); err != nil {
		return nil, false, err
	}
	file, err := parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, false, err
	}
	// Confluent's Java serializer spells a map as a repeated message with the option map_entry.
	allowMapEntries := func(err reporter.ErrorWithPos) error {
		if strings.Contains(err.Error(), "map_entry option should not be set explicitly") {
			explicit = true
			return nil
		}
		return err
	}
	parsed, err := parser.ResultFromAST(file, true, reporter.NewHandler(reporter.NewReporter(allowMapEntries, nil)))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) { // which means that all errors were allowed
		return nil, false, err
	}
	fd := parsed.FileDescriptorProto()
	if strings.Contains(text, "_meta") {
		anchorMetaOptions(fd)
	}
	if explicit {
		renameEntries(fd.MessageType)
		moveEntriesLast(fd.MessageType)
	}
	return parsed, explicit, nil
}

// anchorMetaOptions makes the names of Confluent's options absolute throughout a descriptor. Its Java
// serializer writes (confluent.field_meta) even in a package such as io.confluent.examples, where
// Protobuf's scoping looks for io.confluent.field_meta.
func anchorMetaOptions(file *descriptorpb.FileDescriptorProto) {
	walk(file.ProtoReflect(), func(m protoreflect.Message) {
		part, _ := m.Interface().(*descriptorpb.UninterpretedOption_NamePart)
		switch name := part.GetNamePart(); name {
		case "confluent.file_meta", "confluent.message_meta", "confluent.field_meta", "confluent.enum_meta", "confluent.enum_value_meta":
			part.NamePart = new("." + name)
		}
	})
}

func (c *compiler) imports(file *ast.FileNode) (deps linker.Files, err error) {
	for _, decl := range file.Decls {
		im, ok := decl.(*ast.ImportNode)
		if !ok {
			continue
		}
		dep, err := c.load(im.Name.AsString())
		if err != nil {
			at := file.NodeInfo(im.Name).Start()
			return nil, fmt.Errorf("line %d, column %d: import %q: %w", at.Line, at.Col, im.Name.AsString(), err)
		}
		deps = append(deps, dep.linked)
	}
	return deps, nil
}

func (c *compiler) link(parsed parser.Result, deps linker.Files) (linker.File, error) {
	undeclared := takeUndeclared(parsed, deps)
	handler := reporter.NewHandler(nil)
	linked, err := linker.Link(parsed, deps, &c.symbols, handler)
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptions(linked, handler); err != nil {
		return nil, err
	}
	if err := linked.ValidateOptions(handler, &c.symbols); err != nil {
		return nil, err
	}
	for _, u := range undeclared {
		u.restore()
	}
	linked.RemoveAST()
	return linked, handler.Error()
}

// load returns an imported file. A reference takes precedence over a built-in file, except over one
// of the Protobuf runtime, whose code depends on the exact declarations.
func (c *compiler) load(path string) (f compiled, err error) {
	if f, ok := c.done[path]; ok {
		return f, nil
	}
	if i := slices.Index(c.active, path); i >= 0 {
		return f, fmt.Errorf("the imports are circular: %s -> %s", strings.Join(c.active[i:], " -> "), path)
	}
	if len(c.active) > schema.ReferenceDepthMax+builtinDepthMax {
		return f, fmt.Errorf("the imports are more than %d deep", schema.ReferenceDepthMax)
	}
	text, ok := c.sources[path]
	if !ok {
		text, ok = builtinText(path)
	}
	if f.desc = runtimeFile(path); f.desc != nil {
		f.explicit = true
		f.linked, err = c.wrap(f.desc)
	} else if ok {
		f, err = c.compile(path, text)
	} else {
		err = errNoSource
	}
	if err != nil {
		return f, err
	}
	c.done[path] = f
	return f, plain(c.files.RegisterFile(f.desc))
}

func (c *compiler) wrap(file protoreflect.FileDescriptor) (linker.File, error) {
	var deps linker.Files
	for _, im := range all(file.Imports()) {
		dep, err := c.load(im.Path())
		if err != nil {
			return nil, err
		}
		deps = append(deps, dep.linked)
	}
	return linker.NewFile(file, deps)
}

// placed replaces the file name in an error of protocompile with words for its line and column.
func placed(err error) error {
	at, ok := errors.AsType[reporter.ErrorWithPos](err)
	switch {
	case !ok:
		return err
	case at.GetPosition().Line <= 0:
		return at.Unwrap()
	}
	return fmt.Errorf("line %d, column %d: %w", at.GetPosition().Line, at.GetPosition().Col, at.Unwrap())
}

// plain removes the prefix from an error of the Protobuf runtime, which varies between builds.
func plain(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(strings.TrimLeft(strings.TrimPrefix(err.Error(), "proto:"), " \u00a0"))
}
