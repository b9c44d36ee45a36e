package jsonschema

import "github.com/moldau/moldau/internal/schema"

// Incompatibilities accepts only an equal schema until the rules are in place.
func (s *Schema) Incompatibilities(writer schema.Schema) []schema.Incompatibility {
	if s.Normalized() == writer.Normalized() {
		return nil
	}
	return []schema.Incompatibility{schema.TooComplex("#/")}
}
