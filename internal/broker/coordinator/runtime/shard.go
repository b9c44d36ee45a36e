package runtime

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// Ticket identifies a request until the shard replies to it. A shard may keep a ticket and reply in
// the effects of a later event. It must reply to each ticket exactly once.
type Ticket uint64

// Shard is the state machine of one partition of a coordinator's topic. It is pure: it has no
// clock, lock, goroutine or file, and is given the time with each event. The runtime calls one
// method at a time. Java: CoordinatorShard.
//
// Handle, Tick and Loaded decide what should happen, and return it as Effects. Only Replay may
// change state that is stored in the log. Loading and normal operation thus share one code path,
// and a failed append leaves nothing to undo.
type Shard interface {
	// Handle decides the outcome of a request. The runtime does not interpret req.
	Handle(t Ticket, req any, now time.Time) Effects
	// Tick performs the time-driven work that is due at now.
	Tick(now time.Time) Effects
	// Due returns when Tick should be called next, or the zero time for never.
	Due() time.Time
	// Replay applies one non-transactional record. It is called in log order: first for the records
	// found at load, and then for those of each event once they are appended. value is nil for a
	// tombstone. The shard may retain both slices. timestamp is the record's, in milliseconds. An
	// error means that the record is invalid; Config.DataLoss decides what happens then.
	Replay(key, value []byte, timestamp int64) error
	// Loaded is called once, after the whole log has been replayed and before the first request.
	Loaded(now time.Time) Effects
}

// TransactionalShard is a Shard whose records may be part of a producer's transaction.
type TransactionalShard interface {
	Shard
	// ReplayPending is Replay for a record that takes effect only if the producer's transaction
	// commits.
	ReplayPending(producer ids.ProducerID, key, value []byte) error
	// ReplayMarker ends the producer's transaction, which may have no record in this partition.
	ReplayMarker(producer ids.ProducerID, commit bool)
}

// Marker is a request to write a transaction marker. The runtime handles a *Marker itself: it
// appends the marker, replays it into the shard, and responds with nil once it is committed.
type Marker struct {
	record.EndTxnMarker
	EpochPerTxn bool // see log.TxnGuard
}

// Txn is the transaction that records are part of.
type Txn struct {
	ProducerID    ids.ProducerID
	ProducerEpoch ids.ProducerEpoch
	Guard         log.TxnGuard // obtained before the transaction was verified with its coordinator
}

// Effects is what a shard asks the runtime to do after an event. The zero value does nothing.
type Effects struct {
	// Records are appended atomically, in one batch.
	Records []Record
	// Txn, if not nil, makes Records part of a transaction. The shard must be a TransactionalShard.
	Txn *Txn
	// Replies are delivered once everything that the shard has replayed is committed. If the append
	// fails, their requests get its error instead.
	Replies []Reply
	// Sends go to Config.Send at the same moment, and are dropped if the append failed. The result
	// of each comes back to Handle with ticket 0.
	Sends []any
	// Applied, if not nil, updates state that is not stored in records. It is called after the
	// records have been replayed, and not at all if the append failed.
	Applied func()

	marker *Marker // appended in place of Records
}

// Record is one record of an internal topic.
type Record struct {
	Key   []byte
	Value []byte // nil for a tombstone
}

// Reply is the response to the request with a given ticket.
type Reply struct {
	To       Ticket
	Response any
}
