// Package s3store keeps the objects of an objstore.Store in a bucket of Amazon S3 or a compatible
// server. It adds retries and advice to package s3client, and verifies what such servers may get
// wrong without an error: checksums, conditional writes, and the order of listings.
//
// The package has no locks, and starts no goroutines but those of net/http.
package s3store
