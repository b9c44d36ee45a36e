package runtime

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// Ticket names a request until its reply. A shard may keep it and reply later, in the effects of
// another event; it replies to each once.
type Ticket uint64

// Shard is the pure state machine of one partition. The runtime calls it with one event
// at a time. It has no clock, lock, goroutine or file; times are what it is given.
type Shard interface {
	// Handle decides a request. The type of req is between the shard and who calls Runtime.Request.
	Handle(t Ticket, req any, now time.Time) Effects
	// Tick does what is due at now, of its own accord.
	Tick(now time.Time) Effects
	// Due returns when Tick wants to be called next; the zero time for never.
	Due() time.Time
	// Replay takes one record of the log that is in no transaction, in order: first those that were
	// there when the partition was loaded, then those of each event's effects, once they have been
	// appended. value is nil for a tombstone. The slices are the shard's to keep. timestamp is the
	// record's, in ms. An error says that the record cannot be what a broker wrote; Config.DataLoss
	// decides what happens then.
	Replay(key, value []byte, timestamp int64) error
	// Loaded is called once, when everything in the log has been replayed, before the first request.
	Loaded(now time.Time) Effects
}

// TransactionalShard is a Shard whose records may be part of a producer's transaction.
type TransactionalShard interface {
	Shard
	// ReplayPending is Replay for a record that counts only if the producer's transaction commits.
	ReplayPending(producer ids.ProducerID, key, value []byte) error
	// ReplayMarker ends the producer's transaction, which may have no record in this partition.
	ReplayMarker(producer ids.ProducerID, commit bool)
}

// Marker is the one request that the runtime handles itself, as a pointer: it appends the marker,
// replays it into the shard, and responds with nil once it is committed.
type Marker struct {
	record.EndTxnMarker
	EpochPerTxn bool // see log.TxnGuard
}

// Txn is the transaction that records are part of.
type Txn struct {
	ProducerID    ids.ProducerID
	ProducerEpoch ids.ProducerEpoch
	Guard         log.TxnGuard // taken before the transaction's coordinator was asked
}

// Effects is what an event wants to have done. The zero value wants nothing.
type Effects struct {
	// Records are appended together, in one batch, or not at all.
	Records []Record
	// Txn, if not nil, makes Records part of a transaction. The shard is a TransactionalShard.
	Txn *Txn
	// Replies go out once everything that the shard has replayed is committed. Where the append
	// failed they go out as its error.
	Replies []Reply
	// Sends go to Config.Send at the same moment, and are dropped if the append failed. The result
	// of each comes back to Handle with ticket 0.
	Sends []any
	// Applied, if not nil, changes what is in no record. It is called after the records have been replayed,
	// and not where the append failed.
	Applied func()

	marker *Marker // appended in place of Records
}

// Record is one record of an internal topic.
type Record struct {
	Key   []byte
	Value []byte // nil for a tombstone
}

// Reply answers the request of a ticket.
type Reply struct {
	To       Ticket
	Response any
}
