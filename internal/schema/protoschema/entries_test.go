package protoschema

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"

	"github.com/moldau/moldau/internal/schema"
)

const (
	nestedTypes = ` message Paid {} message Refunded {} `
	entryBody   = `{ option map_entry = true; string key = 1; string value = 2; }`
	written     = proto3 + `message Event { map<string, string> tags = 1;` + nestedTypes + `}`
	generated   = proto3 + `message Event { repeated .Event.TagsEntry tags = 1; message TagsEntry ` + entryBody + nestedTypes + `}`
	dynamic     = proto3 + `message Event { repeated tagsEntry tags = 1;` + nestedTypes + `message tagsEntry ` + entryBody + `}`
	mixed       = proto3 + `message Event { map<int32, int32> more = 2; repeated TagsEntry tags = 1; message TagsEntry ` + entryBody + nestedTypes + `}`
	storedBy020 = "syntax = \"proto3\";\n\nmessage Event {\n  map<string, string> tags = 1;\n\n  message Paid {}\n  message Refunded {}\n}\n"
)

func wantIndex(t *testing.T, s *Schema, index int) {
	t.Helper()
	indexes := []byte{4, 0, byte(2 * index)}
	m, _, err := s.CutIndexes(indexes)
	if err != nil || m.Name() != "Paid" {
		t.Fatalf("index %d names %v, %v", index, m, err)
	}
	if got := s.AppendIndexes(nil, m); string(got) != string(indexes) {
		t.Errorf("the indexes of Paid are %v, want %v", got, indexes)
	}
}

// Confluent's Java library counts the messages that a text declares.
func declaredIndex(text string) int {
	before, _, _ := strings.Cut(text, "message Paid")
	return strings.Count(before, "message ") - 1
}

func TestIndexesCountDeclaredMessages(t *testing.T) {
	for name, text := range map[string]string{"written": written, "generated": generated, "dynamic": dynamic, "mixed": mixed} {
		t.Run(name, func(t *testing.T) {
			s, index := mustParse(t, text), declaredIndex(text)
			checkStable(t, s)
			for _, form := range []string{text, s.Canonical(), s.Normalized(), s.Serialized()} {
				wantIndex(t, mustParse(t, form), index)
			}
			if got := declaredIndex(s.Canonical()); got != index {
				t.Errorf("Paid has moved from %d to %d in\n%s", index, got, s.Canonical())
			}
			wrapper := mustParse(t, proto3+`import public "event.proto";`, schema.Import{Name: "event.proto", Text: s.Canonical()})
			wantIndex(t, wrapper, index)
		})
	}
}

func TestStoredTextsKeepTheirIndexes(t *testing.T) {
	s := mustParse(t, storedBy020)
	wantIndex(t, s, 1)
	if got := declaredIndex(s.Canonical()); got != 1 {
		t.Errorf("registered anew, Paid has the index %d in\n%s", got, s.Canonical())
	}
}

func TestAnIndexOfTheOtherCountIsReadIfItIsUnambiguous(t *testing.T) {
	for text, c := range map[string]struct {
		index byte
		want  string
	}{written: {2, "Refunded"}, storedBy020: {0, "Paid"}} {
		if m, _, err := mustParse(t, text).CutIndexes([]byte{4, 0, 2 * c.index}); err != nil || string(m.Name()) != c.want {
			t.Errorf("got %v, %v; want %s", m, err, c.want)
		}
	}
}

func TestEntryNamesOfADynamicDescriptor(t *testing.T) {
	want := mustParse(t, dynamic)
	fd := protodesc.ToFileDescriptorProto(want.File())
	fd.MessageType[0].NestedType[2].Name = new("tagsEntry")
	fd.MessageType[0].Field[0].TypeName = new("tagsEntry")
	data, _ := proto.Marshal(fd)
	if got := mustParse(t, base64.StdEncoding.EncodeToString(data)).Canonical(); got != want.Canonical() {
		t.Errorf("got\n%s\nwant\n%s", got, want.Canonical())
	}
}

func TestPrintForDeclaresEntriesOnlyIfNeeded(t *testing.T) {
	event := mustParse(t, written).File().Messages().Get(0)
	if text := PrintFor(event); strings.Contains(text, "map_entry") {
		t.Errorf("for the outer message:\n%s", text)
	}
	wantIndex(t, mustParse(t, PrintFor(event.Messages().ByName("Paid"))), 1)
}

func TestUndeclaredOptionsAreKept(t *testing.T) {
	const text = proto3 + `option (a.b) = -1; message M { option (owner) = "x"; option deprecated = true;
		string s = 1 [(rules).string.min = 1.5, (confluent.field_meta) = %s]; }`
	s := mustParse(t, fmt.Sprintf(text, `{tags: ["a", 'b'] params { key: K }}`))
	checkStable(t, s)
	for _, want := range []string{`(a.b) = -1`, `(owner) = "x"`, `deprecated = true`, `(rules).string.min = 1.5`, `(confluent.field_meta) = {tags: ["a", "b"], params: {key: K}}`} {
		if !strings.Contains(s.Canonical(), want) {
			t.Errorf("no %s in\n%s", want, s.Canonical())
		}
	}
}
