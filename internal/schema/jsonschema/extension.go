package jsonschema

import (
	validator "github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// An extension holds what the compatibility rules need to know of a subschema and the validator does
// not keep. It also takes over "enum", which the validator checks value by value and before the
// meter can charge for it, and "uniqueItems", for which a payload can make it compare all pairs.
type extension struct {
	program      *program
	connectBytes bool // the subschema stands for Kafka Connect's bytes
	hasDefault   bool // even if beside a $ref

	uniqueItems bool
	enum        map[string]bool // the spellings of enumValues; nil without the keyword
	enumValues  []any
}

func (p *program) extend(s *validator.Schema, keywords map[string]any) *extension {
	e := &extension{program: p, connectBytes: keywords["connect.type"] == "bytes"}
	_, e.hasDefault = keywords["default"]
	e.uniqueItems, s.UniqueItems = s.UniqueItems, false
	if s.Enum != nil {
		e.enum, e.enumValues, s.Enum = map[string]bool{}, s.Enum.Values, nil
		for _, v := range e.enumValues {
			e.enum[spell(v)] = true
		}
	}
	return e
}

// extensionOf returns the zero value if s is nil or has no keywords.
func extensionOf(s *validator.Schema) extension {
	if s == nil || len(s.Extensions) == 0 {
		return extension{}
	}
	return *s.Extensions[0].(*extension)
}

// Validate implements validator.SchemaExt.
func (e *extension) Validate(ctx *validator.ValidatorContext, v any) {
	if e.enum != nil && !e.enum[e.spell(v)] {
		ctx.AddError(&kind.Enum{Got: v, Want: e.enumValues})
	}
	if items, ok := v.([]any); ok && e.uniqueItems && len(items) > 1 {
		seen := map[string]int{}
		for i, item := range items {
			text := e.spell(item)
			if first, repeated := seen[text]; repeated {
				ctx.AddError(&kind.UniqueItems{Duplicates: [2]int{first, i}})
				return
			}
			seen[text] = i
		}
	}
}

func (e *extension) spell(v any) string {
	text := spell(v)
	e.program.charge(len(text) / 4)
	return text
}
