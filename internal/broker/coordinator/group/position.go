package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// A Position is a committed offset, as a record of __consumer_offsets has it.
type Position struct {
	Group string
	ids.TopicPartition
	TopicID     ids.TopicID // zero if the record has none
	Offset      ids.Offset
	LeaderEpoch ids.LeaderEpoch // of the last record that was read, or NoLeaderEpoch
}

// DecodePosition returns false for a record that is not an intact offset commit.
func DecodePosition(key, value []byte) (Position, bool) {
	decoded, _ := decodeKey(key) // nil after an error
	k, ok := decoded.(*kmsg.OffsetCommitKey)
	if !ok {
		return Position{}, false
	}
	v, err := decodeOffsetValue(value)
	if err != nil {
		return Position{}, false
	}
	return Position{
		Group:          k.Group,
		TopicPartition: ids.TopicPartition{Topic: k.Topic, Partition: k.Partition},
		TopicID:        v.TopicID,
		Offset:         ids.Offset(v.Offset),
		LeaderEpoch:    ids.LeaderEpoch(v.LeaderEpoch),
	}, true
}
