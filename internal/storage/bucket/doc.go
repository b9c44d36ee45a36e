// Package bucket reads and writes the objects in which a cluster keeps its remote logs. It needs no
// broker. docs/develop/format/bucket.md describes the objects, and ADR 0065 the protocol.
//
// A partition's remote log is a [Manifest], which lists its [Segment] objects, the older ones through
// pages. An [Edit] writes the objects of the next manifest. They count only once the controller has
// committed that manifest, which a [Commit] object then records for readers without a broker.
//
// [Bucket.Sweep] finds lost objects. [Bucket.Rebuild] replaces a lost manifest, and [Edit.Salvage] lost segments.
//
// No object is ever overwritten, so a [Bucket] caches what it has decoded. Values that it returns are
// shared, and must not be modified.
//
// The package starts no goroutines. Its locks are leaves, and are not held during a request.
package bucket
