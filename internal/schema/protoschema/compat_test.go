package protoschema

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/schema"
)

func TestCompatibilityRules(t *testing.T) {
	m := func(fields string) string {
		return proto3 + "message M { " + fields + " } message A {} message B {} enum E { Z = 0; }"
	}
	m2 := func(fields string) string { return "message M { " + fields + " }" }
	for _, c := range []struct {
		rule           string
		writer, reader string
		// want is the path of the one incompatibility, whose kind is the rule, or "" for none.
		want, names string
	}{
		{"PACKAGE_CHANGED", "package a; message M { optional M m = 1; }", "package b; message M { optional M m = 1; }", "#/", `"b"`},
		{"MESSAGE_ADDED", "message A {}", "message A {} message B {}", "", ""},
		{"MESSAGE_REMOVED", "message A {} message B {}", "message A {}", "#/B", "message B"},
		{"MESSAGE_REMOVED", m("message In {}"), m(""), "#/M/In", "M.In"},
		{"MESSAGE_MOVED", "message A {} message B {}", "message B {} message A {}", "", ""},
		{"ENUM_ADDED", m(""), m("enum F { X = 0; }"), "", ""},
		{"ENUM_REMOVED", m("enum F { X = 0; }"), m(""), "", ""},
		{"ENUM_CONST_ADDED", "enum F { X = 0; }", "enum F { X = 0; Y = 1; }", "", ""},
		{"ENUM_CONST_CHANGED", "enum F { X = 0; }", "enum F { Y = 0; }", "", ""},
		{"ENUM_CONST_REMOVED", "enum F { X = 0; Y = 1; }", "enum F { X = 0; }", "", ""},
		{"FIELD_ADDED", m(""), m("int32 a = 1;"), "", ""},
		{"FIELD_REMOVED", m("int32 a = 1; optional int32 b = 2; map<string, A> c = 3;"), m(""), "", ""},
		{"FIELD_NAME_CHANGED", m("int32 a = 1; map<string, A> c = 2;"), m("int32 b = 1; map<string, A> d = 2;"), "", ""},
		{"FIELD_KIND_CHANGED", m("bytes a = 1;"), m("A a = 1;"), "#/M/1", "M.a (number 1) has type A in the {reader} schema and bytes in the {writer}"},
		{"FIELD_KIND_CHANGED", m("repeated A a = 1;"), m("map<string, A> a = 1;"), "#/M/1", "map<string, A>"},
		{"FIELD_KIND_CHANGED", m("E a = 1;"), m("A a = 1;"), "#/M/1", "M.a"},
		{"FIELD_KIND_CHANGED", m2("optional group G = 1 {}"), m2("optional G g = 1; message G {}"), "#/M/1", "M.g"},
		{"FIELD_SCALAR_KIND_CHANGED", m("map<string, A> a = 1;"), m("map<int32, A> a = 1;"), "#/M/1", "M.a"},
		{"FIELD_SCALAR_KIND_CHANGED", m("map<string, float> a = 1;"), m("map<string, double> a = 1;"), "#/M/1", "M.a"},
		{"FIELD_SCALAR_KIND_CHANGED", m("oneof o { int32 a = 1; }"), m("oneof p { string a = 1; }"), "#/M/p/1", "M.a"},
		{"FIELD_SCALAR_KIND_CHANGED", m("message In { int32 a = 1; }"), m("message In { string a = 1; }"), "#/M/In/1", "M.In.a"},
		{"FIELD_NAMED_TYPE_CHANGED", m("A a = 1;"), m("B a = 1;"), "#/M/1", "M.a"},
		{"FIELD_NAMED_TYPE_CHANGED", m("map<string, A> a = 1;"), m("map<string, B> a = 1;"), "#/M/1", "M.a"},
		{"FIELD_NUMERIC_LABEL_CHANGED", m("optional int32 a = 1;"), m("repeated int32 a = 1;"), "#/M/1", "M.a (number 1) is repeated"},
		{"FIELD_NUMERIC_LABEL_CHANGED", m2("optional double a = 1;"), m2("required double a = 1;"), "#/M/1", "M.a"},
		{"FIELD_NUMERIC_LABEL_CHANGED", m("repeated int32 a = 1;"), m("int32 a = 1;"), "#/M/1", "a packed list"},
		{"an implicit label", m("int32 a = 1; int32 b = 2;"), m("optional int32 a = 1; repeated int32 b = 2;"), "", ""},
		{"FIELD_STRING_OR_BYTES_LABEL_CHANGED", m("optional string a = 1;"), m("repeated bytes a = 1;"), "", ""},
		{"the label of a message", m("optional A a = 1;"), m("repeated A a = 1;"), "", ""},
		{"REQUIRED_FIELD_ADDED", m2(""), m2("required int32 a = 1;"), "#/M/1", "M.a"},
		{"REQUIRED_FIELD_REMOVED", m2("required int32 a = 1;"), m2(""), "#/M/1", "M.a"},
		{"ONEOF_ADDED", m(""), m("oneof o { int32 a = 1; int32 b = 2; }"), "", ""},
		{"ONEOF_REMOVED", m("oneof o { int32 a = 1; int32 b = 2; }"), m(""), "", ""},
		{"ONEOF_FIELD_ADDED", m("oneof o { int32 a = 1; }"), m("oneof o { int32 a = 1; int32 b = 2; }"), "", ""},
		{"ONEOF_FIELD_REMOVED", m("oneof o { int32 a = 1; int32 b = 2; }"), m("oneof o { int32 a = 1; }"), "#/M/o/2", "M.b"},
		{"ONEOF_FIELD_REMOVED", m("oneof o { int32 a = 1; int32 b = 2; }"), m("int32 a = 1;"), "#/M/o/2", "M.b"},
		{"ONEOF_FIELD_REMOVED", m("oneof o { int32 a = 1; }"), m("oneof o { int32 b = 2; }"), "#/M/o/1", "M.a"},
		{"ONEOF_FIELD_MOVED_TO_TOP_LEVEL", m("oneof o { int32 a = 1; int32 b = 2; }"), m("int32 a = 1; int32 b = 2;"), "", ""},
		{"one field moved to a new oneof", m("int32 a = 1;"), m("oneof o { int32 a = 1; int32 b = 2; }"), "", ""},
		{"MULTIPLE_FIELDS_MOVED_TO_ONEOF", m("int32 a = 1; optional int32 b = 2;"), m("oneof o { int32 a = 1; int32 b = 2; }"), "#/M/o", "a, b"},
		{"FIELD_MOVED_TO_EXISTING_ONEOF", m("oneof o { int32 a = 1; } int32 b = 2;"), m("oneof o { int32 a = 1; int32 b = 2; }"), "#/M/o", "a, b"},
		{"FIELD_MOVED_TO_EXISTING_ONEOF", m("oneof o { int32 a = 1; } oneof p { int32 b = 2; }"), m("oneof o { int32 a = 1; int32 b = 2; }"), "#/M/o", "M.o"},
	} {
		t.Run(c.rule, func(t *testing.T) {
			found := mustParse(t, c.reader).Incompatibilities(mustParse(t, c.writer))
			if c.want == "" {
				if len(found) > 0 {
					t.Errorf("got %v, want none", found)
				}
			} else if len(found) != 1 || found[0].Kind != c.rule || found[0].Path != c.want || !strings.Contains(found[0].Message, c.names) ||
				!strings.Contains(found[0].Message, schema.Reader) || !strings.Contains(found[0].Message, schema.Writer) {
				t.Errorf("got %v, want one at %s that names %s", found, c.want, c.names)
			}
		})
	}
}

