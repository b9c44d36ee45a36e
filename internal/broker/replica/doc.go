// Package replica manages the replicas on this broker, and keeps them in sync with their leaders.
//
//   - [Table] maps topics and partitions to replicas. It applies metadata changes by opening,
//     updating and deleting them. damage.go handles corrupt logs, aside.go logs that conflict with
//     the metadata, and retry.go logs that could not be opened.
//   - [Fetchers] replicates the partitions that this broker follows. It has one [Fetcher] for each
//     leader, which builds the requests and interprets the responses without doing I/O.
//   - [ISRSender] sends the ISR changes that leaders propose to the controller.
//   - [Assigner] reports the data directory of each replica to the controller.
//   - [Mover] moves replicas between this broker's data directories.
//   - [Restorer] restarts replicas at the end of their remote logs, from the bucket's manifests.
//
// # Concurrency
//
// Table has no goroutine: the broker's metadata loop calls Apply, and Retry never runs concurrently
// with it. Fetchers has one goroutine for each leader, Mover one for each destination directory,
// Restorer up to 16 while replicas wait, and ISRSender and Assigner one each.
//
// Table.mu, ISRSender.mu, Assigner.mu, Mover.mu and Restorer.mu are never held across I/O.
// Fetchers.mu is taken before leaderFetcher.mu, and that before the locks of a partition.
//
// Kafka counterparts: ReplicaManager, ReplicaFetcherManager, AlterPartitionManager, and the part of
// BrokerMetadataPublisher that concerns logs.
package replica
