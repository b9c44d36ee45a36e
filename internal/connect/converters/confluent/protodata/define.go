package protodata

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/values"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// Define returns the .proto file for s. A primitive is one of Google's wrappers.
func (o Options) Define(s *connect.Schema) (mapping.Definition, error) {
	if s == nil {
		return mapping.Definition{}, errors.New("a value without a schema cannot be written as Protobuf; use JsonConverter")
	}
	if err := mapping.Check(s); err != nil {
		return mapping.Definition{}, err
	}
	if err := mapping.CheckNames(s, o.identifier); err != nil {
		return mapping.Definition{}, err
	}
	if s.Type != connect.TypeStruct {
		return defineWrapper(s)
	}
	d := definer{Options: o, imports: map[string]bool{}}
	space, name, err := mapping.SplitName(d.nameOf(s), o.identifier)
	if err != nil {
		return mapping.Definition{}, err
	}
	message, err := d.message(name, s)
	text := "syntax = \"proto3\";\n"
	if space != "" {
		text += "package " + space + ";\n"
	}
	for _, file := range slices.Sorted(maps.Keys(d.imports)) {
		text += "import \"" + file + "\";\n"
	}
	return mapping.Definition{Text: text + message, Name: mapping.JoinName(space, name)}, err
}

func defineWrapper(s *connect.Schema) (mapping.Definition, error) {
	wrapper := wrappers[scalarTypes[s.Type]]
	if _, logical := knownTypes[s.Name]; logical || wrapper == "" {
		return mapping.Definition{}, fmt.Errorf("a Protobuf record cannot be of type %s; put it into a struct with the transform HoistField", cmp.Or(s.Name, string(s.Type)))
	}
	return mapping.Definition{Text: protoschema.Print(wrapperspb.File_google_protobuf_wrappers_proto), Name: "google.protobuf." + wrapper}, nil
}

var scalarTypes = map[connect.Type]string{
	connect.TypeBoolean: "bool", connect.TypeInt8: "int32", connect.TypeInt16: "int32", connect.TypeInt32: "int32",
	connect.TypeInt64: "int64", connect.TypeFloat32: "float", connect.TypeFloat64: "double",
	connect.TypeString: "string", connect.TypeBytes: "bytes",
}

// A definer writes one file. The registry formats it.
type definer struct {
	Options
	imports map[string]bool
	unnamed int
}

// A scope is a message that is being written. Its types are nested in it.
type scope struct {
	fields, types strings.Builder
	declared      map[string]*connect.Schema // types by name
	number        int                        // of the last field that brought none
}

func (d *definer) nameOf(s *connect.Schema) string {
	if s.Name != "" {
		return s.Name
	}
	d.unnamed++
	return mapping.DefaultName + strconv.Itoa(d.unnamed)
}

func (d *definer) shortName(s *connect.Schema) (string, error) {
	name := d.nameOf(s)
	return d.identifier(name[strings.LastIndexByte(name, '.')+1:])
}

func (d *definer) message(name string, s *connect.Schema) (string, error) {
	in := &scope{declared: map[string]*connect.Schema{}}
	for _, f := range s.Fields {
		var err error
		if isUnion(f.Schema) {
			err = d.oneof(in, f.Schema)
		} else {
			err = d.field(in, f, false)
		}
		if err != nil {
			return "", values.InField(f.Name, err)
		}
	}
	return "message " + name + " {\n" + in.fields.String() + in.types.String() + "}\n", nil
}

func (d *definer) oneof(in *scope, s *connect.Schema) error {
	name, err := d.shortName(s)
	if err != nil {
		return err
	}
	in.fields.WriteString("oneof " + name + " {\n")
	for _, f := range s.Fields {
		if err := d.field(in, f, true); err != nil {
			return values.InField(f.Name, err)
		}
	}
	in.fields.WriteString("}\n")
	return nil
}

func (d *definer) field(in *scope, f connect.Field, member bool) error {
	name, err := d.identifier(f.Name)
	if err != nil {
		return err
	}
	number, err := strconv.Atoi(f.Schema.Parameters[tagParameter])
	if err != nil {
		in.number++
		number = in.number
	}
	label, s := "", f.Schema
	switch {
	case s.Type == connect.TypeArray:
		label, s = "repeated ", s.Value
		if s.Type == connect.TypeArray || s.Type == connect.TypeMap {
			return errors.New("an array of arrays or maps cannot be written as Protobuf")
		}
	case s.Type == connect.TypeMap:
		label = "repeated "
	case s.Optional && d.OptionalNullables && !member:
		label = "optional "
	}
	typeName, err := d.typeOf(in, s, name, member)
	fmt.Fprintf(&in.fields, "%s%s %s = %d%s;\n", label, typeName, name, number, d.meta(s))
	return err
}

