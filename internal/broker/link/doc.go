// Package link runs the links of a cluster (ADR 0068), which keep copies of another cluster's topics at
// the same offsets.
//
// Every broker has a [Service], and in it a runner for each link. A runner's copier fetches the partitions
// that the broker leads. The rest is done on the coordinator alone, which is the active broker with the lowest
// id: its runner's loops find topics and follow configs, groups, ACLs and schemas. Commands are forwarded to
// it, so that they can pause those loops. All that must survive is in the metadata, and a command that is
// interrupted can be run again.
//
// Goroutines: one that follows the metadata, and those of the copiers and loops. Locks: Service.reconciling,
// then Service.mu and loops.mu; runner.mu is a leaf. Service.busy only turns a second command away.
package link
