// Package published runs forty connector configs of the kind that people publish. Each has the
// settings of one from a public repository, with names of our own; only hosts, credentials and paths
// are replaced. They were taken in the order of search results before any was tried, so do not
// replace or simplify one that fails.
//
// A test's name says what its config reaches:
//
//	Moves...    it is accepted, and a record arrives at the other end
//	Accepts...  it is accepted; no stand-in for the other system exists in Go
//	Refuses...  it is refused with the cause
//
// An accepted config may cause no warning, except for entries that the original connector does not
// know either, or where its test says so. `go test` runs those that need no database, and run.sh runs all.
package published
