package avroschema

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema/jsontree"
)

type kind uint8

const (
	kindUndefined kind = iota // a name that has been used, and whose definition has not been reached
	kindNull
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindBytes
	kindString
	kindRecord
	kindEnum
	kindFixed
	kindArray
	kindMap
	kindUnion
)

var kindNames = [...]string{"", "null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"record", "enum", "fixed", "array", "map", "union"}

func (k kind) String() string  { return kindNames[k] }
func (k kind) primitive() bool { return kindNull <= k && k <= kindString }

// kindOf returns the kind with this name, or kindUndefined.
func kindOf(name string) kind { return kind(max(0, slices.Index(kindNames[:kindUnion], name))) }

// A node is a type. All uses of a named type share one node, so nodes can form cycles.
type node struct {
	kind    kind
	logical logical
	props   []jsontree.Value // the attributes that Avro does not define, logicalType among them

	// Records, enums and fixed types.
	name    fullName
	aliases []fullName
	doc     *jsontree.Value

	isError  bool           // a record that is declared as "error"
	fields   []field        // of a record
	symbols  []string       // of an enum
	index    map[string]int // of fields or symbols, by name
	fallback string         // the default symbol of an enum, or ""
	size     int            // of a fixed type
	element  *node          // of an array or a map
	branches []*node        // of a union
}

type field struct {
	name     string
	typ      *node
	doc      *jsontree.Value
	fallback *jsontree.Value // the default, which need not be a value of typ
	order    string          // "" for ascending
	aliases  []string
	props    []jsontree.Value
}

// label returns the name by which a union knows the type.
func (n *node) label() string {
	if n.name != "" {
		return string(n.name)
	}
	return n.kind.String()
}

// describe names the type for a message.
func (n *node) describe() string {
	switch {
	case n.name != "":
		return n.kind.String() + " " + string(n.name)
	case n.kind == kindUnion:
		var labels []string
		for _, b := range n.branches[:min(len(n.branches), 20)] {
			labels = append(labels, b.label())
		}
		if len(labels) < len(n.branches) {
			labels = append(labels, "...")
		}
		return "[" + strings.Join(labels, ", ") + "]"
	}
	return n.kind.String()
}

// A fullName is a name with its namespace, if it has one.
type fullName string

// qualify returns the full name that name has within a namespace.
func qualify(name, namespace string) fullName {
	if namespace == "" || strings.Contains(name, ".") {
		return fullName(strings.TrimPrefix(name, "."))
	}
	return fullName(namespace + "." + name)
}

func (n fullName) short() string { return string(n[strings.LastIndexByte(string(n), '.')+1:]) }

func (n fullName) namespace() string {
	return string(n[:max(0, strings.LastIndexByte(string(n), '.'))])
}

// within returns how the name is written within a namespace.
func (n fullName) within(namespace string) string {
	if n.namespace() == namespace && !slices.Contains(kindNames[:], n.short()) {
		return n.short()
	}
	return string(n)
}
