package mapping

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// Names that Confluent's converters use in more than one format.
const (
	TypeProperty       = "connect.type"
	VersionProperty    = "connect.version"
	ParametersProperty = "connect.parameters"
	PrecisionParameter = "connect.decimal.precision"
	// DefaultName starts the name of a struct that has none.
	DefaultName = "ConnectDefault"
)

// A Definition is the schema that stands for a Connect schema in a registry.
type Definition struct {
	Text string
	// Name is the full name of the record or message, or the title. It can be empty.
	Name string
}

// Limits of a schema. A named type counts each time that it is used, because Connect has no references.
const (
	DepthMax = 100
	typesMax = 100_000
)

// A Walk keeps the traversal of one schema within the limits. The zero value is at the root.
type Walk struct{ depth, types int }

// Enter starts a type. Leave must follow, also after an error.
func (w *Walk) Enter() error {
	w.depth++
	switch w.types++; {
	case w.depth > DepthMax:
		return fmt.Errorf("the schema is nested more than %d levels deep", DepthMax)
	case w.types > typesMax:
		return fmt.Errorf("the schema has more than %d types when its references are expanded", typesMax)
	}
	return nil
}

// Leave ends a type.
func (w *Walk) Leave() { w.depth-- }

// Size estimates the bytes of what has been derived from the types so far.
func (w *Walk) Size() int { return 64 * w.types }

// Check returns an error if a Connect schema exceeds the limits, or if a part of it is missing.
func Check(s *connect.Schema) error { return new(Walk).check(s) }

func (w *Walk) check(s *connect.Schema) error {
	defer w.Leave()
	if err := w.Enter(); err != nil {
		return err
	}
	if s == nil {
		return errors.New("a part of the schema is missing")
	}
	var parts []*connect.Schema
	switch s.Type {
	case connect.TypeMap:
		parts = append(parts, s.Key, s.Value)
	case connect.TypeArray:
		parts = append(parts, s.Value)
	}
	for _, f := range s.Fields {
		parts = append(parts, f.Schema)
	}
	for _, part := range parts {
		if err := w.check(part); err != nil {
			return err
		}
	}
	return nil
}

// RecursionError returns the error for a type that contains itself.
func RecursionError(name string) error {
	return fmt.Errorf("the type %s contains itself, which a Connect schema cannot express", name)
}

// DroppedError returns the error for a field that a schema chosen by the config lacks.
func DroppedError(field string) error {
	return fmt.Errorf("the registered schema has no field %q; add it, or set latest.compatibility.strict or id.compatibility.strict to false to leave it out", field)
}

// CollisionError returns the error for two fields that would be written to one.
func CollisionError(a, b, name string) error {
	return fmt.Errorf("the fields %.200q and %.200q would both be written as %.200s; rename one with the transform ReplaceField", a, b, name)
}

// CheckNames returns an error if two fields of a struct within s get the same identifier. s has passed Check.
func CheckNames(s *connect.Schema, identifier func(string) (string, error)) error {
	if s.Type == connect.TypeMap {
		return cmp.Or(CheckNames(s.Key, identifier), CheckNames(s.Value, identifier))
	} else if s.Type == connect.TypeArray {
		return CheckNames(s.Value, identifier)
	}
	owners := make(map[string]string, len(s.Fields))
	for _, f := range s.Fields {
		if name, invalid := identifier(f.Name); invalid == nil { // the format reports an invalid one
			if owner, taken := owners[name]; taken {
				return CollisionError(owner, f.Name, name)
			}
			owners[name] = f.Name
		}
		if err := CheckNames(f.Schema, identifier); err != nil {
			return values.InField(f.Name, err)
		}
	}
	return nil
}

// MismatchError returns the error for a schema whose values the registered type cannot hold.
func MismatchError(s *connect.Schema, registered string) error {
	return fmt.Errorf("%s cannot be written as %s, which the registered schema has", strings.TrimSpace(string(s.Type)+" "+s.Name), registered)
}

