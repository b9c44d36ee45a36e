package main

import (
	"context"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"github.com/moldau/moldau/test/compat/conformance/go/conform"
)

func transact(ctx context.Context, args []string) error {
	bootstrap, topic := args[0], args[1]
	producer, err := kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": bootstrap, "transactional.id": topic})
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := producer.InitTransactions(ctx); err != nil {
		return err
	}
	for _, t := range conform.Transactions {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		if err := write(producer, topic, t.Records()); err != nil {
			return err
		}
		end := producer.AbortTransaction
		if t.Commit {
			end = producer.CommitTransaction
		}
		if err := end(ctx); err != nil {
			return err
		}
	}
	return nil
}

// committed relies on librdkafka's default isolation level, which is read_committed.
func committed(ctx context.Context, args []string) error {
	c, err := newConsumer(args[0], "unused", "classic")
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Assign(everyPartition(args[1], from(kafka.OffsetBeginning))); err != nil {
		return err
	}
	return printRecords(ctx, c, conform.LastPrefix, conform.TransactionRecords)
}
