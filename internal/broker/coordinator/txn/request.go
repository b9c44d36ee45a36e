package txn

import (
	"errors"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Config is what a shard needs of the broker's configuration.
type Config struct {
	IDExpiration time.Duration // transactional.id.expiration.ms
	// MarkerWait is how long a request waits for the markers of the previous transaction before it
	// gets CONCURRENT_TRANSACTIONS (add.partitions.to.txn.retry.backoff.max.ms).
	MarkerWait time.Duration
}

// Producer is one incarnation of a transactional producer.
type Producer struct {
	ID    ids.ProducerID
	Epoch ids.ProducerEpoch
}

// NoProducer is the Producer of a request or response that has none.
var NoProducer = Producer{ids.NoProducerID, ids.NoProducerEpoch}

// ErrNeedsProducerID is the Result of a request that needs an unused producer id and brought none.
// The caller allocates one, sets Request.NewID and asks again; nothing has changed.
var ErrNeedsProducerID = errors.New("the request needs a new producer id")

// Request is what a producer, or a broker on its behalf, asks of its coordinator. The response is a
// Result.
type Request struct {
	TransactionalID string
	Producer        Producer       // NoProducer in the Init of a producer that starts
	NewID           ids.ProducerID // an unused producer id, or NoProducerID
	Op              Op
}

// Op is one of Init, Add, Verify and End.
type Op interface {
	// apply decides on the request in the state of its transactional id, which is not prepared.
	apply(s state, r *Request, in input) transition
}

// Init gives the transactional id to a new incarnation of its producer, and fences the one before.
type Init struct{ TimeoutMs int32 }

// Add adds partitions to the producer's transaction, and begins one if none is open.
type Add struct {
	Partitions  []ids.TopicPartition
	EpochPerTxn bool // the producer speaks transaction.version 2
}

// Verify finds the partitions that are not in the producer's open transaction.
type Verify struct{ Partitions []ids.TopicPartition }

// End commits or aborts the producer's transaction.
type End struct {
	Commit      bool
	EpochPerTxn bool // the producer speaks transaction.version 2 and gets its next epoch
}

// Result is the response to a Request.
type Result struct {
	Err      error                // a *kerr.Error, or ErrNeedsProducerID
	Producer Producer             // of Init and End: who the producer is from now on
	Missing  []ids.TopicPartition // of Verify
}

// Describe asks for the state of a transactional id. The response is a
// kmsg.DescribeTransactionsResponseTransactionState.
type Describe struct{ TransactionalID string }

// List asks for the transactional ids that pass every filter. The response is a
// []kmsg.ListTransactionsResponseTransactionState.
type List struct {
	States      map[kmsg.TransactionState]bool // nil for all
	ProducerIDs map[ids.ProducerID]bool        // nil for all
	OlderThanMs int64                          // since the transaction began; negative for all
	Pattern     *regexp.Regexp                 // nil for all
}

// Markers is what a shard sends: the markers that end a transaction. Whoever has written them to
// every partition gives the same pointer back to the shard.
type Markers struct {
	TransactionalID string
	Producer        Producer
	Commit          bool
	EpochPerTxn     bool                 // Producer.Epoch is above that of the transaction's batches
	Partitions      []ids.TopicPartition // sorted; not to be changed
	StartMs         int64                // when the transaction began
}
