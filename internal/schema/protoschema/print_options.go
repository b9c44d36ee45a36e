package protoschema

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/moldau/moldau/internal/schema"
)

// uninterpretedOption is the field of every options message that holds the undeclared options.
const uninterpretedOption = 999

// options returns each option as "name = value", by field number. In a compiled descriptor, an option
// whose declaration is not imported has no name, and is left out.
func (p printer) options(options proto.Message) (assignments []string) {
	data, _ := proto.MarshalOptions{AllowPartial: true}.Marshal(options)
	if len(data) == 0 {
		return nil
	}
	// In a descriptor from a client, custom options are unknown fields until they are decoded again.
	m := options.ProtoReflect().New()
	decode := proto.UnmarshalOptions{AllowPartial: true, Resolver: p.types(), RecursionLimit: schema.NestingMax}
	if decode.Unmarshal(data, m.Interface()) != nil {
		m = options.ProtoReflect()
	}
	for _, f := range populated(m) {
		name := string(f.Name())
		if f.IsExtension() {
			name = p.extensionName(f)
		} else if f.Number() == uninterpretedOption {
			for _, o := range all(m.Get(f).List()) {
				assignments = append(assignments, undeclaredText(o.Message().Interface().(*descriptorpb.UninterpretedOption)))
			}
			continue
		}
		for _, value := range literals(f, m.Get(f)) {
			assignments = append(assignments, name+" = "+value)
		}
	}
	return assignments
}

// extensionName returns the name of a custom option. Confluent's libraries recognize their own options
// only without a leading dot, so it has one only if another declaration could capture the name.
func (p printer) extensionName(f protoreflect.FieldDescriptor) string {
	name := string(f.FullName())
	if first, _, _ := strings.Cut(name, "."); p.inner()[first] {
		return "(." + name + ")"
	}
	return "(" + name + ")"
}

// innerNames returns the names that are declared below the root scope and that can hide a name in it:
// those of packages, messages, enums, services and extensions, in file and in what it imports.
func innerNames(file protoreflect.FileDescriptor) map[string]bool {
	names := map[string]bool{}
	add := func(name protoreflect.FullName) {
		for _, part := range strings.Split(string(name), ".")[1:] {
			names[part] = true
		}
	}
	var addScope func(scope, protoreflect.MessageDescriptors)
	addScope = func(in scope, messages protoreflect.MessageDescriptors) {
		for _, e := range all(in.Enums()) {
			add(e.FullName())
		}
		for _, x := range all(in.Extensions()) {
			add(x.FullName())
		}
		for _, m := range all(messages) {
			add(m.FullName())
			addScope(m, m.Messages())
		}
	}
	for _, f := range withImports(file) {
		add(f.Package())
		addScope(f, f.Messages())
		for _, s := range all(f.Services()) {
			add(s.FullName())
		}
	}
	return names
}

func (p printer) optionLines(d protoreflect.Descriptor) string {
	return each(p.options(d.Options()), func(o string) string { return "option " + o + ";\n" })
}

func (p printer) fieldOptions(f protoreflect.FieldDescriptor) []string {
	options := p.options(f.Options())
	if f.HasDefault() {
		if v := f.DefaultEnumValue(); v != nil {
			options = append(options, "default = "+string(v.Name()))
		} else {
			options = append(options, "default = "+literal(f, f.Default()))
		}
	}
	// Compilers fill in the JSON name of every field, so only one that differs counts as an option.
	if !f.IsExtension() && f.JSONName() != defaultJSONName(f.Name()) {
		options = append(options, "json_name = "+quote(f.JSONName()))
	}
	return options
}

func defaultJSONName(name protoreflect.Name) string {
	words := strings.Split(string(name), "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func bracketed(options []string) string {
	switch len(options) {
	case 0:
		return ""
	case 1:
		return " [" + options[0] + "]"
	}
	return " " + enclose("[", options, "]")
}

func enclose(open string, items []string, end string) string {
	if len(items) == 0 {
		return open + end
	}
	return open + "\n" + indent(strings.Join(items, ",\n")) + "\n" + end
}

// literals returns the value of a singular field, or each element of a list or a map.
func literals(f protoreflect.FieldDescriptor, v protoreflect.Value) (items []string) {
	switch {
	case f.IsMap():
		for _, key := range sortedKeys(v.Map()) {
			entry := []string{"key: " + literal(f.MapKey(), key.Value()), "value: " + literal(f.MapValue(), v.Map().Get(key))}
			items = append(items, enclose("{", entry, "}"))
		}
	case f.IsList():
		for _, item := range all(v.List()) {
			items = append(items, literal(f, item))
		}
	default:
		items = append(items, literal(f, v))
	}
	return items
}

func literal(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return messageLiteral(v.Message())
	case protoreflect.StringKind:
		return quote(v.String())
	case protoreflect.BytesKind:
		return quote(string(v.Bytes()))
	case protoreflect.FloatKind:
		return floatLiteral(v.Float(), 32)
	case protoreflect.DoubleKind:
		return floatLiteral(v.Float(), 64)
	case protoreflect.EnumKind:
		if value := f.Enum().Values().ByNumber(v.Enum()); value != nil {
			return string(value.Name())
		}
	}
	return v.String()
}

func messageLiteral(m protoreflect.Message) string {
	var fields []string
	for _, f := range populated(m) {
		values := literals(f, m.Get(f))
		if f.Cardinality() == protoreflect.Repeated {
			values[0] = enclose("[", values, "]")
		}
		fields = append(fields, f.TextName()+": "+values[0])
	}
	return enclose("{", fields, "}")
}

func floatLiteral(v float64, bits int) string {
	switch {
	case math.IsNaN(v):
		return "nan"
	case math.IsInf(v, 1):
		return "inf"
	case math.IsInf(v, -1):
		return "-inf"
	case v == 0 && math.Signbit(v):
		return "-0.0" // the integer -0 would lose its sign
	}
	return strconv.FormatFloat(v, 'g', -1, bits)
}

// quote returns a string literal. s need not be UTF-8.
func quote(s string) string {
	const special, escaped = "\a\b\f\n\r\t\v\\'\"", `abfnrtv\'"`
	b := []byte{'"'}
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch i := strings.IndexByte(special, s[0]); {
		case i >= 0:
			b = append(b, '\\', escaped[i])
		case r == utf8.RuneError || unicode.IsControl(r):
			for _, c := range []byte(s[:size]) {
				b = fmt.Appendf(b, `\%03o`, c)
			}
		default:
			b = append(b, s[:size]...)
		}
		s = s[size:]
	}
	return string(append(b, '"'))
}
