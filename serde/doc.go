// Package serde reads and writes records in the wire format of Confluent's schema registry: a schema
// id, followed by a value in Avro, Protobuf or JSON.
//
// A Registry fetches and caches schemas. It works with Moldau's registry and with any other that has
// Confluent's REST API.
package serde
