package protoschema

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Print returns a file as .proto text in the layout of Confluent's registry: without comments, with
// options, and with fully qualified type names. Every message keeps its index, for every client.
func Print(file protoreflect.FileDescriptor) string { return printFile(file, false, entriesExplicit) }

// PrintFor returns the text with which to register the file of m, for records of type m. It declares
// entry types only if the index of m depends on them, because protoc rejects such a text.
func PrintFor(m protoreflect.MessageDescriptor) string {
	if !slices.Equal(indexesOf(m, false), indexesOf(m, true)) {
		return Print(m.ParentFile())
	}
	return PrintImport(m.ParentFile())
}

// PrintImport returns a file as a text that protoc accepts. Its indexes do not count entry types.
func PrintImport(file protoreflect.FileDescriptor) string { return printSkipping(file, false) }

func printSkipping(file protoreflect.FileDescriptor, normalize bool) string {
	text := printFile(file, normalize, entriesInPlace)
	if shiftsAny(file.Messages()) {
		text += skipsEntriesNote
	}
	return text
}

// An entryStyle is a way to print the maps of a message that has an entry type before another message.
type entryStyle uint8

const (
	// entriesInPlace prints map fields where protoc would put their entry types. Its output for a schema
	// must never change, because settleIndexes recognizes stored texts by it.
	entriesInPlace  entryStyle = iota
	entriesExplicit            // repeated fields and messages with the option map_entry
	entriesLast                // map fields, after all nested messages
)

func printFile(file protoreflect.FileDescriptor, normalize bool, entries entryStyle) string {
	p := printer{
		normalize: normalize,
		entries:   entries,
		types:     sync.OnceValue(func() *dynamicpb.Types { return typesOf(file) }),
		inner:     sync.OnceValue(func() map[string]bool { return innerNames(file) }),
	}
	header := `syntax = "` + file.Syntax().String() + "\";\n"
	if file.Syntax() == protoreflect.Editions {
		edition := protodesc.ToFileDescriptorProto(file).GetEdition()
		header = `edition = "` + strings.TrimPrefix(edition.String(), "EDITION_") + "\";\n"
	}
	if file.Package() != "" {
		header += "package " + string(file.Package()) + ";\n"
	}
	return sections(header, p.imports(file), p.optionLines(file), p.declarations(all(file.Messages()), file),
		p.extends(file.Extensions()), each(all(file.Services()), p.service))
}

// A printer's methods return whole lines, which the enclosing declaration indents.
type printer struct {
	normalize bool
	entries   entryStyle
	explicit  bool                    // whether the current message declares its entry types
	types     func() *dynamicpb.Types // to resolve custom options
	inner     func() map[string]bool  // see innerNames
}

// A scope is a file or a message.
type scope interface {
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// sections joins the parts that are not empty with blank lines.
func sections(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "\n")
}

func each[T any](items []T, format func(T) string) string {
	var b strings.Builder
	for _, item := range items {
		b.WriteString(format(item))
	}
	return b.String()
}

func indent(lines string) string {
	var b strings.Builder
	for line := range strings.Lines(lines) {
		if line != "\n" {
			b.WriteString("  ")
		}
		b.WriteString(line)
	}
	return b.String()
}

func block(head, body string) string {
	if body == "" {
		return head + " {}\n"
	}
	return head + " {\n" + indent(body) + "}\n"
}

func (p printer) imports(file protoreflect.FileDescriptor) string {
	var private, public []string
	for _, im := range all(file.Imports()) {
		if im.IsPublic {
			public = append(public, "import public "+quote(im.Path())+";\n")
		} else {
			private = append(private, "import "+quote(im.Path())+";\n")
		}
	}
	if p.normalize {
		slices.Sort(private)
		slices.Sort(public)
	}
	return strings.Join(append(private, public...), "")
}

// declarations prints messages, except those that a field declares, and then the enums of their scope.
func (p printer) declarations(messages []protoreflect.MessageDescriptor, in scope) string {
	implicit := p.implicitMessages(in)
	messages = slices.DeleteFunc(messages, func(m protoreflect.MessageDescriptor) bool { return implicit[m] })
	return each(messages, p.message) + each(all(in.Enums()), p.enum)
}

