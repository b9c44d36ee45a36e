package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
)

// describeShareGroups: v1. The authorized operations are the caller's to fill in.
func (s *Shard) describeShareGroups(m *kmsg.ShareGroupDescribeRequest) *kmsg.ShareGroupDescribeResponse {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	resp.Version = m.Version
	for _, name := range m.GroupIDs {
		resp.Groups = append(resp.Groups, s.describeShareGroup(name))
	}
	return resp
}

func (s *Shard) describeShareGroup(name string) kmsg.ShareGroupDescribeResponseGroup {
	resp := kmsg.NewShareGroupDescribeResponseGroup()
	resp.GroupID = name
	g, err := s.findShareGroup(name, false)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), errorMessage(err)
		return resp
	}
	resp.GroupState, resp.GroupEpoch, resp.AssignmentEpoch, resp.Assignor = string(g.status().state), g.epoch, g.targetEpoch, shareAssignor
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		m := g.members[id]
		described := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: id, RackID: m.rackID, MemberEpoch: m.epoch, ClientID: m.clientID, ClientHost: m.clientHost, SubscribedTopicNames: m.topics,
		}
		for _, t := range s.describeAssignment(m.assigned).TopicPartitions {
			described.Assignment.TopicPartitions = append(described.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions})
		}
		resp.Members = append(resp.Members, described)
	}
	return resp
}

// SharePartitions asks for the partitions of a share group. The reply is a ShareKeys, which is empty
// if there is no such group.
type SharePartitions struct{ Group string }

// ShareKeys are the partitions of a share group. In each list those of a topic are adjacent and in order.
type ShareKeys struct {
	Initialized []share.Key // those that have state
	Unstarted   []share.Key // those that will begin at offset 0 when the group has a member again
}

func (s *Shard) sharePartitions(name string) (keys ShareKeys) {
	g := s.share(name)
	if g == nil {
		return keys
	}
	keys.Initialized = shareKeys(name, g.states.initialized)
	if g.isEmpty() {
		keys.Unstarted = g.unstarted(s.image())
	}
	return keys
}

func shareKeys(group string, partitions assignment) (keys []share.Key) {
	for _, t := range partitions {
		for _, p := range t.partitions {
			keys = append(keys, share.Key{Group: group, Topic: t.topic, Partition: p})
		}
	}
	return keys
}

// AppendShareGroups appends the names of the shard's share groups.
func (s *Shard) AppendShareGroups(names []string) []string {
	for name := range s.groups {
		if s.share(name) != nil {
			names = append(names, name)
		}
	}
	return names
}
