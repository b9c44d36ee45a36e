package config

import (
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/coordinator/txn"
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

// TransactionsTopicLayout is how __transaction_state is created. Values below 1 count as 1: they
// were accepted before these settings had an effect.
// Java: TransactionStateManager.transactionTopicConfigs.
func (b *Broker) TransactionsTopicLayout() InternalTopic {
	atLeast := func(name string, least int64) int64 { return max(b.values.number(name), least) }
	return InternalTopic{
		Partitions:        int32(atLeast("transaction.state.log.num.partitions", 1)),
		ReplicationFactor: int16(atLeast("transaction.state.log.replication.factor", 1)),
		Configs: map[string]string{
			"cleanup.policy":                 "compact",
			"compression.type":               "uncompressed",
			"min.insync.replicas":            strconv.FormatInt(atLeast("transaction.state.log.min.isr", 1), 10),
			"segment.bytes":                  strconv.FormatInt(atLeast("transaction.state.log.segment.bytes", segmentBytesMin), 10),
			"unclean.leader.election.enable": "false",
		},
	}
}

func (b *Broker) resolveTransactions() {
	v := &b.values
	b.TransactionTimeoutMaxMs = int32(v.number("transaction.max.timeout.ms"))
	b.Transactions = txn.Config{
		IDExpiration: max(milliseconds(v.number("transactional.id.expiration.ms")), time.Millisecond),
		MarkerWait:   max(milliseconds(v.number("add.partitions.to.txn.retry.backoff.max.ms")), 0),
	}
}
