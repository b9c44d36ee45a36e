package cdc

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf16"
)

// A Name is a table's name. Tables are known by name, because their topics are. In MySQL, Schema is
// the database.
type Name struct{ Schema, Table string }

func (n Name) String() string { return n.Schema + "." + n.Table }

// Naming holds the settings that turn the database's names into those of topics, schemas and fields.
type Naming struct {
	// EscapeTopics gives each table a topic of its own, whatever characters its name has.
	EscapeTopics bool
	// Schemas and Fields are "none", "avro" or "avro_unicode".
	Schemas, Fields string
}

const topicLengthMax = 249

var (
	underscores    = regexp.MustCompile(`_+`)
	illegalInTopic = regexp.MustCompile(`[^a-zA-Z0-9._-]`)
	illegalInAvro  = regexp.MustCompile(`^[0-9]|[^a-zA-Z0-9_]`)
	// An underscore starts an escape, so it is escaped itself.
	escapedInTopic = regexp.MustCompile(`[^a-zA-Z0-9-]`)
	escapedInAvro  = regexp.MustCompile(`^[0-9]|[^a-zA-Z0-9]`)
)

// Topic returns the topic of a table. Different tables can have the same one, unless EscapeTopics is set.
func (o *Options) Topic(schema, table string) string {
	if !o.Naming.EscapeTopics {
		return illegalInTopic.ReplaceAllString(o.Prefix+"."+schema+"."+table, "_")
	}
	parts := append(strings.Split(o.Prefix, "."), schema, table)
	for i, part := range parts {
		parts[i] = escapedInTopic.ReplaceAllStringFunc(part, escape)
	}
	return strings.Join(parts, ".")
}

// escape writes each UTF-16 unit of text as _uXXXX.
func escape(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		fmt.Fprintf(&b, "_u%04x", unit)
	}
	return b.String()
}

// adjust makes a name without dots valid in Avro, if the mode asks for that.
func adjust(mode, name string) string {
	switch mode {
	case "avro":
		return illegalInAvro.ReplaceAllStringFunc(name, func(character string) string {
			if character >= "0" && character <= "9" {
				return "_" + character
			}
			return "_"
		})
	case "avro_unicode":
		return escapedInAvro.ReplaceAllStringFunc(name, escape)
	}
	return name
}

// namespace returns the start of the names of a table's schemas.
func (o *Options) namespace(schema, table string) string {
	name := o.Topic(schema, table)
	if o.Naming.Schemas == "avro_unicode" {
		name = o.Prefix + "." + schema + "." + table
	}
	return SchemaName(o.Naming.Schemas, name)
}

// SchemaName adjusts each part of a dotted name, as a value of schema.name.adjustment.mode says.
func SchemaName(mode, name string) string {
	parts := strings.Split(name, ".")
	for i, part := range parts {
		parts[i] = adjust(mode, part)
	}
	return strings.Join(parts, ".")
}

// nameFields names the field of each column that has one.
func (t *Table) nameFields() error {
	columns := map[string]string{}
	t.fields = make([]string, len(t.columns))
	for i, c := range t.columns {
		if t.mappings[i] == nil {
			continue
		}
		field := adjust(t.options.Naming.Fields, c.Name)
		if other, taken := columns[field]; taken {
			return fmt.Errorf("columns %q and %q of table %s would both be the field %s; set field.name.adjustment.mode=avro_unicode, or exclude one",
				other, c.Name, t, field)
		}
		columns[field] = c.Name
		t.fields[i] = field
	}
	return nil
}

// Field returns the name of a column's field, or "" if it has none.
func (t *Table) Field(column int) string { return t.fields[column] }

// SameTopicPattern returns a pattern of LIKE that matches SCHEMA.TABLE of every table with the same
// topic as this one. ambiguous is false if there can be no other.
func (o *Options) SameTopicPattern(schema, table string) (pattern string, ambiguous bool) {
	name := illegalInTopic.ReplaceAllString(schema+"."+table, "_")
	ambiguous = !o.Naming.EscapeTopics && (strings.Contains(name, "_") || strings.Count(name, ".") > 1)
	return underscores.ReplaceAllString(name, "%"), ambiguous
}

// SharedTopic returns the error for two tables whose topics cannot be told apart.
// escaping is the value of topic.naming.strategy that sets [Naming.EscapeTopics].
func SharedTopic(a, b, topic, escaping string) error {
	return fmt.Errorf("tables %s and %s would share the topic %s; rename or exclude one, or set topic.naming.strategy=%s, "+
		"which also renames every topic that has an underscore", a, b, topic, escaping)
}
