package types

import (
	"encoding/hex"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// A Type is the type of a column. A domain is described by its base type.
type Type struct {
	Name string // as in pg_type
	// Modifier is as in pg_attribute, or -1 if there is none. That of money is the server's number of
	// digits after the point.
	Modifier int32
	Element  *Type // of an array
	Enum     bool
	Labels   []string
}

// Characters returns the declared length of a character type, or 0.
func (t *Type) Characters() int {
	if t.Name != "varchar" && t.Name != "bpchar" || t.Modifier < 0 {
		return 0
	}
	return int(t.Modifier) - 4
}

// Options hold the settings that choose between mappings, with Debezium's values.
type Options struct {
	Decimal, Time, Binary, Interval, Hstore string
	MoneyScale                              int
	IncludeUnknown                          bool
	// Placeholder stands for a large value that an update has not changed.
	Placeholder string
}

// A Mapping converts the values of one column. It is not safe for concurrent use.
type Mapping struct {
	// Schema may be changed until it is used. It is optional only for a type that Debezium leaves out,
	// so that the field can join the schema of a topic that lacked it.
	Schema *connect.Schema
	// Parse can return a value together with a [cdc.Loss].
	Parse func(text string) (any, error)
	// Zero fills a required field whose value PostgreSQL does not send.
	Zero any
	// Placeholder is nil if the type cannot hold one.
	Placeholder any
	// computed is the default in the schema of a column whose default is an expression, if not Zero.
	computed any
}

// Map returns the mapping of a type. One that Debezium does not know is text.
func (o *Options) Map(t *Type) *Mapping {
	m := o.known(t)
	switch {
	case m != nil:
	case o.IncludeUnknown:
		m = o.binary(func(text string) ([]byte, error) { return []byte(text), nil })
	case t.Element != nil && t.Element.Name != "box": // boxes are separated by semicolons
		m = o.array(&Type{Name: "text"})
		m.Schema.Optional = true
	default:
		m = o.text("")
		m.Schema.Optional = true
	}
	return o.checkPlaceholder(m)
}

// Text returns the mapping that leaves a value of any type as PostgreSQL writes it.
func (o *Options) Text() *Mapping { return o.checkPlaceholder(o.text("")) }

// checkPlaceholder removes a placeholder that is empty, and so looks like data, or that is not text,
// so that converters would replace its bytes.
func (o *Options) checkPlaceholder(m *Mapping) *Mapping {
	if o.Placeholder == "" || !utf8.ValidString(o.Placeholder) && m.Schema.Type != connect.TypeBytes {
		m.Placeholder = nil
	}
	return m
}

func (o *Options) known(t *Type) *Mapping {
	switch {
	case t.Element != nil:
		return o.array(t.Element)
	case t.Enum:
		m := o.text("Enum")
		m.Schema.Parameters = map[string]string{"allowed": strings.Join(t.Labels, ",")}
		return m
	}
	switch t.Name {
	case "text", "varchar", "bpchar", "char", "name", "citext", "inet", "cidr", "macaddr", "macaddr8",
		"int4range", "int8range", "numrange", "daterange", "tsrange", "tstzrange":
		return o.text("")
	case "json", "jsonb":
		return o.text("Json")
	case "xml":
		return o.text("Xml")
	case "ltree":
		return o.text("Ltree")
	case "tsvector":
		return o.text("Tsvector")
	case "uuid":
		m := o.text("Uuid")
		m.computed = "00000000-0000-0000-0000-000000000000"
		return m
	case "bytea":
		return o.binary(func(text string) ([]byte, error) { return hex.DecodeString(strings.TrimPrefix(text, `\x`)) })
	case "hstore":
		return o.hstore()
	case "point":
		return point()
	}
	if m := o.number(t); m != nil {
		return m
	}
	return o.temporal(t)
}

func (o *Options) text(name string) *Mapping {
	m := &Mapping{Schema: &connect.Schema{Type: connect.TypeString}, Zero: "", Placeholder: o.Placeholder,
		Parse: func(text string) (any, error) { return text, nil }}
	if name != "" {
		m.Schema = cdc.Named(connect.TypeString, "data."+name)
	}
	return m
}

func (o *Options) binary(decode func(string) ([]byte, error)) *Mapping {
	encode := cdc.BinaryEncoder(o.Binary)
	if encode == nil {
		return &Mapping{Schema: &connect.Schema{Type: connect.TypeBytes}, Zero: []byte{}, Placeholder: []byte(o.Placeholder),
			Parse: func(text string) (any, error) { return decode(text) }}
	}
	m := o.text("")
	m.Parse = func(text string) (any, error) {
		b, err := decode(text)
		return encode(b), err
	}
	return m
}

var constant = regexp.MustCompile(`^(?:'((?:[^']|'')*)'(?:::[^':]+)+|(-?[0-9.]+)|(t)rue|(f)alse)$`)

// Default returns the default for the schema of a column whose default is an SQL expression, or nil.
// Debezium stands a zero in for what the server computes, such as now().
func (m *Mapping) Default(expression string) any {
	if t := m.Schema.Type; expression == "" || t == connect.TypeArray || t == connect.TypeMap || t == connect.TypeStruct {
		return nil
	}
	match := constant.FindStringSubmatch(expression)
	switch {
	case match == nil && m.computed != nil:
		return m.computed
	case match == nil:
		return m.Zero
	}
	value, err := m.Parse(strings.ReplaceAll(strings.Join(match[1:], ""), "''", "'"))
	if err != nil && !cdc.IsLoss(err) {
		return nil
	}
	return value
}
