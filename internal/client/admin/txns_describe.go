package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ListedTxn is a transactional id with the state of its latest transaction.
type ListedTxn struct {
	TransactionalID string `json:"transactional_id"`
	State           string `json:"state" doc:"Kafka's name, such as Ongoing or CompleteCommit."`
	ProducerID      int64  `json:"producer_id"`
	Coordinator     int32  `json:"coordinator"`
}

// Txn is a transactional id as its coordinator describes it.
type Txn struct {
	ListedTxn
	ProducerEpoch int16            `json:"producer_epoch"`
	TimeoutMs     int32            `json:"timeout_ms"`
	StartMs       int64            `json:"start_timestamp_ms" doc:"Of the latest transaction; -1 for none."`
	Partitions    []TopicPartition `json:"partitions"`
}

// NewTxn converts kadm's description.
func NewTxn(t kadm.DescribedTransaction) Txn {
	d := Txn{ListedTxn{t.TxnID, t.State, t.ProducerID, t.Coordinator}, t.ProducerEpoch, t.TimeoutMillis, t.StartTimestamp, []TopicPartition{}}
	t.Topics.Each(func(topic string, partition int32) {
		d.Partitions = append(d.Partitions, TopicPartition{topic, partition})
	})
	slices.SortFunc(d.Partitions, TopicPartition.Compare)
	return d
}

// DescribeTxns returns the transactional ids that the client may describe, sorted. With an error, it
// returns those of the coordinators that respond.
func DescribeTxns(ctx context.Context, client *kgo.Client) ([]Txn, error) {
	adm := kadm.NewClient(client)
	listed, listErr := ListTxns(ctx, client)
	if listErr != nil {
		listed, _ = adm.ListTransactions(ctx, nil, nil) // listErr says what is missing
	}
	txns := []Txn{}
	var cause error
	for batch := range slices.Chunk(listed.TransactionalIDs(), txnBatch) {
		described, err := adm.DescribeTransactions(ctx, batch...)
		cause = cmp.Or(cause, err)
		for _, t := range described.Sorted() {
			if t.Err == nil {
				txns = append(txns, NewTxn(t))
			} else if !errors.Is(t.Err, kerr.TransactionalIDNotFound) {
				cause = cmp.Or(cause, t.Err)
			}
		}
	}
	if cause != nil {
		cause = fmt.Errorf("cannot describe all transactions: %w", cause)
	}
	return txns, errors.Join(listErr, cause)
}
