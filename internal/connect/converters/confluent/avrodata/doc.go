// Package avrodata maps between Connect's data and Avro as Confluent's Avro converter does.
//
// Encoders and decoders are compiled once for a schema, and go straight between Connect's values and
// Avro's binary encoding. An encoder matches fields by name, so it can also write to a schema that was
// not derived from the Connect schema.
package avrodata
