package manifest

import "reflect"

// A Schema is a JSON Schema of draft 7, which editors support best.
type Schema map[string]any

// SchemaOf describes the values of a type. It has only the spelling that an export uses for numbers,
// booleans and choices, whereas Decode also takes "3", yes and READ.
func SchemaOf(t reflect.Type, doc string) Schema { return describe(t, field{doc: doc}) }

func describe(t reflect.Type, f field) Schema {
	s := schemaOf(t, f)
	if f.doc != "" {
		s["description"] = f.doc
	}
	return s
}

func schemaOf(t reflect.Type, f field) Schema {
	text := Schema{"type": []string{"string", "number", "boolean"}}
	switch kind := t.Kind(); {
	case t == configsType:
		value := Schema{"type": []string{"string", "number", "boolean", "array"}, "items": text}
		return Schema{"type": "object", "additionalProperties": value}
	case kind == reflect.Pointer:
		return schemaOf(t.Elem(), f)
	case kind == reflect.Struct:
		return structSchema(t)
	case kind == reflect.Map:
		return Schema{"type": "object", "additionalProperties": schemaOf(t.Elem(), field{})}
	case kind == reflect.Slice:
		return Schema{"type": "array", "items": schemaOf(t.Elem(), f)}
	case kind == reflect.Interface:
		return Schema{}
	case kind == reflect.Bool:
		return Schema{"type": "boolean"}
	case f.enum != nil:
		return Schema{"enum": f.enum}
	case kind == reflect.String:
		return text
	case f.least != nil:
		return Schema{"type": "integer", "minimum": *f.least}
	}
	return Schema{"type": "integer"}
}

func structSchema(t reflect.Type) Schema {
	properties := Schema{}
	required := []string{}
	for _, f := range fieldsOf(t) {
		properties[f.name] = describe(t.FieldByIndex(f.index).Type, f)
		if !f.optional {
			required = append(required, f.name)
		}
	}
	return Schema{"type": "object", "properties": properties, "required": required, "additionalProperties": false}
}
