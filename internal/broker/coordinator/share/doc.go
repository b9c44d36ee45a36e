// Package share is the share coordinator of one partition of __share_group_state, as a pure shard
// (KIP-932). It stores how far each share group has come in each partition. The leader of the
// partition decides that, in package queue; the group coordinator creates and deletes the state.
//
// The records are Apache Kafka's. Unlike Kafka's, each update holds everything since its snapshot,
// so the topic is compacted instead of pruned (docs/develop/format/share-state.md).
//
// Client, which takes a request to the shard on whichever broker has it, is the one part that blocks.
//
// Goroutines, locks, files: none.
package share
