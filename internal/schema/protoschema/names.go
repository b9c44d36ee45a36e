package protoschema

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A declaration's full name repeats those of its scopes, so the text does not bound the names.
const (
	nameBytesMax     = 1024     // of one word of the text
	allNamesBytesMax = 32 << 20 // of a schema and its imports
)

// nameBytes is the length of the full names of all declarations so far.
type nameBytes int64

// add counts a file, before the linker builds its names.
func (n *nameBytes) add(file *descriptorpb.FileDescriptorProto) error {
	if n.addScope(file.ProtoReflect(), len(file.GetPackage())); *n > allNamesBytesMax {
		return fmt.Errorf("the full names of the declarations have more than %d MiB", allNamesBytesMax>>20)
	}
	return nil
}

func (n *nameBytes) addScope(scope protoreflect.Message, prefix int) {
	for f, v := range scope.Range {
		if !f.IsList() || f.Message() == nil {
			continue
		}
		for _, item := range all(v.List()) {
			if named, ok := item.Message().Interface().(interface{ GetName() string }); ok {
				full := prefix + 1 + len(named.GetName())
				*n += nameBytes(full)
				n.addScope(item.Message(), full)
			}
		}
	}
}
