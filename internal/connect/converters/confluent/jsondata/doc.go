// Package jsondata maps between Connect's schemas and JSON Schema as Confluent's JSON Schema converter
// does. The values are read and written by converters.SchemaJSON.
package jsondata
