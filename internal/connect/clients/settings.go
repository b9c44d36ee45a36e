package clients

import (
	"fmt"
	"strconv"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// ConnectionSettings say how to reach a cluster.
var ConnectionSettings = connect.Settings{
	{Name: "bootstrap.servers", Type: connect.SettingList, Required: true, Doc: "Brokers to connect to first, as HOST:PORT."},
	{Name: "security.protocol", OneOf: clientsec.Protocols, Default: "PLAINTEXT", Doc: "The protocol of the brokers' listener."},
	{Name: "ssl.*", Doc: "The TLS settings of Kafka's clients, such as `ssl.truststore.certificates`."},
	{Name: "sasl.*", Doc: "The SASL settings of Kafka's clients, such as `sasl.mechanism` and `sasl.jaas.config`."},
	{Name: "client.rack", Doc: "The rack of this client, to read from a replica in it."},
}

// ProducerSettings tune a producer. It is always idempotent and waits for all in-sync replicas.
var ProducerSettings = connect.Settings{
	{Name: "compression.type", OneOf: []string{"none", "gzip", "snappy", "lz4", "zstd"}, Default: "none", Doc: "The codec of record batches."},
	{Name: "linger.ms", Type: connect.SettingInt, Default: "5", Check: between(0, 60_000), Doc: "How long a batch waits for more records."},
	{Name: "max.request.size", Type: connect.SettingInt, Check: between(1024, 96<<20),
		Doc: "The largest batch, and so the largest record, in bytes. By default the topic's max.message.bytes."},
	{Name: "buffer.memory", Type: connect.SettingLong, Default: "33554432", Check: between(1<<20, 1<<31-1),
		Doc: "How many bytes of records may wait for the brokers. No record can be larger."},
	{Name: "transaction.timeout.ms", Type: connect.SettingInt, Default: "60000", Check: connect.AtLeast(1000),
		Doc: "How long a transaction of an exactly-once source may stay open."},
}

// ConsumerSettings tune a consumer.
var ConsumerSettings = connect.Settings{
	{Name: "isolation.level", OneOf: []string{"read_committed", "read_uncommitted"}, Default: "read_committed",
		Doc: "Whether records of open and aborted transactions are read."},
	{Name: "auto.offset.reset", OneOf: []string{"earliest", "latest", "none"}, Default: "earliest",
		Doc: "Where a sink starts in the partitions that its topics have when it first reads them. It reads later partitions from their start."},
	{Name: "fetch.min.bytes", Type: connect.SettingInt, Default: "1", Check: connect.AtLeast(1), Doc: "How much data a fetch waits for."},
	{Name: "fetch.max.wait.ms", Type: connect.SettingInt, Default: "500", Check: connect.AtLeast(10), Doc: "How long a fetch waits for that."},
	{Name: "fetch.max.bytes", Type: connect.SettingInt, Default: "4194304", Check: between(1, 96<<20),
		Doc: "The most that one fetch returns, unless a single batch is larger."},
	{Name: "max.partition.fetch.bytes", Type: connect.SettingInt, Default: "1048576", Check: connect.AtLeast(1), Doc: "The same for one partition."},
	{Name: "max.poll.records", Type: connect.SettingInt, Default: "2000", Check: connect.AtLeast(1), Doc: "The most records in one batch of a task."},
}

// GroupSettings configure the consumer group of a sink.
var GroupSettings = connect.Settings{
	{Name: "group.id", Doc: "The consumer group. By default connect- and the connector's name."},
	{Name: "session.timeout.ms", Type: connect.SettingInt, Default: "10000", Check: connect.AtLeast(300),
		Doc: "How soon the partitions of a dead task go to others."},
	{Name: "max.poll.interval.ms", Type: connect.SettingInt, Default: "300000", Check: connect.AtLeast(100),
		Doc: "How long a rebalance waits for a task that is writing."},
}

func between(least, most int64) func(string) error {
	return func(value string) error {
		if n, _ := strconv.ParseInt(value, 10, 64); n < least || n > most {
			return fmt.Errorf("%s is out of range; it must be between %d and %d", value, least, most)
		}
		return nil
	}
}

// Prefixed returns the settings with prefix before their names.
func Prefixed(prefix string, settings connect.Settings) connect.Settings {
	prefixed := make(connect.Settings, len(settings))
	for i, s := range settings {
		s.Name = prefix + s.Name
		prefixed[i] = s
	}
	return prefixed
}
