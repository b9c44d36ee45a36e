// Package log stores the logs of a broker's partitions on disk.
//
// A Log is one partition: a list of segments, plus its leader epochs, producer state and topic id.
// A Store is the set of all logs in a broker's data directories, with their checkpoints, group
// commit, cleaner and periodic tasks. Files have Apache Kafka's names and formats, which
// docs/develop/format describes.
//
// The package builds on packages that know nothing of logs: segment (files, indexes and lookups),
// producer (idempotence and transactions), epoch (the leader epoch cache), compact (the rules of
// compaction) and fileio.
//
// # Appends and reads
//
// A log decodes only batch headers and never copies a batch. An append writes the caller's bytes
// with one system call, and a read returns a segment.Slice, which is a range of a file. The caller
// decides when to acknowledge an append: DurableEnd is what would survive a power failure, and the
// high watermark, which the caller advances, is what consumers may see. Data that comes from disk
// has its checksums verified on first read, so damage is reported and never served.
//
// # Durability and recovery
//
// A sync covers segments in offset order and file contents before file names, and only then
// advances the durable end (durable.go, group_commit.go). The recovery point trails the durable
// end. Below it, index entries and leader epochs are synced as well. After a crash, recovery checks
// the log from the recovery point on and truncates it at the first invalid batch (loader.go,
// recovery.go). Damage below the recovery point is never truncated; see ErrCorruptBelowRecovery.
//
// # Retention and compaction
//
// Retention and DeleteRecords first raise the log start offset durably, and then delete the
// segments below it (start_offset.go, retention.go).
//
// The store's cleaner picks the dirtiest compacted log (cleaner.go), reads the keys of its dirty
// range, and rewrites its sealed segments without the obsolete records (compact.go). Each new
// segment replaces the old ones atomically, while they are being read (compact_swap.go). Offsets,
// batch ranges and sequence numbers are preserved, so a compacted log has gaps and empty batches.
//
// # Tiered storage
//
// A log does not talk to the bucket. Its owner tells it what the remote log holds (remote.go), and it
// stores none of that: the checkpoints and the loader know only the local start offset. A tiered log
// leaves retention to the metadata, compacts only what is uploaded, and deletes uploaded segments by
// local retention (local_retention.go) or when its disk is nearly full (store_disk_short.go). It
// keeps the leader epochs and the producer state of those segments (uploaded_deletion.go), or gets
// them from the remote log when it restarts at its end (remote_restart.go).
//
// # Moves
//
// A Move copies a log to another data directory, where it continues as a new Log. The log is not
// cleaned during the move.
//
// # Failures
//
// A process locks each data directory that it has open (.lock). If the disk fails, the directory and
// its logs go offline until the next start. Running out of disk space or file descriptors fails
// only the operation. A log that is damaged below its recovery point stays closed and keeps its
// checkpoint entries, without affecting other logs.
//
// # Goroutines and locks
//
// A Log has no goroutines. A Store has one for periodic tasks, up to log.cleaner.threads while a
// log needs cleaning, and for each directory up to 17 while syncs are pending.
//
// The comment on Log describes its locks. Store.mu guards the table of logs and is ordered after
// Log.mu, because a log holds its own lock when it takes its directory offline. The locks of the
// group commit, the checkpoints and the periodic tasks are leaves.
//
// Java: UnifiedLog, LocalLog, LogLoader, LogCleaner, LogCleanerManager and LogManager. Message
// formats before version 2 are not supported.
package log
