// Package state is the schema registry's state machine. A Machine applies the records of the _schemas
// topic, and a State answers queries and decides which records a change needs.
//
// It does no I/O and starts no goroutine. docs/develop/format/schemas-topic.md describes the records.
package state
