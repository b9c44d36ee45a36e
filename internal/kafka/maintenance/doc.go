// Package maintenance has the messages with which clients turn maintenance mode on and off, and find
// out which process a node runs. They are JSON in tagged fields (docs/develop/format/extensions.md).
//
// Goroutines, locks and files: none. Apache Kafka has no counterpart.
package maintenance
