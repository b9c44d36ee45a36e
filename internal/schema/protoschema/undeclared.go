package protoschema

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// An undeclaredOption is a custom option whose extension no import declares. Confluent's registry
// accepts those, so they are kept from the linker, and stay in the schema as they were written.
type undeclaredOption struct {
	owner  protoreflect.Message // an options message
	option *descriptorpb.UninterpretedOption
}

func uninterpretedOf(options protoreflect.Message) protoreflect.List {
	return options.Mutable(options.Descriptor().Fields().ByNumber(uninterpretedOption)).List()
}

func (u undeclaredOption) restore() {
	uninterpretedOf(u.owner).Append(protoreflect.ValueOfMessage(u.option.ProtoReflect()))
}

// takeUndeclared removes the undeclared options from a file, and returns them.
func takeUndeclared(parsed parser.Result, deps linker.Files) (taken []undeclaredOption) {
	var declared map[string]bool
	walk(parsed.FileDescriptorProto().ProtoReflect(), func(m protoreflect.Message) {
		owner, ok := m.Interface().(interface {
			GetUninterpretedOption() []*descriptorpb.UninterpretedOption
		})
		if !ok {
			return
		}
		list, kept := uninterpretedOf(m), 0
		for _, o := range owner.GetUninterpretedOption() {
			custom := o.Name[0].GetIsExtension()
			if custom && declared == nil {
				declared = extensionNames(parsed.FileDescriptorProto(), deps)
			}
			if name := o.Name[0].GetNamePart(); custom && !declared[name[strings.LastIndexByte(name, '.')+1:]] {
				taken = append(taken, undeclaredOption{owner: m, option: tidied(o, parsed.OptionNode(o).GetValue())})
				continue
			}
			list.Set(kept, protoreflect.ValueOfMessage(o.ProtoReflect()))
			kept++
		}
		list.Truncate(kept)
	})
	return taken
}

// extensionNames returns the short names of the extensions that a file can use. The linker resolves an
// option with one of these, and reports it if the rest of its name is wrong.
func extensionNames(file *descriptorpb.FileDescriptorProto, deps linker.Files) map[string]bool {
	names := map[string]bool{}
	walk(file.ProtoReflect(), func(m protoreflect.Message) {
		if f, ok := m.Interface().(*descriptorpb.FieldDescriptorProto); ok && f.Extendee != nil {
			names[f.GetName()] = true
		}
	})
	var addScope func(scope, protoreflect.MessageDescriptors)
	addScope = func(in scope, messages protoreflect.MessageDescriptors) {
		for _, x := range all(in.Extensions()) {
			names[string(x.Name())] = true
		}
		for _, m := range all(messages) {
			addScope(m, m.Messages())
		}
	}
	var visible []protoreflect.FileDescriptor
	for _, dep := range deps {
		visible = append(visible, dep)
	}
	seen := map[string]bool{}
	for i := 0; i < len(visible); i++ {
		addScope(visible[i], visible[i].Messages())
		for _, im := range all(visible[i].Imports()) {
			if im.IsPublic && !seen[im.Path()] {
				seen[im.Path()] = true
				visible = append(visible, im.FileDescriptor)
			}
		}
	}
	return names
}

// tidied gives an option with a message as its value one spelling.
func tidied(o *descriptorpb.UninterpretedOption, value ast.ValueNode) *descriptorpb.UninterpretedOption {
	if fields, ok := value.Value().([]*ast.MessageFieldNode); ok {
		o.AggregateValue = new(fieldsText(fields))
	}
	return o
}

func fieldsText(fields []*ast.MessageFieldNode) string {
	texts := make([]string, len(fields))
	for i, f := range fields {
		texts[i] = f.Name.Value() + ": " + valueText(f.Val)
	}
	return strings.Join(texts, ", ")
}

func valueText(node ast.ValueNode) string {
	switch v := node.Value().(type) {
	case []*ast.MessageFieldNode:
		return "{" + fieldsText(v) + "}"
	case []ast.ValueNode:
		texts := make([]string, len(v))
		for i, item := range v {
			texts[i] = valueText(item)
		}
		return "[" + strings.Join(texts, ", ") + "]"
	case string:
		return quote(v)
	case float64:
		return floatLiteral(v, 64)
	default:
		return fmt.Sprint(v)
	}
}

// undeclaredText returns an undeclared option as "name = value".
func undeclaredText(o *descriptorpb.UninterpretedOption) string {
	parts := make([]string, len(o.Name))
	for i, part := range o.Name {
		if parts[i] = part.GetNamePart(); part.GetIsExtension() {
			parts[i] = "(" + strings.TrimPrefix(parts[i], ".") + ")"
		}
	}
	var value string
	switch {
	case o.IdentifierValue != nil:
		value = o.GetIdentifierValue()
	case o.PositiveIntValue != nil:
		value = strconv.FormatUint(o.GetPositiveIntValue(), 10)
	case o.NegativeIntValue != nil:
		value = strconv.FormatInt(o.GetNegativeIntValue(), 10)
	case o.DoubleValue != nil:
		value = floatLiteral(o.GetDoubleValue(), 64)
	case o.AggregateValue != nil:
		value = "{" + o.GetAggregateValue() + "}"
	default:
		value = quote(string(o.StringValue))
	}
	return strings.Join(parts, ".") + " = " + value
}
