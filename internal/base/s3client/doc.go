// Package s3client is a client for one bucket of Amazon S3 or a compatible server. It adds to minio-go
// what that leaves to its users: the host that an endpoint names, credentials that fail with a cause,
// deadlines, and errors that say whether to try again. It serves the S3 connectors and tiered storage.
// It starts no goroutines, and a [Bucket] is safe for concurrent use.
package s3client
