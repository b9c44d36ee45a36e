// Package partitioncmd implements moldau partition: it lists and moves partitions, elects their
// leaders, and restores or discards set-aside replicas.
package partitioncmd
