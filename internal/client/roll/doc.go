// Package roll restarts the nodes of a cluster one at a time, each only when that is safe (ADR 0080).
//
// Roll decides. It sees the cluster through Cluster, keeps its State in a Journal, and restarts a node
// through a Command, so that its tests need no process and no real time. The journal is also the lock:
// a command starts only after a write to it, which fails for all rolls but one.
//
// Goroutines: one sends the heartbeats of a GroupJournal, and one watches a running command.
// Locks and files: none. Apache Kafka has no counterpart.
package roll
