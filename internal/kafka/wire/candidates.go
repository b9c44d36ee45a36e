package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SetCandidates names, for each partition of a topic in an ElectLeaders request and in their order,
// the broker that an unclean election is to elect.
func SetCandidates(topic *kmsg.ElectLeadersRequestTopic, brokers []int32) {
	topic.UnknownTags.Set(candidatesTag, appendList(newExtension(), brokers, kbin.AppendInt32))
}

// Candidates returns what SetCandidates has set, or nil unless that is one broker for each partition.
func Candidates(topic *kmsg.ElectLeadersRequestTopic) []int32 {
	r, ok := openExtension(&topic.UnknownTags, candidatesTag)
	if !ok {
		return nil
	}
	brokers := readList(r, len(topic.Partitions), r.Int32)
	if !r.Ok() || len(brokers) != len(topic.Partitions) {
		return nil
	}
	return brokers
}
