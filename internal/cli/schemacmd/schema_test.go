package schemacmd

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

func TestParseSubjectVersion(t *testing.T) {
	for arg, want := range map[string]SubjectVersion{
		"a": {"a", serde.Latest}, "a:3": {"a", 3}, "a:latest": {"a", serde.Latest}, "urn:a": {"urn:a", serde.Latest}, "7": {"7", serde.Latest},
		"a:1:2": {"a:1", 2}, ":.staging:7": {":.staging:7", serde.Latest}, ":.staging:a:7": {":.staging:a", 7},
	} {
		if got, err := ParseSubjectVersion(arg); err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", arg, got, err, want)
		}
	}
	for _, arg := range []string{"", ":1", "..:1", "a:0", "a:-1", "a:99999999999"} {
		if got, err := ParseSubjectVersion(arg); err == nil {
			t.Errorf("%s is %v", arg, got)
		}
	}
}

func TestSchemaFilesAsPeopleSaveThem(t *testing.T) {
	const clean = "// Čech\nsyntax = \"proto3\";\nmessage A {}\n"
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(clean)
	for _, saved := range []string{clean, "\ufeff" + clean, strings.ReplaceAll(clean, "\n", "\r\n"), utf16} {
		file, err := ReadFile(t.Context(), &command.Env{Stdin: strings.NewReader(saved)}, "-", "")
		if err != nil || file.text != clean || file.format != schema.Protobuf {
			t.Errorf("%q: %+v, %v", saved, file, err)
		}
	}
}
