package txn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	keyVersion   = 0
	valueVersion = 1 // the newest, and the first with tagged fields

	// lastEpochTag is our tagged field for state.lastEpoch, an int16. Apache Kafka keeps that in
	// memory only, and so fences a producer whose retry reaches a new coordinator. The number is far
	// from those of Kafka, whose tools skip it.
	lastEpochTag = 10000

	// epochPerTxnVersion is the ClientTransactionVersion of a state with epochPerTxn.
	epochPerTxnVersion = 2
)

func encodeKey(id string) []byte {
	key := kmsg.TxnMetadataKey{Version: keyVersion, TransactionalID: id}
	return key.AppendTo(nil)
}

func encodeRecord(id string, s *state) runtime.Record {
	v := kmsg.NewTxnMetadataValue()
	v.Version, v.State, v.TimeoutMillis = valueVersion, s.status, s.timeoutMs
	v.ProducerID, v.ProducerEpoch = int64(s.producer.ID), int16(s.producer.Epoch)
	v.PreviousProducerID, v.NextProducerID = int64(s.previousID), int64(s.nextID)
	v.LastUpdateTimestamp, v.StartTimestamp = s.updateMs, s.startMs
	if s.nextID != ids.NoProducerID {
		v.NextProducerEpoch = 0
	}
	if s.epochPerTxn {
		v.ClientTransactionVersion = epochPerTxnVersion
	}
	if s.lastEpoch != ids.NoProducerEpoch {
		v.UnknownTags.Set(lastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(s.lastEpoch)))
	}
	if s.status != empty { // which has null
		v.Topics = []kmsg.TxnMetadataValueTopic{}
	}
	for topic, numbers := range ids.ByTopic(s.partitions) {
		v.Topics = append(v.Topics, kmsg.TxnMetadataValueTopic{Topic: topic, Partitions: numbers})
	}
	return runtime.Record{Key: encodeKey(id), Value: v.AppendTo(make([]byte, 0, valueBytesMax(s.partitions)))}
}

// valueBytesMax bounds the size of a value with these partitions, which are sorted.
func valueBytesMax(partitions []ids.TopicPartition) int {
	const fixedBytes, topicBytes, partitionBytes = 96, 8, 4
	n := fixedBytes + partitionBytes*len(partitions)
	for i, tp := range partitions {
		if i == 0 || tp.Topic != partitions[i-1].Topic {
			n += topicBytes + len(tp.Topic)
		}
	}
	return n
}

func decodeKey(key []byte) (id string, err error) {
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(key); err != nil {
		return "", fmt.Errorf("the key of %d bytes is invalid: %w", len(key), err)
	}
	if k.Version != keyVersion {
		return "", fmt.Errorf("the key has version %d, and this release knows only %d", k.Version, keyVersion)
	}
	return k.TransactionalID, nil
}

// decodeValue returns absent for a tombstone, and for the state Dead that precedes one in Kafka.
func decodeValue(value []byte) (state, error) {
	if value == nil {
		return absent, nil
	}
	v := kmsg.NewTxnMetadataValue()
	err := v.ReadFrom(value)
	switch {
	case v.Version < 0 || v.Version > valueVersion:
		return absent, fmt.Errorf("the value has version %d, and this release knows 0 to %d", v.Version, valueVersion)
	case err != nil:
		return absent, fmt.Errorf("the value of %d bytes is invalid: %w", len(value), err)
	case v.State == kmsg.TransactionStateDead:
		return absent, nil
	case v.State < empty || v.State > completeAbort || v.ProducerID < 0:
		return absent, fmt.Errorf("state %d of producer %d is invalid", v.State, v.ProducerID)
	}
	s := state{
		status: v.State, producer: Producer{ids.ProducerID(v.ProducerID), ids.ProducerEpoch(v.ProducerEpoch)},
		timeoutMs: v.TimeoutMillis, startMs: v.StartTimestamp, updateMs: v.LastUpdateTimestamp,
		previousID: ids.ProducerID(v.PreviousProducerID), nextID: ids.ProducerID(v.NextProducerID),
		epochPerTxn: v.ClientTransactionVersion >= epochPerTxnVersion,
	}
	if s.status == ongoing || s.prepared() {
		s.partitions = decodePartitions(v.Topics)
	}
	s.lastEpoch, err = decodeLastEpoch(&v.UnknownTags)
	return s, err
}

func decodePartitions(topics []kmsg.TxnMetadataValueTopic) (partitions []ids.TopicPartition) {
	for _, t := range topics {
		partitions = ids.AppendPartitions(partitions, t.Topic, t.Partitions)
	}
	slices.SortFunc(partitions, ids.TopicPartition.Compare)
	return slices.Compact(partitions)
}

func decodeLastEpoch(tags *kmsg.Tags) (epoch ids.ProducerEpoch, err error) {
	epoch = ids.NoProducerEpoch
	tags.Each(func(tag uint32, field []byte) {
		switch {
		case tag != lastEpochTag:
		case len(field) != 2:
			err = errors.New("the field of the last producer epoch is not 2 bytes long")
		default:
			epoch = ids.ProducerEpoch(binary.BigEndian.Uint16(field))
		}
	})
	return epoch, err
}