func TestScalarCompatibility(t *testing.T) {
	group := map[*Schema]int{}
	for i, types := range []string{"int32 int64 uint32 uint64 bool E", "sint32 sint64", "string bytes", "fixed32 sfixed32", "fixed64 sfixed64", "float", "double"} {
		for name := range strings.FieldsSeq(types) {
			group[mustParse(t, proto3+"enum E { Z = 0; } message M { "+name+" a = 1; }")] = i
		}
	}
	for reader, i := range group {
		for writer, j := range group {
			found := reader.Incompatibilities(writer)
			if (len(found) == 0) != (i == j) || len(found) > 0 && found[0].Kind != "FIELD_SCALAR_KIND_CHANGED" {
				t.Errorf("%s reading %s: %v", reader.Canonical(), writer.Canonical(), found)
			}
		}
	}
}

func TestCompatibilityFollowsReferences(t *testing.T) {
	with := func(item string) *Schema {
		return mustParse(t, proto3+`import "item.proto"; message Order { repeated Item items = 1; }`,
			schema.Import{Name: "item.proto", Text: proto3 + "message Item { Item parent = 1; " + item + " }"})
	}
	if found := with("int64 sku = 2; bool new = 3;").Incompatibilities(with("int32 sku = 2;")); len(found) > 0 {
		t.Errorf("got %v, want none", found)
	}
	if found := with("string sku = 2;").Incompatibilities(with("int32 sku = 2;")); len(found) != 1 || !strings.Contains(found[0].Message, "Item.sku") {
		t.Errorf("got %v, want one for Item.sku", found)
	}
}
