package connect

import (
	"bytes"
	"context"
	"encoding/json"
)

// A Source is a task that reads another system.
type Source interface {
	// Poll returns the next batch. If there is nothing to read, it waits up to about a second and
	// returns an empty one; a Poll that takes much longer is reported as a stall. It returns soon
	// after ctx ends. The batch is ignored if the error is not nil.
	Poll(ctx context.Context) (Batch, error)
	// Close is called last, after every Done function.
	Close() error
}

// A Batch is what one Poll has read. Batches of some thousand records or about a megabyte work well.
type Batch struct {
	// Records may be reused by the next Poll, but the values and headers in them may not.
	Records []Record
	// Offsets say where to resume after this batch, for the source partitions that have advanced.
	// They are stored once this and all earlier batches are written, with exactly-once in the same
	// transaction. A batch can have offsets without records.
	Offsets []SourceOffset
	// Partial says that the source cannot resume after this batch, because it is in the middle of
	// something like a database transaction. With exactly-once, its records become visible together
	// with those of the next batch that is not partial, which must come within the transaction timeout.
	Partial bool
	// Done, if not nil, is called once, when the records and offsets are stored or the worker has
	// given up. Calls come in the order of the batches, possibly during a Poll, and must not block.
	Done func(Receipt)
}

// A Receipt is the outcome of a batch.
type Receipt struct {
	// Err is nil if the batch is stored. Otherwise it may or may not be, and the task is ending.
	Err error
	// Offsets has, for each record of a stored batch, its offset in the partition that it was written
	// to; -1 for one that was dropped by a transform or could not be written.
	Offsets []int64
}

// A SourceOffset is a position in one partition of a source, such as a byte of a file. Both maps
// hold strings, booleans and numbers. They are stored as JSON, and read back with int64 for whole
// numbers and float64 for others. They must not be changed once they are in a batch.
type SourceOffset struct {
	Partition map[string]any
	Offset    map[string]any // nil deletes the stored offset
}

// A SourceTask is what the worker provides to a task of a source connector.
type SourceTask struct {
	Task
	// Offsets are the connector's stored offsets at the time when the task is opened.
	Offsets []SourceOffset
	// WasReset says that a user has at some time deleted offsets of the connector. Its topics may then
	// have records of a source partition that has no offset.
	WasReset bool
	// Transactional says that the worker writes records and offsets in transactions, so that no record
	// after Offsets has become visible. Otherwise some may have.
	Transactional bool
	// DryRun says that the records are only shown to a user. The task must not change anything,
	// in the source or elsewhere.
	DryRun bool
}

// Offset returns the element of Offsets for a source partition, or nil. It takes linear time.
func (t *SourceTask) Offset(partition map[string]any) map[string]any {
	// JSON makes numbers of different Go types comparable.
	want, err := json.Marshal(partition)
	if err != nil {
		return nil
	}
	for _, o := range t.Offsets {
		if got, _ := json.Marshal(o.Partition); bytes.Equal(got, want) {
			return o.Offset
		}
	}
	return nil
}
