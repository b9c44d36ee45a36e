package kclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BeginFirstTransaction fences all earlier producers with the client's transactional ID, waits until
// their last transaction has ended, and begins one.
func BeginFirstTransaction(ctx context.Context, client *kgo.Client) error {
	err := Retry(ctx, Transient, func() error {
		_, _, err := client.ProducerID(ctx)
		return err
	})
	if errors.Is(err, kerr.CoordinatorNotAvailable) {
		return fmt.Errorf("%w; check that the brokers' transaction.state.log.replication.factor does not exceed their number", err)
	}
	if err != nil {
		return err
	}
	return client.BeginTransaction()
}

// Commit commits the open transaction. The brokers must have acknowledged all its records.
func Commit(ctx context.Context, client *kgo.Client) error {
	// The client sends its first records to a topic before it notes the topic's partitions. If
	// EndTransaction comes in between, it finds that nothing was written, aborts and returns nil.
	// This call has nothing to abort, but waits for the lock that the client holds meanwhile.
	if err := client.AbortBufferedRecords(ctx); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}

// Fence ends the open transaction of a transactional ID and makes the brokers reject its producer.
func Fence(ctx context.Context, client *kgo.Client, transactionalID string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &transactionalID, 1000
	again := func(err error) bool { return Transient(err) || errors.Is(err, kerr.ConcurrentTransactions) }
	return Retry(ctx, again, func() error {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}
