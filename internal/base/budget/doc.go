// Package budget shares the limited resources of a process among the principals that it works for.
//
// One rule applies to every Limit, whether it counts requests or bytes: a principal may hold at most
// half of what the others leave. So whoever comes next finds something left, however long the others
// keep theirs. Administrators also have a reserve, which nobody else can take.
//
//   - limit.go: a Limit, and what is held of it.
//   - principal.go: on whose behalf a context works.
//   - memory.go: the process's memory for reading, decompressing, decoding and parsing.
//
// The package has no goroutines. A Limit's lock is a leaf.
package budget
