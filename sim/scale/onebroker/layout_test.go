package onebroker

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	self         ids.NodeID = 0 // the real broker
	controllerID ids.NodeID = 1000

	clusterID          = "b25lLWJyb2tlci1vZi0yMA"
	standInEpoch       = 1
	brokerPort         = 9092
	partitionsPerTopic = 10
	offsetsPartitions  = 50
)

var offsetsTopicID = ids.TopicID{0: 0xff}

// A layout computes where partitions are, so that only the broker holds an image. Partitions are
// indexed across all topics.
type layout struct{ brokers, topics int }

func (l layout) partitions() int { return l.topics * partitionsPerTopic }

// hostOf returns a host of the simulated network. On loopback, nodes need no secret.
func hostOf(node ids.NodeID) string { return fmt.Sprintf("127.1.%d.%d", node/256, node%256) }

func addressOf(node ids.NodeID) string { return fmt.Sprint(hostOf(node), ":", brokerPort) }
func topicName(topic int) string       { return fmt.Sprintf("events-%06d", topic) }

func topicNumber(name string) int {
	topic, _ := strconv.Atoi(strings.TrimPrefix(name, "events-"))
	return topic
}

func topicID(topic int) ids.TopicID {
	id := ids.TopicID{0: 1}
	binary.LittleEndian.PutUint64(id[8:], uint64(topic))
	return id
}

// replicas returns three brokers, the leader first. Each broker shares partitions with every other.
func (l layout) replicas(index int) []ids.NodeID {
	leader, round := index%l.brokers, index/l.brokers
	follower := func(shift int) ids.NodeID { return ids.NodeID((leader + 1 + shift%(l.brokers-1)) % l.brokers) }
	return []ids.NodeID{ids.NodeID(leader), follower(round), follower(round + l.brokers/2)}
}

// founding returns the records of the cluster without topics, and without the real broker.
func (l layout) founding() []metadata.Record {
	records := []metadata.Record{&metadata.ClusterRecord{ClusterID: clusterID}}
	for _, f := range metadata.SupportedFeatures() {
		records = append(records, &metadata.FeatureLevelRecord{Name: f.Name, FeatureLevel: f.Max})
	}
	for node := range l.others() {
		records = append(records, &metadata.RegisterBrokerRecord{BrokerID: node, BrokerEpoch: standInEpoch, Endpoints: endpointsOf(node)})
	}
	return append(records, &metadata.TimelineRecord{Position: metadata.Position{Timeline: 1, ID: ids.NewUUID()}})
}

func (l layout) others() iter.Seq[ids.NodeID] {
	return func(yield func(ids.NodeID) bool) {
		for node := self + 1; int(node) < l.brokers; node++ {
			if !yield(node) {
				return
			}
		}
	}
}

func endpointsOf(node ids.NodeID) []metadata.Endpoint {
	return []metadata.Endpoint{{Listener: "PLAINTEXT", Host: hostOf(node), Port: brokerPort}}
}

func (l layout) creation(topic int) []metadata.Record {
	records := []metadata.Record{&metadata.TopicRecord{Name: topicName(topic), TopicID: topicID(topic)}}
	for number := range partitionsPerTopic {
		records = append(records, newPartition(topicID(topic), number, l.replicas(topic*partitionsPerTopic+number)))
	}
	return records
}

// offsetsTopic makes the real broker the coordinator of every group.
func offsetsTopic() []metadata.Record {
	records := []metadata.Record{&metadata.TopicRecord{Name: config.OffsetsTopic, TopicID: offsetsTopicID}}
	for number := range offsetsPartitions {
		records = append(records, newPartition(offsetsTopicID, number, []ids.NodeID{self}))
	}
	return records
}

func newPartition(topic ids.TopicID, number int, replicas []ids.NodeID) metadata.Record {
	p := metadata.Partition{Replicas: replicas, ISR: replicas, Leader: replicas[0], Directories: make([]ids.DirectoryID, len(replicas))}
	return &metadata.PartitionRecord{TopicID: topic, PartitionID: int32(number), Partition: p}
}

func isrChange(index int, isr []ids.NodeID) *metadata.PartitionChangeRecord {
	return &metadata.PartitionChangeRecord{
		TopicID:     topicID(index / partitionsPerTopic),
		PartitionID: int32(index % partitionsPerTopic),
		Leader:      metadata.NoLeaderChange,
		ISR:         isr,
	}
}

// failure returns the records that fence a broker.
func (l layout) failure(node ids.NodeID) []metadata.Record {
	records := []metadata.Record{&metadata.BrokerChangeRecord{BrokerID: node, BrokerEpoch: standInEpoch, Fenced: true}}
	for index := range l.partitions() {
		replicas := l.replicas(index)
		at := slices.Index(replicas, node)
		if at < 0 {
			continue
		}
		change := isrChange(index, slices.Delete(replicas, at, at+1))
		if at == 0 {
			change.Leader = change.ISR[0]
		}
		records = append(records, change)
	}
	return records
}
