// Package window aggregates records by key and window, and keeps the windows in a store.
//
// A window is open until its operator's task.Clock passes the window's end by the grace period.
// Then it is closed, and never changes again. After the retention
// it has expired: reads no longer see it, and it is deleted a little later, a batch at a time.
//
// An [Aggregator] runs a windowed aggregation in a task, a [Store] holds the windows of a processor,
// and a [Reader] reads either. Times are Unix milliseconds. docs/develop/format/streams-state.md describes
// the keys. The package starts no goroutine.
package window
