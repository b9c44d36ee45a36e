package avroschema

import (
	"github.com/twmb/avro"

	"github.com/moldau/moldau/internal/schema"
)

// Schema is a parsed Avro schema.
type Schema struct {
	schema.Schema
	avro *avro.Schema
}

// Parse parses a schema whose imports define the named types that it uses.
func Parse(text string, imports []schema.Import) (*Schema, error) {
	var named avro.SchemaCache
	for _, im := range imports {
		if _, err := named.Parse(im.Text); err != nil {
			return nil, err
		}
	}
	parsed, err := named.Parse(text)
	return &Schema{avro: parsed}, err
}

// Avro returns the library's form of the schema.
func (s *Schema) Avro() *avro.Schema { return s.avro }
