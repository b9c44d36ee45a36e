// Package serde reads and writes records in the wire format of Confluent's schema registry: a schema
// id, followed by a value in Avro, Protobuf or JSON.
//
// [Avro], [Protobuf] and [JSON] return a [Serde] for a Go type, which suits package streams and plain
// Kafka clients. A [Schema] handles records whose type is not known in advance.
//
// A [Registry] fetches and caches schemas. It works with Moldau's registry and with any other that has
// Confluent's REST API.
package serde
