// Package objstore is the interface to the object storage that holds a cluster's remote logs. It
// knows nothing of the objects' content, which package bucket defines. [Directory] keeps objects in
// a file system and package s3store in S3; [Memory] and [Faulty] are for tests.
//
// Each call of a Directory runs in a goroutine, which outlives the call only while the file system
// hangs. The package starts no others. No lock is held while a call waits for the storage.
package objstore
