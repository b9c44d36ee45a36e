// Package debugcmd implements moldau debug, which prints the segments, indexes, snapshots and
// checkpoints of a broker, and what is in the bucket of tiered storage. It only reads, and needs no
// running broker.
package debugcmd
