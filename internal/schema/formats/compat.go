package formats

import (
	"strings"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/avroschema"
	"github.com/moldau/moldau/internal/schema/jsonschema"
)

// Incompatibilities returns why reader cannot read all data of writer under a compatibilityPolicy. If
// that is "", the schemas of Connect's converters are compared leniently: their records have no
// undeclared properties, and sinks read each with its own schema.
func Incompatibilities(reader, writer schema.Schema, policy string) []schema.Incompatibility {
	lenient := policy == "LENIENT" || policy == "" && fromConnect(reader) && fromConnect(writer)
	switch reader := reader.(type) {
	case *jsonschema.Schema:
		if lenient {
			return reader.LenientIncompatibilities(writer)
		}
	case *avroschema.Schema:
		if !lenient {
			return reader.ExactIncompatibilities(writer)
		}
	}
	return reader.Incompatibilities(writer)
}

func fromConnect(s schema.Schema) bool {
	switch s.(type) {
	case *jsonschema.Schema:
		return strings.Contains(s.Canonical(), `"connect.index":`)
	case *avroschema.Schema:
		return strings.Contains(s.Canonical(), `"connect.name":`)
	}
	return false
}
