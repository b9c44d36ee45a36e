// Package mapping holds what the mappings between Connect's data and Avro, Protobuf and JSON Schema
// have in common: their limits, the rules for names, and access to values.
package mapping
