// Package deferred holds what waits until an offset is reached.
//
// It is the one mechanism of waiting for a commit: acks=all answers wait for a
// high watermark, and so do the answers of coordinators and of the controller.
// Kafka counterpart: DeferredEventQueue and the produce purgatory.
//
// Goroutines: none. Locks: Queue.mu, a leaf.
package deferred
