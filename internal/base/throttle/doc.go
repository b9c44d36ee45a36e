// Package throttle limits the combined byte rate of background work, such as compaction and
// transfers to and from object storage.
//
// The package starts no goroutines. The lock of a Throttle is a leaf.
package throttle
