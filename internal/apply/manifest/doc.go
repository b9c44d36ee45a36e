// Package manifest has the syntax of the files of moldau apply. It finds them, decodes their YAML
// strictly into structs, writes structs as YAML, and describes them as a JSON Schema. All three
// follow the same struct tags:
//
//	yaml:"name"            a required field
//	yaml:"name,omitempty"  an optional one
//	enum:"a,b"             the values of a string, or of the strings of a list
//	min:"1"                the least value of an integer
//	doc:"..."              its description in the schema
//
// A field is a string, a bool, an integer, any (free-form JSON), a struct, or a pointer, slice or
// string-keyed map of those. Only the field's type decides what a scalar means, so a string keeps
// its text, be that no, 010 or 1e3.
package manifest
