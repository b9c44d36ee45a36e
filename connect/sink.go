package connect

import "context"

// A Sink is a task that writes to another system. It has the same partitions for as long as it is
// open: when they change, the worker flushes and closes it and opens another.
//
// After a failure, the next sink is given again every record since the last commit. To write each
// exactly once, make writes idempotent or implement [Resumer].
type Sink interface {
	// Put writes or buffers records, which are in order within each partition. The worker reuses
	// the slice after the call, but not the values in it. After a [Retriable] error, Put is called
	// with the same records.
	Put(ctx context.Context, records []Record) error
	// Flush makes all records so far durable; the worker then commits their offsets. It is called
	// about every offset.flush.interval.ms, also if there were no records.
	Flush(ctx context.Context) error
	// Close releases the sink. It may drop what was not flushed.
	Close() error
}

// A Resumer is a sink that stores its position together with the data.
type Resumer interface {
	Sink
	// Resume is called before the first Put. It returns the offset of the next record to write, for
	// the partitions that it knows. The others resume at their committed offsets.
	Resume(ctx context.Context) (map[TopicPartition]int64, error)
}

// A Holder is a sink that may keep records in a buffer beyond Flush, for example to fill a file.
type Holder interface {
	Sink
	// Held is called after Flush. It returns the offset of the first record that is not durable, for
	// each partition that has one. The worker commits no further.
	Held() map[TopicPartition]int64
}

// A SinkTask is what the worker provides to a task of a sink connector.
type SinkTask struct {
	Task
	// Partitions are those whose records the task gets.
	Partitions []TopicPartition
	// Topics describes the topics of Partitions, by name. The task is opened anew if that changes.
	Topics map[string]TopicInfo
	// Reject reports a record of the Put in progress that can never be written, such as one with a
	// value that the target cannot hold. If it returns nil, errors.tolerance allows that, the dead
	// letter is written, and Put goes on without the record. Otherwise Put must return the error, and
	// must not store a position beyond the record.
	Reject func(ctx context.Context, r *Record, cause error) error
}

// TopicInfo describes a topic that a sink reads.
type TopicInfo struct {
	// ID tells the topic from an earlier one of the same name, so a [Resumer] stores it with its
	// positions. It is in Kafka's text form, or empty if the cluster has no topic ids.
	ID string
	// Partitions is the number of the topic's partitions, including those of other tasks.
	Partitions int
}
