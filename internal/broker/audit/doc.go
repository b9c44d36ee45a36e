// Package audit records who was rejected and who changed what, as JSON events.
//
// [Log.Record] never waits for an output. Each output has a bounded queue, and a goroutine only
// while that queue is not empty. Rejections can be caused by anybody, so they are collapsed into
// counts before they are queued, and cannot take the space of changes.
package audit
