// Package deferred completes operations when an offset is committed.
//
// It is the only mechanism for waiting for a commit. Responses to acks=all requests wait in a
// [Queue] for the high watermark, and so do the responses of the coordinators and the controller.
//
// The package starts no goroutines, and Queue.mu is a leaf. Kafka counterparts: DeferredEventQueue
// and the produce purgatory.
package deferred
