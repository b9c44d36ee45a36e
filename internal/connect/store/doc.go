// Package store keeps the state that a cluster of Connect workers shares, in compacted topics with
// Kafka Connect's record formats: connector configs, source offsets and statuses.
//
// Each store follows its topic on one goroutine and holds the result in memory, behind a mutex. A
// read shows what has arrived so far; Sync waits for everything that was written before it.
//
// docs/develop/format/connect-topics.md describes the records.
package store
