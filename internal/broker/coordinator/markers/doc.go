// Package markers gets the markers that end a transaction into its partitions. The Sender works for
// the transaction coordinator: it finds each partition's leader and retries until all markers are
// committed. The Writer works for a leader: it appends markers and waits for their commit.
//
// Goroutines: none that last. Sender.Send blocks, and starts one for each remote leader of an attempt.
// Locks, files: none.
package markers
