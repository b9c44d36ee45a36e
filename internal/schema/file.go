package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// extensions are the extensions of schema files, with their format if they have only one.
var extensions = map[string]Format{".avsc": Avro, ".avro": Avro, ".proto": Protobuf, ".json": "", ".jsonschema": JSON}

// HasExtension reports whether a name is that of a schema file.
func HasExtension(name string) bool {
	_, ok := extensions[strings.ToLower(filepath.Ext(name))]
	return ok
}

// WithLF gives a file's text the same line ends on every system.
func WithLF(text string) string { return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text) }

// ErrUnknownFormat is the error of DetectFormat for a text that may be valid.
var ErrUnknownFormat = errors.New("cannot tell whether this is Avro, Protobuf or JSON Schema")

// DetectFormat goes by the path, which can be "", and else by the text. It does not
// guess: {"type":"string"} is both Avro and JSON Schema.
func DetectFormat(path, text string) (Format, error) {
	if format := extensions[strings.ToLower(filepath.Ext(path))]; format != "" {
		return format, nil
	}
	if strings.IndexAny(strings.TrimSpace(text), `{["`) != 0 {
		if regexp.MustCompile(`\b(syntax|edition)\s*=|\b(message|enum)\s+\w+\s*\{`).MatchString(text) {
			return Protobuf, nil
		}
		return "", ErrUnknownFormat
	}
	var top any
	if err := json.Unmarshal([]byte(text), &top); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return "", fmt.Errorf("line %d: invalid JSON: %w", 1+strings.Count(text[:max(0, syntax.Offset-1)], "\n"), err)
		}
		return "", err
	}
	object, ok := top.(map[string]any)
	kind, _ := object["type"].(string)
	has := func(name string) bool { return object[name] != nil }
	switch {
	case !ok, slices.Contains(strings.Fields("record error enum fixed map int long float double bytes"), kind), has("logicalType"):
		return Avro, nil
	case slices.Contains(strings.Fields("object integer number"), kind),
		slices.ContainsFunc(strings.Fields("$schema $id $ref $defs definitions properties allOf anyOf oneOf enum const"), has):
		return JSON, nil
	}
	return "", ErrUnknownFormat
}
