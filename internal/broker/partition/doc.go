// Package partition implements one replica of a partition on this broker: its leader and leader
// epoch, its in-sync replicas (ISR), its high watermark, and the requests that wait for it.
//
// [Core] is the replication state machine. It does no I/O, so sim/replication can run it
// deterministically. [Partition] wraps a Core and a log: it takes the locks, appends and reads, and
// wakes the requests that wait.
//
// # The write path
//
// [Partition.AppendAsLeader] checks leadership and the size of the ISR, and appends a batch to the
// log. Followers then fetch the batch through [Partition.ReadAsFollower]. A fetch from offset N by
// a follower whose log has not diverged acknowledges every record below N. The high watermark is
// the lowest such offset in the ISR. When it passes the batch, the batch is committed: consumers
// can read it, and the [CommitWait] of an acks=all request completes.
//
// # Durability
//
// A record becomes visible to consumers at the moment it can be acknowledged. If ack.durability
// makes an acknowledgement wait for an fsync, the high watermark waits for it too, so a consumer
// never reads, or commits an offset past, a record that a power failure could take back.
//
// # Tiered storage
//
// The bucket wins (ADR 0065). A leader whose log does not continue the remote log is suspended: it
// serves nothing until [Partition.Restore] has restarted its log at the remote end. A follower that
// is empty, or whose next records the leader has deleted from its disk, does not fetch until the
// same is done. remote_review.go decides who waits. The package never reads the bucket.
//
// # Concurrency
//
// The package starts no goroutines. It is called by connections, the replica fetchers, the log's
// sync worker, the restorer and the broker's metadata loop. [Partition] describes the locks.
//
// Kafka counterparts: kafka.cluster.Partition, and the purgatories for delayed produce and fetch.
package partition
