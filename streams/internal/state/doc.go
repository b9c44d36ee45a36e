// Package state holds the bytes of state stores.
//
// A [Backend] has the committed content of one partition of one store, together with a checkpoint
// that says up to where in the changelog that content reaches. A [Store] is the write-back cache in
// front of it, through which a task reads and writes. Writes stay in the cache until the commit:
// [Store.Flush] hands them to the changelog, and [Store.Commit] applies them to the backend once
// the changelog has them. So a backend never holds a write of an aborted transaction, and rolling
// back is dropping the Store.
//
// Operators cannot do anything about a failed read, so a [Reader] panics with a [Failure], which
// the task or the query turns back into an error.
//
// The package starts no goroutine. docs/develop/format/streams-state.md describes the keys and values.
package state
