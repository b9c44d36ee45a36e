// Package runtime runs the group, transaction and share coordinators. A coordinator is divided into
// shards: pure state machines, each backed by one partition of an internal topic such as
// __consumer_offsets. The runtime gives them storage, replication, timers and fail-over.
//
// # Requests
//
// A Shard handles a request by returning records and replies. The runtime appends the records to
// the partition as one batch, and replays them into the shard. It delivers the replies once the
// high watermark has passed the last record that the shard had replayed by then. That applies to
// reads too, so a client never sees state that could be lost.
//
// A failed append changes nothing, and its requests fail. If an append is not committed in time
// (offsets.commit.timeout.ms), its requests fail too, but the records stay in the log.
//
// A shard reaches other brokers through Effects.Sends, which wait for the commit like replies.
// Records can be part of a producer's transaction. Its marker also goes through the runtime, so
// that the shard sees it in log order.
//
// # Loading and failures
//
// When this broker becomes the leader of a partition, the runtime loads a new shard by replaying
// the log. When it loses leadership, the shard is discarded and waiting requests fail with
// NOT_COORDINATOR. The same happens if a shard panics, after which it is reloaded. A failed load is
// retried. Config.DataLoss decides whether a load may skip damaged records (ADR 0025).
//
// # Concurrency
//
// Events run one at a time per shard, on the goroutine that brings them. An idle shard has no
// goroutine and at most two timers. There is one goroutine for each load and each send in progress.
// A caller with nothing else to do also syncs the log itself, after releasing the lock.
//
// activeShard.mu is held for one event and its append. It comes before the partition's locks and
// callTable.mu, a leaf. Runtime.mu guards the table of shards and is held with no other lock.
// Response callbacks never run under a lock. The package has no files other than the partitions'
// logs.
//
// Java: CoordinatorRuntime.
package runtime
