// Package remoteclean compacts a partition's remote log, by the rules of package compact. ADR 0065
// describes how that fits with the compaction of the replicas.
//
// [DueMs] says when a [Pass] is due. A pass first maps the keys of the dirty segments, and then
// rewrites the log from its start. It works in steps, each on an edit that its caller commits, so
// that uploads and retention continue in between. Because it goes in offset order, older values leave
// before their tombstone and aborted records before their marker, and every step leaves a correct log.
//
// Unlike a local log, a remote log keeps no batch for the sake of its producer: the manifest has the
// producer state.
//
// The package starts no goroutines and has no locks. A pass holds the offset map, one block, one
// decompressed batch and one output object in memory.
package remoteclean
