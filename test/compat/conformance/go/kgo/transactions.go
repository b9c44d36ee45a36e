package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/compat/conformance/go/conform"
)

func transact(ctx context.Context, args []string) error {
	bootstrap, topic := args[0], args[1]
	cl, err := dial(bootstrap, kgo.TransactionalID(topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, t := range conform.Transactions {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		if err := write(ctx, cl, topic, t.Records()); err != nil {
			return err
		}
		if err := cl.EndTransaction(ctx, kgo.TransactionEndTry(t.Commit)); err != nil {
			return err
		}
	}
	return nil
}

func committed(ctx context.Context, args []string) error {
	cl, err := dial(args[0], kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumePartitions(everyPartition(args[1], kgo.NewOffset().AtStart())))
	if err != nil {
		return err
	}
	defer cl.Close()
	return printRecords(ctx, cl, conform.LastPrefix, conform.TransactionRecords)
}
