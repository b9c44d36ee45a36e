// Package restore turns a restore point into topics (ADR 0066).
//
// [Select] finds a point, and [Verify] reads one back. [Cluster.Restore] prepares a new cluster: it claims
// the target bucket, writes a manifest for each partition and a plan, and leaves a [Founding] file for a
// controller. [Node.Finish] creates the plan's topics when that cluster starts. [Node.RestoreTopic] brings
// one topic back on a running cluster.
//
// Every restore first reads: it scans the tails, checks that the segments exist, and decides the open
// transactions. It writes only after all of that has succeeded.
//
// Goroutines: a call works on many partitions at once, and returns when all are done. Locks: local ones
// only, which are leaves.
package restore
