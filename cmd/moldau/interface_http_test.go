package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// openAPI is what a release promises of its OpenAPI document. The names of schemas are not part of it.
type openAPI struct {
	Paths map[string]map[string]struct {
		Parameters []struct {
			In, Name string
			Schema   openAPISchema
		}
		RequestBody openAPIBody
		Responses   map[string]openAPIBody
	}
	Components struct{ Schemas map[string]openAPISchema }
}

type openAPIBody struct {
	Content map[string]struct{ Schema openAPISchema }
}

type openAPISchema struct {
	Ref          string `json:"$ref"`
	Type         any    // a name, or a list of names
	Default      any
	Enum         []any
	Items        *openAPISchema
	Properties   map[string]openAPISchema
	Values       json.RawMessage `json:"additionalProperties"` // the schema of a map's values, or a boolean
	AnyOf, OneOf []openAPISchema
}

// describeHTTPAPI adds the routes of the HTTP API, with their parameters and the fields of their bodies.
func describeHTTPAPI(t *testing.T, f facts) {
	text, err := os.ReadFile("../../internal/console/api/openapi.json")
	if errors.Is(err, fs.ErrNotExist) { // a release from before the API
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	describeOpenAPI(t, f, "route", text)
}

func describeOpenAPI(t *testing.T, f facts, kind string, text []byte) {
	var doc openAPI
	if err := json.Unmarshal(text, &doc); err != nil {
		t.Fatal(err)
	}
	for route, operations := range doc.Paths {
		for method, op := range operations {
			subject := kind + " " + strings.ToUpper(method) + " " + route
			for _, p := range op.Parameters {
				doc.describe(f, subject+" "+p.In+" "+p.Name, p.Schema, nil)
			}
			for mediaType, content := range op.RequestBody.Content {
				doc.describe(f, subject+" request "+mediaType+" ", content.Schema, nil)
			}
			for status, response := range op.Responses {
				f.add(subject, "status="+status)
				for mediaType, content := range response.Content {
					doc.describe(f, subject+" "+status+" "+mediaType+" ", content.Schema, nil)
				}
			}
		}
	}
}

// describe adds a value and its parts. within are the references that lead to it.
func (doc *openAPI) describe(f facts, subject string, s openAPISchema, within []string) {
	if s.Ref != "" {
		if !slices.Contains(within, s.Ref) {
			doc.describe(f, subject, doc.Components.Schemas[path.Base(s.Ref)], append(within, s.Ref))
		}
		return
	}
	if s.Type != nil {
		f.add(strings.TrimSpace(subject), fmt.Sprint("type=", s.Type))
	}
	if s.Default != nil {
		f.add(subject, fmt.Sprint("default=", s.Default))
	}
	for _, value := range s.Enum {
		f.add(subject, fmt.Sprint("value=", value))
	}
	if s.Items != nil {
		doc.describe(f, subject+"[]", *s.Items, within)
	}
	var values openAPISchema
	if json.Unmarshal(s.Values, &values) == nil {
		doc.describe(f, subject+".*", values, within)
	}
	for name, property := range s.Properties {
		doc.describe(f, subject+"."+name, property, within)
	}
	for _, alternative := range slices.Concat(s.AnyOf, s.OneOf) {
		doc.describe(f, subject, alternative, within)
	}
}
