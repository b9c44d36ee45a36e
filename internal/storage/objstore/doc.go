// Package objstore is the interface to the object storage that holds a cluster's remote logs. It
// knows nothing of the objects' content, which package bucket defines.
//
// The package starts no goroutines.
package objstore
