package protoschema

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// A list is one of protoreflect's lists.
type list[T any] interface {
	Len() int
	Get(int) T
}

func all[T any](l list[T]) []T {
	items := make([]T, l.Len())
	for i := range items {
		items[i] = l.Get(i)
	}
	return items
}

// withImports returns file and all that it imports, directly or not.
func withImports(file protoreflect.FileDescriptor) []protoreflect.FileDescriptor {
	files := []protoreflect.FileDescriptor{file}
	seen := map[string]bool{file.Path(): true}
	for i := 0; i < len(files); i++ {
		for _, im := range all(files[i].Imports()) {
			if !seen[im.Path()] {
				seen[im.Path()] = true
				files = append(files, im.FileDescriptor)
			}
		}
	}
	return files
}

// typesOf returns the types of file and of all that it imports.
func typesOf(file protoreflect.FileDescriptor) *dynamicpb.Types {
	files := new(protoregistry.Files)
	for _, f := range withImports(file) {
		_ = files.RegisterFile(f) // the names of linked files do not conflict
	}
	return dynamicpb.NewTypes(files)
}

// localName returns a declaration's name without its package.
func localName(d protoreflect.Descriptor) string {
	if pkg := d.ParentFile().Package(); pkg != "" {
		return string(d.FullName()[len(pkg)+1:])
	}
	return string(d.FullName())
}

// realOneof returns the oneof of a field, unless that only stands for proto3's "optional".
func realOneof(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

// label returns the keyword before the type of a field, if it has one.
func label(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap(), realOneof(f) != nil:
		return ""
	case f.IsList():
		return "repeated"
	case f.ParentFile().Syntax() == protoreflect.Proto2:
		return f.Cardinality().String()
	case f.HasOptionalKeyword():
		return "optional"
	}
	return ""
}

// typeName returns the type of a field as a .proto file spells it, fully qualified.
func typeName(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map<" + typeName(f.MapKey()) + ", " + typeName(f.MapValue()) + ">"
	case f.Message() != nil:
		return "." + string(f.Message().FullName())
	case f.Enum() != nil:
		return "." + string(f.Enum().FullName())
	}
	return f.Kind().String()
}

func byNumber(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) }

// populated returns the fields and extensions that are set in m, by number.
func populated(m protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	for f := range m.Range {
		fields = append(fields, f)
	}
	slices.SortFunc(fields, byNumber)
	return fields
}

func sortedKeys(m protoreflect.Map) []protoreflect.MapKey {
	keys := make([]protoreflect.MapKey, 0, m.Len())
	for key := range m.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int {
		switch a.Interface().(type) {
		case int32, int64:
			return cmp.Compare(a.Int(), b.Int())
		case uint32, uint64:
			return cmp.Compare(a.Uint(), b.Uint())
		}
		return strings.Compare(a.String(), b.String())
	})
	return keys
}

// walk calls visit for m, and then for each message within it.
func walk(m protoreflect.Message, visit func(protoreflect.Message)) {
	visit(m)
	for f, v := range m.Range {
		switch {
		case f.Message() == nil:
		case f.IsList():
			for _, item := range all(v.List()) {
				walk(item.Message(), visit)
			}
		default:
			walk(v.Message(), visit)
		}
	}
}
