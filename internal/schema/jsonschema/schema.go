package jsonschema

import (
	"strings"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/moldau/moldau/internal/schema"
)

// Schema is a parsed JSON Schema.
type Schema struct{ schema.Schema }

// Parse parses a schema whose imports are the documents that its $refs name.
func Parse(text string, _ []schema.Import) (*Schema, error) {
	_, err := validator.UnmarshalJSON(strings.NewReader(text))
	return &Schema{}, err
}
