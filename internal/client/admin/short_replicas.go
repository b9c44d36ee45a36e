package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
)

// ShortReplicas is what a topic loses, beyond the records that its leaders have only in the bucket, if
// tiering is turned off: each partition then starts where its shortest in-sync replica does.
type ShortReplicas struct {
	Offsets int64   // that a leader has on disk, and an in-sync follower lacks
	Brokers []int32 // of the shortest followers, sorted
	// Unreported is the number of partitions with a follower that can be elected and has not reported.
	Unreported int
}

// String returns a clause that continues RemoteUsage.String, or "" if nothing more is lost.
func (s ShortReplicas) String() (text string) {
	if s.Offsets > 0 {
		text = fmt.Sprintf(", and the records at %s, which the leader has on disk but an in-sync replica on %s lacks",
			prose.Count(int(s.Offsets), "offset"), brokersText(s.Brokers))
	}
	if s.Unreported > 0 {
		text += fmt.Sprintf(", and perhaps more of %s whose replicas are not all reachable and in sync", prose.Count(s.Unreported, "partition"))
	}
	return text
}

// FindShortReplicas asks the in-sync replicas of a tiered topic what they have on disk.
func FindShortReplicas(ctx context.Context, client *kgo.Client, topic kmsg.MetadataResponseTopic) ShortReplicas {
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	topics := []kmsg.MetadataResponseTopic{topic}
	minISR, _ := describeMinISR(ctx, client, topics) // if it is unknown, any replica may be eligible
	held := make(map[int32]kadm.TopicsSet)
	for _, p := range topic.Partitions {
		for _, id := range p.ISR {
			addTo(held, id, TopicName(topic), p.Partition)
		}
	}
	sizes, _ := askForSizes(ctx, client, held)
	return countShortReplicas(topic, minISR[TopicName(topic)], sizes)
}

// countShortReplicas takes the sizes by broker. minISR is 0 if it is unknown.
func countShortReplicas(topic kmsg.MetadataResponseTopic, minISR int, sizes map[int32]map[TopicPartition]Size) (short ShortReplicas) {
	for _, p := range topic.Partitions {
		at := TopicPartition{TopicName(topic), p.Partition}
		leader := sizes[p.Leader][at].Tiering
		if leader == nil {
			continue // RemoteUsage counts it as unreported
		}
		// Below min.insync.replicas, replicas that are out of sync stay eligible.
		unreported := len(p.ISR) < len(p.Replicas) && (minISR == 0 || len(p.ISR) < minISR)
		shortest := p.Leader
		start := leader.LocalStartOffset
		for _, id := range p.ISR {
			t := sizes[id][at].Tiering
			unreported = unreported || t == nil
			if t != nil && t.LocalStartOffset > start {
				shortest = id
				start = t.LocalStartOffset
			}
		}
		if unreported {
			short.Unreported++
		}
		if shortest != p.Leader {
			short.Offsets += start - leader.LocalStartOffset
			short.Brokers = append(short.Brokers, shortest)
		}
	}
	slices.Sort(short.Brokers)
	short.Brokers = slices.Compact(short.Brokers)
	return short
}