// implicitMessages returns the messages of a scope that their fields declare.
func (p printer) implicitMessages(in scope) map[protoreflect.MessageDescriptor]bool {
	fields := all(in.Extensions())
	if m, ok := in.(protoreflect.MessageDescriptor); ok {
		fields = append(fields, all(m.Fields())...)
	}
	implicit := map[protoreflect.MessageDescriptor]bool{}
	for _, f := range fields {
		if p.declaresMessage(f) {
			implicit[f.Message()] = true
		}
	}
	return implicit
}

func (p printer) declaresMessage(f protoreflect.FieldDescriptor) bool {
	return f.IsMap() && !p.explicit || isGroup(f)
}

func isGroup(f protoreflect.FieldDescriptor) bool {
	return f.Kind() == protoreflect.GroupKind && f.ParentFile().Syntax() == protoreflect.Proto2
}

func (p printer) message(m protoreflect.MessageDescriptor) string {
	return block("message "+string(m.Name()), p.messageBody(m))
}

func (p printer) messageBody(m protoreflect.MessageDescriptor) string {
	p.explicit = p.entries == entriesExplicit && shifts(m)
	var reserved []span
	for _, r := range all(m.ReservedRanges()) {
		reserved = append(reserved, fieldSpan(r))
	}
	fields, nested := p.fields(m)
	return sections(p.reserved(m, reserved, m.ReservedNames()), p.optionLines(m), fields, p.oneofs(m),
		p.extensionRanges(m), p.extends(m.Extensions()), p.declarations(nested, m))
}

// fields prints the fields outside oneofs, and returns the nested messages that remain to be printed.
//
// A map or a group declares a nested message, which counts in message indexes. So that no index
// changes, the messages that were declared before such a field are printed before it.
func (p printer) fields(m protoreflect.MessageDescriptor) (string, []protoreflect.MessageDescriptor) {
	var b strings.Builder
	nested, implicit := all(m.Messages()), p.implicitMessages(m)
	if p.entries == entriesLast {
		nested = moveLast(nested, protoreflect.MessageDescriptor.IsMapEntry)
	}
	for _, f := range p.ordered(all(m.Fields())) {
		if realOneof(f) != nil {
			continue
		}
		if p.declaresMessage(f) {
			if i := slices.IndexFunc(nested, func(n protoreflect.MessageDescriptor) bool { return implicit[n] }); i >= 0 {
				b.WriteString(each(nested[:i], p.message))
				nested = nested[i+1:]
			}
		}
		b.WriteString(p.field(f))
	}
	return b.String(), nested
}

func (p printer) ordered(fields []protoreflect.FieldDescriptor) []protoreflect.FieldDescriptor {
	if p.normalize {
		slices.SortStableFunc(fields, byNumber)
	}
	return fields
}

func (p printer) field(f protoreflect.FieldDescriptor) string {
	prefix := label(f)
	if prefix != "" {
		prefix += " "
	}
	suffix := " = " + strconv.Itoa(int(f.Number())) + bracketed(p.fieldOptions(f))
	if isGroup(f) {
		return block(prefix+"group "+string(f.Message().Name())+suffix, p.messageBody(f.Message()))
	}
	if f.IsMap() && p.explicit {
		return "repeated ." + string(f.Message().FullName()) + " " + string(f.Name()) + suffix + ";\n"
	}
	return prefix + typeName(f) + " " + string(f.Name()) + suffix + ";\n"
}

func (p printer) oneofs(m protoreflect.MessageDescriptor) string {
	var b strings.Builder
	printed := map[protoreflect.OneofDescriptor]bool{}
	for _, f := range p.ordered(all(m.Fields())) {
		if o := realOneof(f); o != nil && !printed[o] {
			printed[o] = true
			b.WriteString(block("oneof "+string(o.Name()), sections(p.optionLines(o), each(p.ordered(all(o.Fields())), p.field))))
		}
	}
	return b.String()
}

