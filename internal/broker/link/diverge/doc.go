// Package diverge finds where a topic and its former copy on another cluster part, and saves the records
// that only this cluster has, before a reversed link cuts them (ADR 0068). It reads both sides as a consumer.
//
// It has no state, and no goroutines besides those of its clients.
package diverge
