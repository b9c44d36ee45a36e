// Package jsonschema implements schema.Schema for JSON Schema, drafts 4 to 2020-12. A schema that
// names no draft is of draft 7, as in Confluent's registry.
//
// github.com/santhosh-tekuri/jsonschema compiles and validates. This package confines its $refs to the
// imports, bounds its work, and adds Confluent's compatibility rules.
package jsonschema
