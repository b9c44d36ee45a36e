// Package queue delivers the records of the partitions that this broker leads to share groups
// (KIP-932), and adds what Kafka lacks: dead letters, retry backoff, delayed delivery and order by key.
//
// A share partition is one partition as one group reads it. Its [Core] is pure, and tracks every
// record that has been read from the log and is not finished:
//
//	admit -> (blocked ->) (sleeping ->) ready -> acquired -> finished
//	                         ^---------------------'  '-> archiving -> dead -> finished
//
// A record is blocked behind an earlier one of its key, sleeps until its delay or backoff is over,
// and is archiving and dead on its way to the dead-letter topic. The core hands out its changes as
// writes for the share coordinator, one at a time. An acknowledgement is confirmed, and the next
// record of a key is released, only once the write that holds it is committed. Acquisitions are not
// stored: after a failover those records are available again.
//
// Each write also has a report: the records that were missed, what the share partition waits for, and
// the leader epochs of its log. Administrators read it with the group's offsets.
//
// A [Table] holds the shells of the cores, and the sessions through which members reach them.
//
// Goroutines: for each share partition, one while it has something to read from or write to the
// coordinator, and one while it has dead letters; a timer while anything is acquired or sleeping,
// and one after it has logged an incident.
// Locks, in order: sharePartition.turn, which is held across log reads and which only fetches take (a read
// never waits for the bucket);
// Session.mu; Table.mu; sharePartition.mu. Files: none, but for the partitions' logs.
package queue