// meta returns the field's option for what its type cannot say.
func (d *definer) meta(s *connect.Schema) string {
	var params []string
	add := func(key, value string) { params = append(params, fmt.Sprintf("{key: %q, value: %q}", key, value)) }
	if s.Type == connect.TypeInt8 || s.Type == connect.TypeInt16 {
		add(mapping.TypeProperty, string(s.Type))
	}
	if s.Name == connect.LogicalDecimal {
		if precision, err := strconv.Atoi(s.Parameters[mapping.PrecisionParameter]); err == nil {
			add("precision", strconv.Itoa(precision))
		}
		scale, _ := values.Scale(s) // the encoder reports it
		add("scale", strconv.Itoa(scale))
	}
	if params == nil {
		return ""
	}
	d.imports["confluent/meta.proto"] = true
	return " [(confluent.field_meta) = {params: [" + strings.Join(params, ", ") + "]}]"
}

func (d *definer) typeOf(in *scope, s *connect.Schema, field string, member bool) (string, error) {
	if known, ok := knownTypes[s.Name]; ok {
		d.imports[known.file] = true
		return "." + string(known.message), nil
	}
	switch {
	case s.Type == connect.TypeStruct, s.Type == connect.TypeMap:
		return d.nested(in, s, field)
	case s.Parameters[enumParameter] != "":
		return d.enum(in, s)
	}
	scalar := scalarTypes[s.Type]
	if exact := s.Parameters[typeParameter]; wrappers[exact] != "" && mapping.IsInteger(s.Type) {
		scalar = exact
	}
	switch {
	case scalar == "":
		return "", fmt.Errorf("%q is not a type", s.Type)
	case d.WrapperNullables && s.Optional && (!member || s.Parameters[wrapperFlag] == "true"):
		d.imports[wrappersFile] = true
		return ".google.protobuf." + wrappers[scalar], nil
	}
	return scalar, nil
}

// nested declares the message for a struct or for the entries of a map, unless the scope has it.
func (d *definer) nested(in *scope, s *connect.Schema, field string) (string, error) {
	base, err := d.shortName(s)
	if err != nil {
		return "", err
	}
	suffix := ""
	if s.Type == connect.TypeMap {
		base, suffix, s = upperCamel(base), entrySuffix, entrySchema(s)
	} else if base == field {
		suffix = "Message"
	}
	name := base + suffix
	for n := 2; in.declared[name] != nil; n++ {
		if mapping.SameFields(s, in.declared[name]) {
			return name, nil
		}
		name = base + strconv.Itoa(n) + suffix
	}
	in.declared[name] = s
	message, err := d.message(name, s)
	in.types.WriteString(message)
	return name, err
}

// upperCamel changes only a name with underscores, as Confluent's converter does.
func upperCamel(name string) string {
	if !strings.Contains(name, "_") {
		return name
	}
	var camel string
	for word := range strings.SplitSeq(name, "_") {
		if word != "" {
			camel += strings.ToUpper(word[:1]) + strings.ToLower(word[1:])
		}
	}
	return camel
}

func (d *definer) enum(in *scope, s *connect.Schema) (string, error) {
	name, err := d.identifier(s.Parameters[enumParameter])
	if err != nil || in.declared[name] != nil {
		return name, err
	}
	in.declared[name] = s
	symbols, numbers, used := mapping.Symbols(s, enumParameter), map[string]int64{}, map[int64]bool{}
	for _, symbol := range symbols {
		number, err := strconv.ParseInt(s.Parameters[enumParameter+"."+symbol], 10, 32)
		if _, invalid := mapping.Identifier(symbol, false); err != nil || invalid != nil {
			return "", fmt.Errorf("the enum %s has the invalid value %.200q", name, symbol)
		}
		numbers[symbol], used[number] = number, true
	}
	// Unsigned, so that zero comes first, as proto3 requires.
	slices.SortStableFunc(symbols, func(a, b string) int { return cmp.Compare(uint64(numbers[a]), uint64(numbers[b])) })
	in.types.WriteString("enum " + name + " {\n")
	if len(used) < len(symbols) {
		in.types.WriteString("option allow_alias = true;\n")
	}
	if !used[0] { // an enum of proto2
		fmt.Fprintf(&in.types, "%s_UNSPECIFIED = 0;\n", strings.ToUpper(name))
	}
	for _, symbol := range symbols {
		fmt.Fprintf(&in.types, "%s = %d;\n", symbol, numbers[symbol])
	}
	in.types.WriteString("}\n")
	return name, nil
}
