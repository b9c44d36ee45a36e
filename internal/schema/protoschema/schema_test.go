package protoschema

import (
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/moldau/moldau/internal/schema"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

const proto3 = `syntax = "proto3"; `

var samples = []string{"proto3", "proto2", "editions"}

func mustParse(t testing.TB, text string, imports ...schema.Import) *Schema {
	t.Helper()
	s, err := Parse(text, imports)
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return s
}

func readFile(t testing.TB, name string) string {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error is %v, want one with %q", err, want)
	}
}

func TestPrint(t *testing.T) {
	for _, name := range samples {
		t.Run(name, func(t *testing.T) {
			text := readFile(t, name+".proto")
			s := mustParse(t, text)
			got := s.Canonical() + "---- normalized\n" + s.Normalized()
			if *rewrite {
				if err := os.WriteFile("testdata/"+name+".golden", []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if want := readFile(t, name+".golden"); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
			checkStable(t, s)
			saved := "\ufeff// saved\r\n" + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\r\n")
			if got := mustParse(t, saved).Canonical(); got != s.Canonical() {
				t.Errorf("with a byte order mark and CRLF:\n%s", got)
			}
		})
	}
}

// checkStable checks that all forms of a schema parse to the same one.
func checkStable(t *testing.T, s *Schema) {
	t.Helper()
	if got := mustParse(t, s.Canonical()).Canonical(); got != s.Canonical() {
		t.Errorf("canonical text\n%s\nbecomes\n%s", s.Canonical(), got)
	}
	if back := mustParse(t, s.Serialized()); back.Outline(false) != s.Outline(false) || !back.CanShareID(s, false, false) {
		t.Errorf("the descriptor of\n%s\nbecomes\n%s", s.Canonical(), back.Canonical())
	}
	normal := mustParse(t, s.Normalized())
	if normal.Canonical() != s.Normalized() || normal.Normalized() != s.Normalized() {
		t.Errorf("normalized text\n%s\nbecomes\n%s", s.Normalized(), normal.Normalized())
	}
	if found := append(normal.Incompatibilities(s), s.Incompatibilities(normal)...); len(found) > 0 {
		t.Errorf("incompatible with its normalized form: %v", found)
	}
}

func TestPrintKeepsIndexes(t *testing.T) {
	s := mustParse(t, readFile(t, "proto3.proto"))
	for _, form := range []string{s.Canonical(), s.Normalized(), s.Serialized()} {
		for _, name := range []string{"Order", "Order.Card", "shop.v1.Order.Item", "Order.Last"} {
			want, err := s.FindMessage(name)
			if err != nil {
				t.Fatal(err)
			}
			got, rest, err := mustParse(t, form).CutIndexes(append(s.AppendIndexes(nil, want), 42))
			if err != nil || got.FullName() != want.FullName() || len(rest) != 1 {
				t.Errorf("%s: got %v, rest %v, error %v", name, got, rest, err)
			}
		}
	}
}

// descriptor.proto uses most of proto2, so it shows whether printing loses anything.
func TestPrintLosesNothing(t *testing.T) {
	for _, name := range []string{"descriptor", "struct", "api"} {
		file := runtimeFile("google/protobuf/" + name + ".proto")
		want := protodesc.ToFileDescriptorProto(file)
		got := protodesc.ToFileDescriptorProto(mustParse(t, Print(file)).File())
		got.Name = want.Name
		if !proto.Equal(got, want) {
			t.Errorf("%s: got\n%v\nwant\n%v", name, got, want)
		}
	}
}

func TestExplicitMapEntry(t *testing.T) {
	explicit := mustParse(t, proto3+`message M { repeated .M.TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } }`)
	if want := mustParse(t, proto3+`message M { map<string, int32> tags = 1; }`).Canonical(); explicit.Canonical() != want {
		t.Errorf("got\n%s\nwant\n%s", explicit.Canonical(), want)
	}
}

func TestBuiltins(t *testing.T) {
	text := proto3 + `import "google/protobuf/api.proto";`
	for path := range builtinDeclarations {
		text += fmt.Sprintf("import %q;", path)
	}
	mustParse(t, text+`message M { google.type.Money m = 1; confluent.type.Decimal d = 2; google.protobuf.Api a = 3; }`)
	mustParse(t, proto3+`import "google/type/date.proto"; message M { google.type.Mine m = 1; }`,
		schema.Import{Name: "google/type/date.proto", Text: proto3 + `package google.type; message Mine {}`})
}

func TestImportsInBothForms(t *testing.T) {
	base := schema.Import{Name: "base.proto", Text: proto3 + `package b; message Base {}`}
	middle := mustParse(t, proto3+`import public "base.proto"; message Middle { b.Base base = 1; }`, base)
	s := mustParse(t, proto3+`import "dir/middle.proto"; message Top { Middle m = 1; b.Base base = 2; }`,
		base, schema.Import{Name: "dir/middle.proto", Text: middle.Serialized()})
	if got := s.File().Messages().Get(0).Fields().Get(0).Message().Fields().Get(0).Message().FullName(); got != protoreflect.FullName("b.Base") {
		t.Errorf("got %s", got)
	}
}

func TestParseErrors(t *testing.T) {
	imports := []schema.Import{
		{Name: "a.proto", Text: `import "b.proto";`},
		{Name: "b.proto", Text: `import "a.proto";`},
		{Name: "bad.proto", Text: "\n\nmessage {"},
	}
	for i := range 200 {
		imports = append(imports, schema.Import{Name: fmt.Sprint(i), Text: fmt.Sprintf(`import "%d";`, i+1)})
	}
	descriptor := func(fd *descriptorpb.FileDescriptorProto) string {
		data, _ := proto.Marshal(fd)
		return base64.StdEncoding.EncodeToString(data)
	}
	for _, c := range []struct{ text, want string }{
		{" \n", "the schema is empty"},
		{proto3 + "\nmessage M { int32 a = 1 }", "line 2, column 25: "},
		{proto3 + "\nmessage M { Nope a = 1; }", "line 2, column 13: field M.a: unknown type Nope"},
		{proto3 + "\nmessage M { int32 a = 1; int32 b = 1; }", "line 2, column 36: "},
		{proto3 + "\noption nope = 1;", "line 2, column 8: "},
		{`import "testdata/editions.proto";`, `line 1, column 8: import "testdata/editions.proto": not among the schema's references`},
		{`import "a.proto";`, "circular: a.proto -> b.proto -> a.proto"},
		{`import "bad.proto";`, `import "bad.proto": line 3, column 9: `},
		{`import "0";`, "more than 100 deep"},
		{"\n" + strings.Repeat("message M {", 100_000), "line 2, column 2827: the schema is nested more than 256 deep"},
		{"option (a)" + strings.Repeat(".(a)", 100_000) + " = 1;", "nested more than 256 deep"},
		{proto3 + `message M { repeated E e = 1; message E { option map_entry = true; } }`, "invalid map"},
		{"nonsense", "neither a .proto file nor a FileDescriptorProto"},
		{descriptor(&descriptorpb.FileDescriptorProto{Dependency: []string{"x.proto"}}), `import "x.proto": not among`},
		{descriptor(&descriptorpb.FileDescriptorProto{MessageType: []*descriptorpb.DescriptorProto{{Name: new("a b")}}}), "invalid descriptor"},
	} {
		_, err := Parse(c.text, imports)
		wantError(t, err, c.want)
	}
}

func TestNamesAreBounded(t *testing.T) {
	long := strings.Repeat("N", 1000)
	_, err := Parse(proto3+"message "+long+long+" {}", nil)
	wantError(t, err, "the name has more than 1024 bytes")
	text := proto3 + strings.Repeat("message "+long+" {", 30)
	for i := range 1200 {
		text += fmt.Sprintf("int32 f%d = %d;", i, i+1)
	}
	_, err = Parse(text+strings.Repeat("}", 30), nil)
	wantError(t, err, "more than 32 MiB")
}

func TestBracketsInStringsAndCommentsDoNotNest(t *testing.T) {
	many := strings.Repeat("{.", 1000)
	mustParse(t, "// "+many+"\n/* "+many+` */ option go_package = "\"`+many+`";`)
}

func FuzzParse(f *testing.F) {
	for _, name := range samples {
		f.Add(readFile(f, name+".proto"))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text, nil); err == nil {
			checkStable(t, s)
		}
	})
}
