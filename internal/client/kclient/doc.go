// Package kclient is how Moldau's tools and services read records within the memory budget of their
// process. It works with any Kafka cluster.
//
//   - batches.go, records.go: what a fetch has returned for a partition, decoded one record at a time.
//   - reader.go: a range of one partition.
//   - consumer.go: the same bound for a consuming franz-go client.
//
// The package has no goroutines. Its one lock, that of a consumer's decompressor, is a leaf.
package kclient
