// Package join has the algorithms of the joins that keep state: [Streams] for two streams within a
// window, [Tables] for two tables with the same keys, and [ForeignKey] for a table that refers to
// another.
//
// Each opens one step of one task, and fails that step instead of returning errors. Times are Unix
// milliseconds. The package starts no goroutine. docs/develop/format/streams-state.md describes its stores
// and topics.
package join
