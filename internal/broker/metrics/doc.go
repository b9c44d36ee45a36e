// Package metrics exports the state of one node to Prometheus. Each node has its own Registry.
//
// catalog.go defines every metric, and docs/reference/metrics.md is generated from it. Names and labels are a
// released interface.
//
// Only what cannot be known later is counted when it happens: requests, syncs and the controller's
// decisions. Everything else is read when Prometheus scrapes, so that idle partitions cost nothing
// and deleted topics and groups disappear by themselves.
//
// A scrape matters most when the node is unwell, and a disk that hangs holds locks. So each
// collector runs on a goroutine of its own, one at a time, and a scrape goes on without one that
// takes too long.
//
// A broker also keeps a History of its last hour, for the console. RecordHistory fills it from the
// same counters, on the caller's goroutine.
package metrics
