package records

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/record"
)

// A Transaction is what has become of the transaction that a record was written in.
type Transaction string

// The outcomes.
const (
	NoTransaction Transaction = ""
	Committed     Transaction = "committed"
	Aborted       Transaction = "aborted"
	// Pending is that of a record at or after the start of an open transaction. Brokers reveal no
	// outcome there, not even of a transaction that has ended.
	Pending Transaction = "pending"
)

func transactionOf(f *kclient.Fetched, b record.Batch, aborted bool) Transaction {
	switch {
	case !b.Attributes().Transactional():
		return NoTransaction
	case aborted:
		return Aborted
	case f.Committed:
		return Committed
	}
	return Pending
}

// Transaction returns that of the last record that Next has returned.
func (s *Scan) Transaction() Transaction { return s.transaction }

// fetch always asks for committed records first, because only that response says which batches are
// aborted; it has their bytes too. If the scan wants all records, it asks again for the partitions in
// which an open transaction has kept the broker from returning any.
func (s *Scan) fetch(ctx context.Context, partitions []int32, asked map[int32]kmsg.FetchRequestTopicPartition) (map[int32]*kclient.Fetched, error) {
	results, err := s.fetchIsolated(ctx, partitions, asked, true)
	if err != nil || s.committed {
		return results, err
	}
	var blocked []int32
	for _, partition := range partitions {
		if f := results[partition]; f.Err == nil && f.StableEnd <= asked[partition].FetchOffset {
			blocked = append(blocked, partition)
		}
	}
	if len(blocked) == 0 {
		return results, nil
	}
	unstable, err := s.fetchIsolated(ctx, blocked, asked, false)
	maps.Copy(results, unstable)
	return results, err
}

func (s *Scan) fetchIsolated(ctx context.Context, partitions []int32, asked map[int32]kmsg.FetchRequestTopicPartition, committed bool) (map[int32]*kclient.Fetched, error) {
	replies, err := s.route.ask(ctx, transferTimeout, partitions, func(partitions []int32) kmsg.Request {
		return s.fetchRequest(partitions, asked, committed)
	})
	if err != nil {
		return nil, err
	}
	results := fetchResults(replies, committed)
	// Like every request on the shared connections, these outlive ctx.
	confirming, cancel := context.WithTimeout(context.WithoutCancel(ctx), offsetsTimeout)
	defer cancel()
	for partition, fetch := range asked {
		if f := results[partition]; f != nil && f.Err == nil {
			leader := s.route.Client.Broker(int(s.route.leaders[partition]))
			f.ConfirmEmpty(confirming, leader, s.route.topic, partition, fetch.FetchOffset)
		}
	}
	return results, nil
}

func isolationLevel(committed bool) int8 {
	if committed {
		return 1
	}
	return 0
}
