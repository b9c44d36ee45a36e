// Package disk keeps the stores of one instance in one Pebble database, so that they share one
// block cache and one set of memtables.
//
// The database is a cache of the changelogs. It has to be consistent, not durable, and so it has no
// write-ahead log: content and checkpoint go into one batch, and a flush makes a prefix of all
// batches durable at once. After a crash, the changelog supplies the last few seconds. A log would
// write every byte twice, and Pebble panics when it cannot write one, for example on a full disk.
//
// Pebble assumes that it may end the process, and that a failed flush will succeed if it is retried
// for long enough. Neither suits a library. Here the first failure closes the database, and every
// call returns that failure from then on.
//
// docs/develop/format/streams-state.md describes the directory and the keys.
package disk
