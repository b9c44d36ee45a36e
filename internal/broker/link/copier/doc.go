// Package copier copies the partitions of one link that this broker leads (ADR 0068). It fetches from the
// source as an ordinary consumer of uncommitted records, and appends the batches whole.
//
// The log is all the state there is. Whenever a partition's connection or leader changes on either side, it
// is fetched again from a few batches before its end. The source must still have those batches, or it has
// been truncated, and the topic stops.
//
// Goroutines: the router, which asks the source for its leaders; one lane for each connection to a leader; and
// one that follows the source's log start offsets. Locks: part.work, then part.seen and the locks of the
// partition. Copier.mu is taken before the table's lock. Only part.work is held during I/O.
package copier
