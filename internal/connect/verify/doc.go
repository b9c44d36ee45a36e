// Package verify compares the tables that a source connector captures with the copies that a sink
// connector keeps, while both run. ADR 0060 has the reasoning.
//
// Both tables are read as text, and each value is brought to a canonical form that does not depend
// on the connectors' own conversions. Rows are checksummed in chunks by the hash of their key, so
// neither order nor collation matters. A second pass over the chunks that differ yields candidates.
// A candidate is a difference only if the sink has applied all that the source had, and the topic
// got no record for its key meanwhile.
//
// The package does no I/O of its own: the connectors implement [Source] and [Copy], and the worker
// implements [Pipeline]. The only goroutines are those that read the two tables at the same time.
package verify
