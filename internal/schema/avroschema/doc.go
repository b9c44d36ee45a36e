// Package avroschema implements schema.Schema for Avro.
//
// The reference for what a schema means is Apache Avro for Java, which Confluent's registry runs:
// its parser decides what is accepted, Schema.toString how a schema is stored, and
// SchemaCompatibility what is compatible. test/schemas/avro compares this package with it.
//
// The package has its own model of a schema, because github.com/twmb/avro rejects schemas that
// registries hold (a default of the wrong type, a type defined twice) and keeps neither the order of
// properties nor positions. It has its own codec too, which walks a payload along that model: the
// library would build a Go value of every record that a broker checks, and has no budget for the work.
// TestGeneratedValuesAgreeWithTheLibrary compares the two codecs.
package avroschema
