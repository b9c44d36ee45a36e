// Package registry runs a schema registry with Confluent's REST API. It is a client of Moldau or Apache
// Kafka, and keeps its state in a compacted topic.
//
// Package state decides, store reads and writes the topic, election picks the writer, and rest is the
// API. A Service owns goroutines for the store, the election and failures, beside those of its HTTP
// server and its Kafka clients.
package registry