// extends prints one block for each extended message.
func (p printer) extends(extensions protoreflect.ExtensionDescriptors) string {
	var targets []protoreflect.FullName
	fields := map[protoreflect.FullName][]protoreflect.FieldDescriptor{}
	for _, x := range all(extensions) {
		target := x.ContainingMessage().FullName()
		if fields[target] == nil {
			targets = append(targets, target)
		}
		fields[target] = append(fields[target], x)
	}
	return each(targets, func(target protoreflect.FullName) string {
		return block("extend ."+string(target), each(p.ordered(fields[target]), p.field))
	})
}

func (p printer) enum(e protoreflect.EnumDescriptor) string {
	var reserved []span
	for _, r := range all(e.ReservedRanges()) {
		reserved = append(reserved, span{first: int(r[0]), last: int(r[1]), max: math.MaxInt32})
	}
	// The first value stays first, because it is the default. Of aliases, the first names the number.
	values := all(e.Values())
	if p.normalize && len(values) > 0 {
		slices.SortStableFunc(values[1:], func(a, b protoreflect.EnumValueDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	}
	lines := each(values, func(v protoreflect.EnumValueDescriptor) string {
		return fmt.Sprintf("%s = %d%s;\n", v.Name(), v.Number(), bracketed(p.options(v.Options())))
	})
	return block("enum "+string(e.Name()), p.reserved(e, reserved, e.ReservedNames())+p.optionLines(e)+lines)
}

func (p printer) service(s protoreflect.ServiceDescriptor) string {
	return block("service "+string(s.Name()), sections(p.optionLines(s), each(all(s.Methods()), p.method)))
}

func (p printer) method(m protoreflect.MethodDescriptor) string {
	argument := func(stream bool, m protoreflect.MessageDescriptor) string {
		if stream {
			return "(stream ." + string(m.FullName()) + ")"
		}
		return "(." + string(m.FullName()) + ")"
	}
	head := "rpc " + string(m.Name()) + " " + argument(m.IsStreamingClient(), m.Input()) + " returns " + argument(m.IsStreamingServer(), m.Output())
	if options := p.optionLines(m); options != "" {
		head += " {\n" + indent(options) + "}"
	}
	return head + ";\n"
}

// A span is an inclusive range of numbers that are reserved, or open to extensions.
type span struct {
	first, last int
	max         int // the number that is spelled "max"
	options     string
}

func fieldSpan(r [2]protoreflect.FieldNumber) span {
	return span{first: int(r[0]), last: int(r[1]) - 1, max: int(protowire.MaxValidNumber)}
}

func (p printer) spans(keyword string, spans []span) string {
	if p.normalize {
		slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	}
	return each(spans, func(s span) string {
		switch s.last {
		case s.first:
			return fmt.Sprintf("%s %d%s;\n", keyword, s.first, s.options)
		case s.max:
			return fmt.Sprintf("%s %d to max%s;\n", keyword, s.first, s.options)
		}
		return fmt.Sprintf("%s %d to %d%s;\n", keyword, s.first, s.last, s.options)
	})
}

func (p printer) reserved(in protoreflect.Descriptor, numbers []span, reservedNames protoreflect.Names) string {
	names := all(reservedNames)
	if p.normalize {
		slices.Sort(names)
	}
	return p.spans("reserved", numbers) + each(names, func(name protoreflect.Name) string {
		if in.ParentFile().Syntax() == protoreflect.Editions {
			return "reserved " + string(name) + ";\n"
		}
		return "reserved " + quote(string(name)) + ";\n"
	})
}

func (p printer) extensionRanges(m protoreflect.MessageDescriptor) string {
	var spans []span
	for i, r := range all(m.ExtensionRanges()) {
		s := fieldSpan(r)
		s.options = bracketed(p.options(m.ExtensionRangeOptions(i)))
		spans = append(spans, s)
	}
	return p.spans("extensions", spans)
}
