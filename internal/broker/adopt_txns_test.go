package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

// stateDir is the only partition of the __transaction_state that kafkaLeftovers makes.
const stateDir = "/data/" + config.TransactionsTopic + "-0"

// txnState is a record of the transactional id x, whose producer 7 has just written to t-0.
func txnState(state kmsg.TransactionState, epoch, txnVersion int16) kmsg.TxnMetadataValue {
	v := kmsg.NewTxnMetadataValue()
	v.Version, v.State, v.ProducerID, v.ProducerEpoch, v.ClientTransactionVersion = 1, state, 7, epoch, txnVersion
	v.TimeoutMillis, v.StartTimestamp, v.LastUpdateTimestamp = 900_000, time.Now().UnixMilli(), time.Now().UnixMilli()
	v.Topics = []kmsg.TxnMetadataValueTopic{{Topic: "t", Partitions: []int32{0}}}
	return v
}

// kafkaLeftovers returns a disk with the directories of t-0, in which producer 7 has a transaction
// open in epoch 2, and of a __transaction_state with these records.
func kafkaLeftovers(t *testing.T, states ...kmsg.TxnMetadataValue) vfs.FS {
	t.Helper()
	disk := vfs.NewMem()
	from := started(t, disk)
	now := time.Now().UnixMilli()
	open, history := record.NewBuilder(), record.NewBuilder()
	open.ProducerID, open.ProducerEpoch, open.BaseSequence, open.Transactional = 7, 2, 0, true
	open.Append(now, nil, []byte("open"))
	for _, v := range states {
		history.Append(now, (&kmsg.TxnMetadataKey{TransactionalID: "x"}).AppendTo(nil), v.AppendTo(nil))
	}
	// The records get their topic's name only afterwards, so that no coordinator acts on them here.
	for topic, batch := range map[string]record.Batch{"t": open.MustBuild(), "state": history.MustBuild()} {
		createTopic(t, from, topic, 1)
		if _, err := from.store.Log(ids.TopicPartition{Topic: topic}).AppendAsLeader(batch, 0); err != nil {
			t.Fatal(err)
		}
	}
	stopped(t, from)
	forgetCluster(t, disk)
	if err := disk.Rename("/data/state-0", stateDir); err != nil {
		t.Fatal(err)
	}
	return disk
}

// fate returns what became of the transaction in t-0.
func fate(t *testing.T, b *Broker) string {
	t.Helper()
	l := b.store.Log(ids.TopicPartition{Topic: "t"})
	if l.ActiveProducers()[0].CurrentTxnFirstOffset >= 0 {
		return "open"
	}
	aborted, err := l.AbortedTxns(0, l.EndOffset())
	if err != nil {
		t.Fatal(err)
	}
	if len(aborted) > 0 {
		return "aborted"
	}
	return "committed"
}

func TestAdoptionFollowsTheTransactionLog(t *testing.T) {
	t.Parallel()
	const ongoing, commit, abort = kmsg.TransactionStateOngoing, kmsg.TransactionStatePrepareCommit, kmsg.TransactionStatePrepareAbort
	type states = []kmsg.TxnMetadataValue
	elsewhere, expired := txnState(commit, 2, 0), txnState(ongoing, 2, 0)
	elsewhere.Topics[0].Topic, expired.StartTimestamp = "u", 1
	for name, c := range map[string]struct {
		history    states
		stateFirst bool // __transaction_state is adopted before t is copied
		want       string
	}{
		"committing":                     {states{txnState(ongoing, 2, 0), txnState(commit, 2, 0)}, false, "committed"},
		"committing with a new epoch":    {states{txnState(commit, 3, 2)}, false, "committed"},
		"completed without the topic":    {states{txnState(commit, 3, 2), txnState(kmsg.TransactionStateCompleteCommit, 3, 2)}, true, "committed"},
		"committing before the topic":    {states{txnState(commit, 2, 0)}, true, "committed"},
		"aborting":                       {states{txnState(commit, 2, 0), txnState(abort, 2, 0)}, false, "aborted"},
		"an earlier one was committed":   {states{txnState(commit, 2, 2), txnState(kmsg.TransactionStateCompleteCommit, 2, 2)}, false, "aborted"},
		"another topic's is committing":  {states{elsewhere}, false, "aborted"},
		"its producer may still commit":  {states{txnState(commit, 2, 0), txnState(ongoing, 2, 0)}, false, "open"},
		"timed out before the topic was": {states{expired}, true, "aborted"},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				disk := kafkaLeftovers(t, c.history...)
				if c.stateFirst {
					if err := errors.Join(disk.Rename("/data/t-0", "/t-0"), adopt(t, disk), disk.Rename("/t-0", "/data/t-0")); err != nil {
						t.Fatal(err)
					}
				}
				if err := adopt(t, disk); err != nil {
					t.Fatal(err)
				}
				to := started(t, disk)
				defer stopped(t, to)
				if got := fate(t, to); got != c.want {
					t.Errorf("the transaction is %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestAdoptedTransactionalProducerIDsAreNotReused(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		idle := txnState(kmsg.TransactionStateEmpty, 0, 2)
		idle.ProducerID, idle.NextProducerID = 5000, 6000
		disk := kafkaLeftovers(t, idle)
		if err := adopt(t, disk); err != nil {
			t.Fatal(err)
		}
		to := started(t, disk)
		defer stopped(t, to)
		client := clientOf(t, to)
		defer client.Close()
		if id, _, err := client.ProducerID(t.Context()); err != nil || id <= 6000 {
			t.Errorf("a new producer got id %d, %v", id, err)
		}
	})
}

// Nothing is aborted or registered while the record that commits it may be among those missing.
func TestAdoptionNeedsTheWholeTransactionLog(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		invalid := txnState(kmsg.TransactionStatePrepareCommit, 2, 0)
		invalid.Version = 9
		if err := adopt(t, kafkaLeftovers(t, invalid)); err == nil || !strings.Contains(err.Error(), "partition 0 cannot be read") {
			t.Errorf("with an invalid record: %v", err)
		}
		disk := kafkaLeftovers(t, txnState(kmsg.TransactionStatePrepareCommit, 2, 0))
		other := strings.TrimSuffix(stateDir, "0") + "1"
		if err := errors.Join(disk.Rename(stateDir, other), adopt(t, disk)); err == nil || !strings.Contains(err.Error(), "a partition below 1 is missing") {
			t.Errorf("without partition 0: %v", err)
		}
		if err := errors.Join(disk.Rename(other, stateDir), adopt(t, disk)); err != nil {
			t.Fatal(err)
		}
		to := started(t, disk)
		defer stopped(t, to)
		if got := fate(t, to); got != "committed" {
			t.Errorf("the transaction is %s", got)
		}
	})
}
