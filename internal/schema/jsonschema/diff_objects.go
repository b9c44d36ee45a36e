package jsonschema

import (
	"maps"
	"slices"
	"strings"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

// The content model of an object says what it allows besides its declared properties: anything
// (open), nothing (closed), or what a pattern or a schema covers (partially open). Tuples are alike.

func (d *differ) object(r, w *validator.Schema) *finding {
	d.steps += len(r.Properties) + len(w.Properties) + (len(r.Required)+len(w.Required))/8
	required, written := setOf(r.Required), setOf(w.Required)
	var found []*finding
	for _, name := range sortedKeys(r.Properties) {
		needed := required[name] && !hasDefault(r.Properties[name])
		var f *finding
		if old := w.Properties[name]; old == nil {
			f = d.propertyAdded(d.shapes.of(r.Properties[name]), w, name, required[name], needed)
		} else {
			f = d.subschemas(r.Properties[name], old)
			if needed && !written[name] {
				found = append(found, within(pointerTo("required", name), "."+name,
					reason("REQUIRED_ATTRIBUTE_ADDED", "", "is required without a default in "+reader+" and optional in "+writer)))
			}
		}
		found = append(found, atProperty(name, f))
	}
	for _, name := range sortedKeys(w.Properties) {
		if r.Properties[name] == nil {
			found = append(found, atProperty(name, d.propertyRemoved(r, d.shapes.of(w.Properties[name]), name)))
		}
	}
	return all(append(found,
		d.dependencies(r, w),
		d.rest("ADDITIONAL_PROPERTIES", "additionalProperties", r.AdditionalProperties, w.AdditionalProperties, d.lenient),
		d.rest("UNEVALUATED_PROPERTIES", "unevaluatedProperties", r.UnevaluatedProperties, w.UnevaluatedProperties, d.lenient),
		countLimit("MAX_PROPERTIES", "maxProperties", r.MaxProperties, w.MaxProperties),
		countLimit("MIN_PROPERTIES", "minProperties", r.MinProperties, w.MinProperties))...)
}

func atProperty(name string, f *finding) *finding {
	if f == nil {
		return nil
	}
	return within(pointerTo("properties", name), "."+name, f)
}

func hasDefault(s *validator.Schema) bool {
	return s != nil && (extensionOf(s).hasDefault || hasDefault(s.Ref))
}

// undeclared returns what s allows for a property that it does not declare.
func (d *differ) undeclared(s *validator.Schema, name string) *shape {
	d.steps += len(s.PatternProperties)
	patterns := slices.SortedFunc(maps.Keys(s.PatternProperties), func(a, b validator.Regexp) int {
		return strings.Compare(a.String(), b.String())
	})
	for _, re := range patterns {
		if d.exhausted() {
			break
		}
		ok, spent := re.(*pattern).timedMatch(name)
		if d.matching += spent; ok {
			return d.shapes.of(s.PatternProperties[re])
		}
	}
	rest := d.remainder(s.AdditionalProperties, s.UnevaluatedProperties)
	if rest == anyValue && len(patterns) > 0 {
		return noValue // Confluent takes the patterns as a complete list
	}
	return rest
}

// remainder returns what an "additional" keyword allows or, if that is anything, an "unevaluated" one.
func (d *differ) remainder(additional any, unevaluated *validator.Schema) *shape {
	if rest := d.shapes.of(additional); rest != anyValue {
		return rest
	}
	return d.shapes.of(unevaluated)
}

// propertyAdded checks a property that only the reader declares. needed says that it is required and
// has no default.
func (d *differ) propertyAdded(r *shape, w *validator.Schema, name string, required, needed bool) *finding {
	const anyValueThere = " but not in " + writer + ", which has an open content model and so allows any value there"
	allowed := d.undeclared(w, name)
	switch {
	case allowed != anyValue:
	case r == anyValue:
		return nil
	case needed:
		return reason("REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "", "is required in "+reader+anyValueThere)
	case required:
		return d.strict(reason("REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL", "", "is declared in "+reader+anyValueThere))
	default:
		return d.strict(reason("OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "", "is declared in "+reader+anyValueThere))
	}
	found := notCovered("PROPERTY_ADDED", reader, writer, d.compare(r, allowed))
	if needed {
		return all(found, reason("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", "", "is required without a default in "+reader+" and missing from "+writer))
	}
	return found
}

// propertyRemoved checks a property that only the writer declares.
func (d *differ) propertyRemoved(r *validator.Schema, w *shape, name string) *finding {
	allowed := d.undeclared(r, name)
	if allowed == noValue && d.lenient {
		return nil
	}
	if allowed == noValue && len(r.PatternProperties) > 0 && d.remainder(r.AdditionalProperties, r.UnevaluatedProperties) == anyValue && w != noValue {
		return reason("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "", "is declared in "+writer+" and matches none of the patternProperties of "+reader)
	}
	return d.removed("PROPERTY_REMOVED", allowed, w)
}

// removed checks a property or an item that the reader does not declare against what it allows instead.
func (d *differ) removed(change string, allowed, w *shape) *finding {
	if allowed == noValue && w != noValue {
		return reason(change+"_FROM_CLOSED_CONTENT_MODEL", "", "is declared in "+writer+" but not in "+reader+", which has a closed content model")
	}
	return notCovered(change, writer, reader, d.compare(allowed, w))
}

func notCovered(change, declares, lacks string, cause *finding) *finding {
	if cause == nil {
		return nil
	}
	return all(cause, reason(change+"_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", "",
		"is declared in %s and does not fit the partially open content model of %s", declares, lacks))
}

// rest compares a keyword that applies to undeclared properties or items. mayRestrict allows the
// reader to forbid them, or to give them a schema where the writer has none.
func (d *differ) rest(kind, keyword string, readable, written any, mayRestrict bool) *finding {
	r, w := d.shapes.of(readable), d.shapes.of(written)
	switch {
	case r == anyValue || w == noValue:
		return nil
	case r != noValue && w != anyValue:
		return within("/"+keyword, "[*]", d.compare(r, w))
	case mayRestrict:
		return nil
	case r == noValue:
		return reason(kind+"_REMOVED", keyword, "allows %s in "+writer+" but not in "+reader, keyword)
	}
	return reason(kind+"_NARROWED", keyword, "restricts %s in "+reader+" but not in "+writer, keyword)
}

func (d *differ) dependencies(r, w *validator.Schema) *finding {
	var found []*finding
	required, written := dependencies(r, r.DependentRequired), dependencies(w, w.DependentRequired)
	for _, name := range sortedKeys(required) {
		d.steps += 1 + (len(required[name])+len(written[name]))/8
		found = append(found, within(pointerTo("dependencies", name), "."+name, dependentNames(required[name], written[name])))
	}
	schemas, writtenSchemas := dependentSchemas(r), dependentSchemas(w)
	for _, name := range sortedKeys(schemas) {
		f := d.subschemas(schemas[name], writtenSchemas[name])
		if f != nil && writtenSchemas[name] == nil {
			f = within("", "."+name, reason("DEPENDENCY_SCHEMA_ADDED", "", "has a dependent schema in "+reader+" and none in "+writer))
		}
		found = append(found, within(pointerTo("dependencies", name), "", f))
	}
	return all(found...)
}

func dependentNames(r, w []string) *finding {
	extra := without(r, w)
	kind := "DEPENDENCY_ARRAY_CHANGED"
	switch {
	case len(extra) == 0:
		return nil
	case len(w) == 0:
		kind = "DEPENDENCY_ARRAY_ADDED"
	case len(without(w, r)) == 0:
		kind = "DEPENDENCY_ARRAY_EXTENDED"
	}
	return reason(kind, "", "requires %.500s in "+reader+" but not in "+writer, strings.Join(extra, ", "))
}
