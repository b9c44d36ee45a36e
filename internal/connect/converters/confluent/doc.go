// Package confluent implements Connect's Avro, Protobuf and JSON Schema converters under Confluent's
// class names. They keep their schemas in a schema registry, and write its wire format.
//
// This package has the settings, the registry's client and the caches. The mappings are in avrodata,
// protodata and jsondata. No error quotes a value from a record.
package confluent
