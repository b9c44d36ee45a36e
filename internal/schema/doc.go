// Package schema defines what the three schema formats have in common: the source of a schema with
// the schemas that it refers to, the operations on a parsed schema, and the limits.
//
// The formats are in the packages avroschema, protoschema and jsonschema, and package formats picks
// among them. None of them opens a file or a URL.
package schema
