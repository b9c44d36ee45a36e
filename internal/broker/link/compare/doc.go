// Package compare reads a linked partition on both clusters, as a consumer does (ADR 0068). It finds the
// differences that retention and compaction do not explain, the transactions whose markers the source has purged,
// and how far the source has compacted.
//
// Both logs change while they are read. So whatever only one side has is a mere suspect, until nothing later
// replaces it and a second fetch shows that it is still there.
//
// The package has no goroutines and no locks. Each value belongs to one goroutine.
package compare