// Identifier returns name if Avro and Protobuf allow it. With scrub it returns an allowed form of
// any name that is not empty: percent-encoded, with _ for what remains invalid, and x before a digit.
func Identifier(name string, scrub bool) (string, error) {
	invalid := func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}
	switch {
	case name == "":
		return "", errors.New("a name is empty")
	case name[0]-'0' > 9 && !strings.ContainsFunc(name, invalid):
		return name, nil
	case !scrub:
		return "", fmt.Errorf("the name %.200q is not allowed in this format; set scrub.invalid.names=true, or rename it with a transform", name)
	case name[0]-'0' <= 9:
		name = "x" + name
	}
	// Java's URL encoding differs from Go's in these two characters.
	encoded := strings.NewReplacer("%2A", "*", "~", "%7E").Replace(url.QueryEscape(name))
	return strings.Map(func(r rune) rune {
		if invalid(r) {
			return '_'
		}
		return r
	}, encoded), nil
}

// SplitName splits a dotted name before its last part, and passes each part through identifier.
func SplitName(full string, identifier func(string) (string, error)) (namespace, name string, err error) {
	parts := strings.Split(full, ".")
	for i := range parts {
		if parts[i], err = identifier(parts[i]); err != nil {
			return "", "", fmt.Errorf("schema %.200q: %w", full, err)
		}
	}
	return strings.Join(parts[:len(parts)-1], "."), parts[len(parts)-1], nil
}

// JoinName is the inverse of SplitName.
func JoinName(namespace, name string) string {
	if namespace == "" {
		return name
	}
	return namespace + "." + name
}

// SameFields reports whether two structs have equal fields.
func SameFields(a, b *connect.Schema) bool {
	return slices.EqualFunc(a.Fields, b.Fields, func(x, y connect.Field) bool { return x.Name == y.Name && x.Schema.Equal(y.Schema) })
}

// SetParameter sets a parameter of a schema that is being built.
func SetParameter(s *connect.Schema, name, value string) {
	if s.Parameters == nil {
		s.Parameters = map[string]string{}
	}
	s.Parameters[name] = value
}

// SetParameters sets the parameters in a decoded ParametersProperty.
func SetParameters(s *connect.Schema, property any) {
	parameters, _ := property.(map[string]any)
	for name, value := range parameters {
		SetParameter(s, name, fmt.Sprint(value))
	}
}

// Parameters returns the value of ParametersProperty, without the names for which skip is true. A
// decimal's scale comes first, as in the schemas that Java registers.
func Parameters(s *connect.Schema, skip func(name string) bool) (o Object) {
	for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
		if name == "scale" {
			o = slices.Insert(o, 0, Member{name, s.Parameters[name]})
		} else if !skip(name) {
			o.Add(name, s.Parameters[name])
		}
	}
	return o
}

// Symbols returns the sorted symbols of an enum, which are the parameters under its marker.
func Symbols(s *connect.Schema, marker string) []string {
	return slices.Sorted(maps.Keys(connect.Config(s.Parameters).Under(marker + ".")))
}

// An Object is a JSON object that keeps the order of its members, because a registry takes
// schemas that differ in it for different ones.
type Object []Member

// A Member is a member of an Object.
type Member struct {
	Name  string
	Value any
}

// Add appends a member.
func (o *Object) Add(name string, value any) { *o = append(*o, Member{name, value}) }

// AddText appends a member unless its text is empty.
func (o *Object) AddText(name, text string) {
	if text != "" {
		o.Add(name, text)
	}
}

// MarshalJSON implements json.Marshaler.
func (o Object) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for i, m := range o {
		name, _ := json.Marshal(m.Name)
		value, err := json.Marshal(m.Value)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(append(b, name...), ':'), value...)
	}
	return append(b, '}'), nil
}
