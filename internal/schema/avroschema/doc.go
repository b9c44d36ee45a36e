// Package avroschema implements schema.Schema for Avro.
package avroschema
