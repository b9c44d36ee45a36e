// Package ledger keeps, in an offset for each table, the snapshots that are read in chunks while
// changes are streamed. It does no I/O.
package ledger
