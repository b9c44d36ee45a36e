// Package reassign starts moves of replicas and follows them, for the topic, partition and cluster
// commands.
//
// The controller runs the moves, so they continue if a command is interrupted. A command describes
// its goal as a [Job]. The package then polls until no move in the job's scope is left, shows the
// progress, and verifies that the partitions have the requested replicas.
package reassign
