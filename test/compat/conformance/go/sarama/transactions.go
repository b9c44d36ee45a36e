package main

import (
	"context"

	"github.com/IBM/sarama"

	"github.com/moldau/moldau/test/compat/conformance/go/conform"
)

func transact(_ context.Context, args []string) error {
	bootstrap, topic := args[0], args[1]
	c, err := config()
	if err != nil {
		return err
	}
	c.Producer.Transaction.ID = topic
	c.Producer.Idempotent = true
	c.Net.MaxOpenRequests = 1
	producer, err := sarama.NewAsyncProducer(conform.Addresses(bootstrap), c)
	if err != nil {
		return err
	}
	for _, t := range conform.Transactions {
		if err := producer.BeginTxn(); err != nil {
			return err
		}
		if err := write(producer, topic, t.Records()); err != nil {
			return err
		}
		end := producer.AbortTxn
		if t.Commit {
			end = producer.CommitTxn
		}
		if err := end(); err != nil {
			return err
		}
	}
	return producer.Close()
}

func committed(ctx context.Context, args []string) error {
	c, err := config()
	if err != nil {
		return err
	}
	c.Consumer.IsolationLevel = sarama.ReadCommitted
	cl, err := sarama.NewClient(conform.Addresses(args[0]), c)
	if err != nil {
		return err
	}
	r, err := open(cl, args[1], oldest)
	if err != nil {
		return err
	}
	defer r.close()
	return printRecords(ctx, r, conform.LastPrefix, conform.TransactionRecords)
}
