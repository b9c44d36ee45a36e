package config

import (
	"strconv"

	"github.com/moldau/moldau/internal/broker/coordinator/txn"
)

// TransactionsTopic is the topic of the transaction coordinator.
const TransactionsTopic = "__transaction_state"

// InternalTopic is how the topic of a coordinator is created.
type InternalTopic struct {
	Partitions        int32
	ReplicationFactor int16
	Configs           map[string]string
}

// OffsetsTopicLayout is how __consumer_offsets is created.
func (b *Broker) OffsetsTopicLayout() InternalTopic {
	return InternalTopic{b.OffsetsTopicPartitions, b.OffsetsTopicReplicationFactor, b.OffsetsTopicConfigs()}
}

// TransactionsTopicLayout is how __transaction_state is created.
// Java: TransactionStateManager.transactionTopicConfigs.
func (b *Broker) TransactionsTopicLayout() InternalTopic {
	return b.stateTopicLayout("transaction.state.log.", "uncompressed")
}

// stateTopicLayout reads the settings of a coordinator's topic.
func (b *Broker) stateTopicLayout(prefix, compression string) InternalTopic {
	number := func(name string) int64 { return b.values.floored(prefix + name) }
	return InternalTopic{
		Partitions:        int32(number("num.partitions")),
		ReplicationFactor: int16(number("replication.factor")),
		Configs: map[string]string{
			"cleanup.policy":                 "compact",
			"compression.type":               compression,
			"min.insync.replicas":            strconv.FormatInt(number("min.isr"), 10),
			"segment.bytes":                  strconv.FormatInt(number("segment.bytes"), 10),
			"unclean.leader.election.enable": "false",
		},
	}
}

func (b *Broker) resolveTransactions() {
	v := &b.values
	b.TransactionTimeoutMaxMs = int32(v.number("transaction.max.timeout.ms"))
	b.Transactions = txn.Config{
		IDExpiration: milliseconds(v.floored("transactional.id.expiration.ms")),
		MarkerWait:   max(milliseconds(v.number("add.partitions.to.txn.retry.backoff.max.ms")), 0),
	}
}
