// Package demo runs a made-up shop on a cluster, so that every screen of the console has something to
// show: orders in Avro, payments in Protobuf, customers in JSON Schema, clicks from a connector, a
// Streams job, a group that keeps up and one that does not, and a queue with dead letters.
//
// It is an ordinary client of the brokers, the schema registry and Connect. Its topics, groups,
// connectors and users have names that start with "shop-". Run owns all goroutines.
package demo
