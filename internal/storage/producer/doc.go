// Package producer tracks the idempotent and transactional producers of one log (KIP-98). It
// detects duplicate and out-of-order batches, fences old producer epochs, and follows open
// transactions, from which the log derives its last stable offset.
//
// The state is a function of the log's batches. It is saved in snapshot files, in Apache Kafka's
// format, so that opening or truncating a log replays only the batches after the newest snapshot.
//
// The package starts no goroutines and has no locks.
//
// Java: ProducerStateManager, ProducerAppendInfo, ProducerStateEntry.
package producer
