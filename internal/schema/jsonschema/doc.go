// Package jsonschema implements schema.Schema for JSON Schema.
package jsonschema
