// Package kclient holds what Moldau's tools and services add to franz-go. It works with any Kafka
// cluster.
//
// Records are read within the memory budget of the process:
//
//   - batches.go, records.go: a fetch response for one partition, decoded one record at a time.
//   - reader.go: a range of one partition.
//   - remote.go: telling tiered records that are still being downloaded from a gap.
//   - outcomes.go: whether the record at an offset was committed or aborted.
//   - consumer.go: the same bound for a consuming franz-go client.
//
// The other files are independent of each other:
//
//   - retry.go: waiting, backing off and retrying.
//   - logger.go: a client's warnings as log lines, with repeats suppressed.
//   - topics.go: describing a topic, and creating it if it is missing.
//   - transactions.go: beginning, committing and fencing transactions.
//
// The package starts no goroutines. Its locks, those of a decompressor and of a logger, are leaves.
package kclient
