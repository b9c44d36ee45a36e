package history

// A TxnHistory is what the clients of a read-process-write pipeline did and saw. Processors copy
// every input record to an output topic, and commit its offset in the same transaction.
type TxnHistory struct {
	Inputs []Input    // all acknowledged; nothing else was sent
	Events []TxnEvent // in the order in which they were recorded

	// What read_committed consumers got, in offset order per partition: one that ran during the
	// faults, and one that started after them. Both read to the end.
	Live, Final []Output

	Fetches      []OffsetFetch // during the faults, oldest first
	FinalOffsets []GroupOffset
}

// An Input is a record of the input topic. All records of a key are in one partition.
type Input struct {
	Partition  int32
	Offset     int64
	Key, Value string
}

// An Output is the copy of an input that a transaction wrote.
type Output struct {
	Partition int32
	Offset    int64
	Txn       string
	Input     Input
}

// TxnState is what a processor knows of its transaction.
type TxnState string

const (
	// TxnOpen is recorded before the first write. A transaction that stays open must not take effect.
	TxnOpen TxnState = "open"
	// TxnCommitting is recorded before the commit is requested. A transaction that stays in this
	// state may have committed or aborted.
	TxnCommitting TxnState = "committing"
	TxnCommitted  TxnState = "committed"
	TxnAborted    TxnState = "aborted"
)

// A TxnEvent is a change of a transaction's state.
type TxnEvent struct {
	Txn    string // unique in the history
	State  TxnState
	Inputs []Input `json:",omitempty"` // with TxnOpen: the records that it copies
}

// A GroupOffset is the processors' committed offset for an input partition.
type GroupOffset struct {
	Partition int32
	Offset    int64  // -1 if there is none
	Txn       string // the transaction that committed it, from the offset's metadata
}

// An OffsetFetch is the response to a request for stable offsets. Partitions with an error, such as
// UNSTABLE_OFFSET_COMMIT, are left out.
type OffsetFetch struct {
	EventsBefore int // how many of TxnHistory.Events were recorded before the request was sent
	Offsets      []GroupOffset
}

// NextOffsets returns the offsets that a transaction commits after it has copied inputs.
func NextOffsets(inputs []Input) map[int32]int64 {
	next := make(map[int32]int64)
	for _, in := range inputs {
		next[in.Partition] = max(next[in.Partition], in.Offset+1)
	}
	return next
}
