package config

// Durability is what has to be true before acks=all is answered (ack.durability).
type Durability string

// The values of ack.durability.
const (
	DurabilityAuto  Durability = "auto"  // in memory of every in-sync replica; on disk where only one is in sync
	DurabilityFsync Durability = "fsync" // on disk of every in-sync replica
	DurabilityOS    Durability = "os"    // in memory of every in-sync replica, as Apache Kafka does it
)

const forever = "9223372036854775807" // Long.MAX_VALUE, Kafka's way to say never

// minISR is the one topic setting whose default depends on the topic: see metadata.DefaultMinISR.
const minISR = "min.insync.replicas"

const decompressedMax = "max.decompressed.message.bytes"

// topicSettings are the settings of a topic, in the order of the alphabet (LogConfig, TopicConfig).
var topicSettings = []Setting{
	{Name: "ack.durability", Type: String, Default: "auto", Valid: oneOf("auto", "fsync", "os"), Synonyms: []string{"log.ack.durability"}, Ours: true,
		Doc: "What an acks=all response waits for. fsync: every in-sync replica has synced the records to disk. os: every in-sync replica has written them to the operating system, as in Apache Kafka. auto: like os, but like fsync while only one replica is in sync."},
	{Name: backupEnable, Type: Boolean, Default: "true", Ours: true,
		Doc: "Whether restore points have the topic's records, if the cluster is backed up. Otherwise it is restored empty."},
	{Name: backupEncrypt, Type: Boolean, Default: "false", Ours: true,
		Doc: "Whether the topic's records are secrets, which a backup encrypts with backup.key.file, or else leaves out. If it is not set, compacted topics with names like connect-configs are."},
	{Name: "cleanup.policy", Type: List, Default: "delete", Valid: someOf("compact", "delete"), Synonyms: []string{"log.cleanup.policy"},
		Doc: "The retention policy for old segments. delete removes them by age and size, and compact keeps the latest record of each key. Both can be combined; an empty list keeps everything."},
	{Name: "compression.gzip.level", Type: Int, Default: "-1", Valid: betweenOr(1, 9, -1), Synonyms: []string{"compression.gzip.level"},
		Doc: "The gzip level used when the broker compresses. -1 is the library's default."},
	{Name: "compression.lz4.level", Type: Int, Default: "9", Valid: between(1, 17), Synonyms: []string{"compression.lz4.level"},
		Doc: "The lz4 level used when the broker compresses."},
	{Name: "compression.type", Type: String, Default: "producer", Valid: codecs, Synonyms: []string{"compression.type"},
		Doc: "The compression codec of stored batches. The broker recompresses batches that arrive with another codec; producer keeps the producer's codec."},
	{Name: "compression.zstd.level", Type: Int, Default: "3", Valid: between(-131072, 22), Synonyms: []string{"compression.zstd.level"},
		Doc: "The zstd level used when the broker compresses."},
	{Name: "delete.retention.ms", Type: Long, Unit: "ms", Default: "86400000", Valid: atLeast(0), Synonyms: []string{"log.cleaner.delete.retention.ms"},
		Doc: "How long a compacted topic keeps a tombstone, counted from the first compaction that sees it."},
	{Name: DeadLetterEnable, Type: Boolean, Default: "true", Since: kafka44Level,
		Doc: "Whether share groups may use the topic for their dead letters."},
	{Name: "file.delete.delay.ms", Type: Long, Unit: "ms", Default: "60000", Valid: atLeast(0), Synonyms: []string{"log.segment.delete.delay.ms"},
		Doc: "How long the files of a deleted segment stay on disk, renamed, before they are removed."},
	{Name: "flush.messages", Type: Long, Default: forever, Valid: atLeast(1), Synonyms: []string{"log.flush.interval.messages"},
		Doc: "The number of records after which the log is synced to disk. With 1, every acks=all response waits for the sync."},
	{Name: "flush.ms", Type: Long, Unit: "ms", Default: forever, Valid: atLeast(0), Synonyms: []string{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"},
		Doc: "The log is synced to disk once a record has waited this long. That is checked every second, or every log.flush.scheduler.interval.ms."},
	{Name: "follower.replication.throttled.replicas", Type: List, Default: "", Valid: throttledReplicas(),
		Doc: "The replicas whose replication is throttled on the follower side."},
	{Name: "index.interval.bytes", Type: Int, Unit: "bytes", Default: "4096", Valid: atLeast(0), Synonyms: []string{"log.index.interval.bytes"},
		Doc: "The number of log bytes between two offset index entries."},
	{Name: "internal.segment.bytes", Type: Int, Unit: "bytes", NoValue: true, Valid: atLeast(14), Internal: true, // the smallest record there ever was
		Doc: "segment.bytes without its lower bound, for tests."},
	{Name: "leader.replication.throttled.replicas", Type: List, Default: "", Valid: throttledReplicas(),
		Doc: "The replicas whose replication is throttled on the leader side."},
	{Name: "local.retention.bytes", Type: Long, Unit: "bytes", Default: "-2", Valid: atLeast(-2), Synonyms: []string{"log.local.retention.bytes"},
		Doc: "The size above which a tiered partition deletes uploaded segments from local disk. -2 uses retention.bytes, and -1 means no limit."},
	{Name: "local.retention.ms", Type: Long, Unit: "ms", Default: "-2", Valid: atLeast(-2), Synonyms: []string{"log.local.retention.ms"},
		Doc: "How long the uploaded records of a tiered partition stay on local disk. -2 uses retention.ms, and -1 means no limit."},
	{Name: "max.compaction.lag.ms", Type: Long, Unit: "ms", Default: forever, Valid: atLeast(1), Synonyms: []string{"log.cleaner.max.compaction.lag.ms"},
		Doc: "The maximum time that a record stays uncompacted, regardless of min.cleanable.dirty.ratio. It also limits the age of the active segment."},
	{Name: decompressedMax, Type: Int, Unit: "bytes", Default: "2147483639", Valid: between(1, 2147483639), Synonyms: []string{decompressedMax}, Since: kafka44Level,
		Doc: "The maximum size of one record in a compressed batch, after decompression. It is checked when the batch is produced, besides the limit for the whole batch."},
	{Name: "max.message.bytes", Type: Int, Unit: "bytes", Default: "1048588", Valid: atLeast(0), Synonyms: []string{"message.max.bytes"},
		Doc: "The maximum size of a record batch, after compression."},
	{Name: "message.timestamp.after.max.ms", Type: Long, Unit: "ms", Default: "3600000", Valid: atLeast(0), Synonyms: []string{"log.message.timestamp.after.max.ms"},
		Doc: "How far a record's timestamp may be ahead of the broker's clock."},
	{Name: "message.timestamp.before.max.ms", Type: Long, Unit: "ms", Default: forever, Valid: atLeast(0), Synonyms: []string{"log.message.timestamp.before.max.ms"},
		Doc: "How far a record's timestamp may be behind the broker's clock."},
	{Name: "message.timestamp.type", Type: String, Default: "CreateTime", Valid: oneOf("CreateTime", "LogAppendTime"), Synonyms: []string{"log.message.timestamp.type"},
		Doc: "Whether records carry the producer's timestamp (CreateTime) or the broker's (LogAppendTime)."},
	{Name: "min.cleanable.dirty.ratio", Type: Double, Default: "0.5", Valid: fraction(), Synonyms: []string{"log.cleaner.min.cleanable.ratio"},
		Doc: "A log is compacted when its uncompacted part exceeds this fraction of its size."},
	{Name: "min.compaction.lag.ms", Type: Long, Unit: "ms", Default: "0", Valid: atLeast(0), Synonyms: []string{"log.cleaner.min.compaction.lag.ms"},
		Doc: "The minimum time that a record stays uncompacted."},
	{Name: minISR, Type: Int, Default: "1", Valid: atLeast(1), Synonyms: []string{minISR},
		Doc: "The minimum number of in-sync replicas for an acks=all write to be accepted. If it is not set at any level, partitions with three or more replicas use 2."},
	{Name: "preallocate", Type: Boolean, Default: "false", Synonyms: []string{"log.preallocate"},
		Doc: "Whether a segment file has its full size from the start. As in Kafka, the file is sparse and reserves no disk space."},
	{Name: "remote.copy.lag.bytes", Type: Long, Unit: "bytes", Default: "-1", Valid: atLeast(-1), Synonyms: []string{"log.remote.copy.lag.bytes"},
		Doc: "A closed segment is uploaded once this many bytes follow it, even before remote.copy.lag.ms has passed. -1 uses local.retention.bytes."},
	{Name: "remote.copy.lag.ms", Type: Long, Unit: "ms", Default: "0", Valid: atLeast(-1), Synonyms: []string{"log.remote.copy.lag.ms"},
		Doc: "How old a closed segment's newest record must be before the segment is uploaded. -1 uses local.retention.ms. A compacted topic is always uploaded at once."},
	{Name: copyDisable, Type: Boolean, Default: "false",
		Doc: "Whether the uploads of a tiered topic are paused. What is in the bucket stays readable until it expires. A compacted topic cannot be paused."},
	{Name: deleteOnDisable, Type: Boolean, Default: "false",
		Doc: "Must be true to turn remote.storage.enable off, which deletes the topic's records in the bucket."},
	{Name: topicTiered, Type: Boolean, Default: "false",
		Doc: "Whether closed segments are uploaded to the bucket, so that local disks need to hold only what local.retention.ms and local.retention.bytes keep."},
	{Name: "retention.bytes", Type: Long, Unit: "bytes", Default: "-1", Synonyms: []string{"log.retention.bytes"},
		Doc: "The oldest segments are deleted while a partition is larger than this. -1 means no limit."},
	{Name: "retention.ms", Type: Long, Unit: "ms", Default: "604800000", Valid: atLeast(-1), Synonyms: []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
		Doc: "A segment is deleted when its newest record is older than this. -1 means no limit."},
	{Name: keyValidation, Type: String, Default: "none", Valid: oneOf("none", "id", "payload"), Ours: true,
		Doc: "What the broker demands of keys that are not null. id: the id of a schema of the subject TOPIC-key. payload: also a payload that decodes with that schema. It needs schema.registry.url on the brokers."},
	{Name: valueValidation, Type: String, Default: "none", Valid: oneOf("none", "id", "payload"), Ours: true,
		Doc: "What the broker demands of values that are not null. id: the id of a schema of the subject TOPIC-value. payload: also a payload that decodes with that schema. It needs schema.registry.url on the brokers."},
	{Name: "segment.bytes", Type: Int, Unit: "bytes", Default: "1073741824", Valid: atLeast(segmentBytesMin), Synonyms: []string{"log.segment.bytes"},
		Doc: "The size at which a new segment is rolled, at most 1.5 GiB for a compacted topic. Retention deletes whole segments."},
	{Name: "segment.index.bytes", Type: Int, Unit: "bytes", Default: "10485760", Valid: atLeast(4), Synonyms: []string{"log.index.size.max.bytes"},
		Doc: "The index size at which a new segment is rolled."},
	{Name: "segment.jitter.ms", Type: Long, Unit: "ms", Default: "0", Valid: atLeast(0), Synonyms: []string{"log.roll.jitter.ms", "log.roll.jitter.hours"},
		Doc: "The maximum random time subtracted from segment.ms, so that partitions do not all roll at once."},
	{Name: "segment.ms", Type: Long, Unit: "ms", Default: "604800000", Valid: atLeast(1), Synonyms: []string{"log.roll.ms", "log.roll.hours"},
		Doc: "The age at which a new segment is rolled."},
	{Name: "unclean.leader.election.enable", Type: Boolean, Default: "false", Synonyms: []string{"unclean.leader.election.enable"},
		Doc: "Whether an out-of-sync replica can become leader as a last resort, which can lose records."},
}

var codecs = oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer")
