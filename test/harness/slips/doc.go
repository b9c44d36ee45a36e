// Package slips plays an operator who makes mistakes, and checks what a cluster makes of them. The
// same schedules run on brokers in virtual time (sim/whole) and on real processes (test/fault).
//
// A seed picks a layout of nodes and a few slips: a node comes back from an old copy, a directory is
// wiped or not mounted, a replica stays away beyond delete.retention.ms, or the quorum is recovered
// from one survivor. Around each slip, records are written, partitions move, topics are created
// again, and nodes crash or are cut off. Then the operator repairs what the manual says to repair,
// and the checks run:
//
//   - No node has founded a second cluster.
//   - Every acknowledged record is on some disk, in use or set aside. Only a record whose last copy
//     the slip itself destroyed is excused.
//   - All in-sync replicas serve the same committed view, without aborted records.
//   - That view has every acknowledged record. If a slip has taken the metadata back or hidden the
//     only replica, a record may be missing. Then it must be in a replica that is listed as set aside,
//     the cluster must not report as healthy, and restoring that replica must bring the record back.
//
// The package reaches nodes through the Kafka protocol and their disks. A run belongs to one
// goroutine; only the promises of a producer run beside it.
//
// The slips have these names:
//
//   - restore: a broker or a voter, or one of its directories, comes back from an old copy.
//   - restore-metadata: all dedicated controllers come back from old copies.
//   - wipe: a node starts with one or all of its directories empty.
//   - unmount: the same, but the directories are back at the next start.
//   - away: a broker misses a tombstone and an abort marker for longer than delete.retention.ms.
//   - recover-quorum: two of three voters are lost with their disks.
//
// Writes come between the operator's steps, not during a move. Consumer groups, share groups and
// single-node clusters are not covered.
package slips
