// Package incremental decides about the snapshots that run while PostgreSQL change capture streams:
// which table needs one, how far each has come, and where a chunk of rows goes among the changes.
// It does no I/O.
package incremental
