// Package connect tests Connect workers and connectors on an embedded cluster. The prefix of a file
// names its subject; those with the prefix worker use plugins that keep their data in memory.
//
// # Contract
//
// TestContract compares the REST API of Moldau's worker with that of Apache Kafka's. It makes the same
// calls to each, and reduces every response to its status code and the shape of its JSON. Kafka's are
// recorded in testdata, so the test needs only Go. With -kafka it also starts Kafka's worker, which
// needs a JDK, checks the recording against it, and runs the moldau connect commands on it. With
// -rewrite too, it records the responses anew.
//
// # Published configs
//
// The TestPublished tests run forty connector configs of the kind that people publish. Each has the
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
// know either, or where its test says so. `go test` runs those that need no database, and
// test/connect/published/run.sh runs all.
package connect
