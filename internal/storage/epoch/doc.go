// Package epoch keeps a log's leader epoch cache: the offset at which each leader epoch starts. A
// follower and its leader compare these to find where their logs diverge (KIP-101, KIP-279). The
// cache is stored in the partition's leader-epoch-checkpoint file, in Apache Kafka's format.
//
// Java: LeaderEpochFileCache, LeaderEpochCheckpointFile.
package epoch
