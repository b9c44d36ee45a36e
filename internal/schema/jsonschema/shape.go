package jsonschema

import (
	"cmp"
	"slices"
	"strings"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

// A form is what a shape constrains: the name of a JSON type, or one of the constants below.
type form string

const (
	anything    form = "any value"
	nothing     form = "no value"
	enumeration form = "enum" // or const
	negation    form = "not"
	conditional form = "if"
	allOf       form = "allOf"
	anyOf       form = "anyOf"
	oneOf       form = "oneOf"
)

// A shape is a subschema as the compatibility rules see it: with $refs followed, and of one form.
// A subschema that mixes forms, such as "type" with "enum", is an allOf of them, and a list of
// types is an anyOf.
type shape struct {
	form  form
	s     *validator.Schema // that has its keywords
	parts []*shape          // of allOf, anyOf and oneOf
	// implied is set for an allOf or an anyOf that is not written as one.
	implied bool
}

var (
	anyValue = &shape{form: anything}
	noValue  = &shape{form: nothing}
)

func (s *shape) isSum() bool      { return s.form == anyOf || s.form == oneOf }
func (s *shape) isCombined() bool { return s.isSum() || s.form == allOf }

// family is the form, with integers among the numbers.
func (s *shape) family() form {
	if s.form == "integer" {
		return "number"
	}
	return s.form
}

// shapes holds the shapes of subschemas. Since Parse has rejected circular chains, parts form no cycle.
type shapes map[*validator.Schema]*shape

// of returns the shape of a keyword's value: a subschema, a boolean, or nil if it is absent.
func (m shapes) of(keyword any) *shape {
	s, _ := keyword.(*validator.Schema)
	switch {
	case keyword == false || s != nil && s.Bool != nil && !*s.Bool:
		return noValue
	case s == nil:
		return anyValue
	case m[s] == nil:
		m[s] = combine(allOf, s, m.facets(s))
	}
	return m[s]
}

func combine(f form, s *validator.Schema, parts []*shape) *shape {
	switch len(parts) {
	case 0:
		return anyValue
	case 1:
		return parts[0]
	}
	return &shape{form: f, s: s, parts: parts, implied: true}
}

func (m shapes) facets(s *validator.Schema) (facets []*shape) {
	refs := []*validator.Schema{s.Ref, s.RecursiveRef}
	if s.DynamicRef != nil {
		refs = append(refs, s.DynamicRef.Ref)
	}
	facets = slices.DeleteFunc(m.distinct(refs), func(ref *shape) bool { return ref == anyValue })
	add := func(f form, present bool, parts ...*validator.Schema) {
		if present {
			facets = append(facets, &shape{form: f, s: s, parts: m.distinct(parts)})
		}
	}
	if s.Types != nil && !s.Types.IsEmpty() {
		var types []*shape
		for _, name := range s.Types.ToStrings() {
			types = append(types, &shape{form: form(name), s: s})
		}
		facets = append(facets, combine(anyOf, s, types))
	} else {
		add("object", constrainsObjects(s))
		add("array", constrainsArrays(s))
		add("string", s.MinLength != nil || s.MaxLength != nil || s.Pattern != nil)
		add("number", cmp.Or(s.Minimum, s.Maximum, s.ExclusiveMinimum, s.ExclusiveMaximum, s.MultipleOf) != nil)
	}
	add(enumeration, extensionOf(s).enum != nil || s.Const != nil)
	add(negation, s.Not != nil)
	add(conditional, s.If != nil)
	add(allOf, len(s.AllOf) > 0, s.AllOf...)
	add(anyOf, len(s.AnyOf) > 0, s.AnyOf...)
	add(oneOf, len(s.OneOf) > 0, s.OneOf...)
	return facets
}

func (m shapes) distinct(subschemas []*validator.Schema) (list []*shape) {
	for _, s := range subschemas {
		if part := m.of(s); !slices.Contains(list, part) {
			list = append(list, part)
		}
	}
	return list
}

func constrainsObjects(s *validator.Schema) bool {
	return len(s.Properties)+len(s.PatternProperties)+len(s.Required)+len(s.Dependencies)+len(s.DependentRequired)+len(s.DependentSchemas) > 0 ||
		s.AdditionalProperties != nil || cmp.Or(s.UnevaluatedProperties, s.PropertyNames) != nil || cmp.Or(s.MinProperties, s.MaxProperties) != nil
}

func constrainsArrays(s *validator.Schema) bool {
	return s.Items != nil || len(s.PrefixItems) > 0 || extensionOf(s).uniqueItems ||
		cmp.Or(s.Items2020, s.UnevaluatedItems, s.Contains) != nil || cmp.Or(s.MinItems, s.MaxItems) != nil
}

// String describes the shape for a message.
func (s *shape) String() string {
	if !s.isCombined() {
		return string(s.form)
	}
	var forms []string
	for _, part := range s.parts[:min(len(s.parts), 10)] {
		forms = append(forms, string(part.form))
	}
	if len(forms) < len(s.parts) {
		forms = append(forms, "...")
	}
	if s.implied && s.form == allOf {
		return strings.Join(forms, " with ")
	}
	return string(s.form) + "(" + strings.Join(forms, ", ") + ")"
}
