// Package debugcmd implements moldau debug, which prints the segments, indexes, snapshots and
// checkpoints of a broker. It only reads files, and needs no running broker.
package debugcmd
