package group

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// shareType is both the type and the protocol type of share groups.
const shareType = "share"

// shareGroup is a group whose members share partitions (KIP-932; Java: ShareGroup). Only replayed
// records change it, except for the soft fields.
type shareGroup struct {
	name         string
	epoch        int32
	metadataHash int64
	members      map[string]*shareMember // not changed once they are in here

	target      map[string]assignment // by member id
	targetEpoch int32
	targetMs    int64

	states shareStates

	seen    ids.Offset        // soft: 1 + the metadata offset up to which nothing needed to be done
	sending *ShareStateChange // soft: the one change that is at the share coordinator, or nil

	rebalanceNote
}

// shareMember is a value: whoever changes one copies it.
type shareMember struct {
	id                   string
	rackID               *string
	clientID, clientHost string
	topics               []string // in order
	epoch, previousEpoch int32
	assigned             assignment
}

// shareStates says of which partitions the share coordinator may have state. A partition is recorded
// here before its state is created, and until that is deleted, so that no state is ever orphaned.
type shareStates struct {
	initializing, initialized assignment
	deleting                  []ids.TopicID
	sightings                 sightings
}

func newShareGroup(name string) *shareGroup {
	return &shareGroup{name: name, epoch: firstEpoch, targetEpoch: firstEpoch, members: make(map[string]*shareMember), target: make(map[string]assignment)}
}

func (g *shareGroup) status() groupStatus {
	if g.isEmpty() {
		return groupStatus{shareType, stateEmpty, 0, g.epoch}
	}
	return groupStatus{shareType, stateStable, len(g.members), g.epoch}
}

func (g *shareGroup) isEmpty() bool        { return len(g.members) == 0 }
func (g *shareGroup) protocolType() string { return shareType }

// subscribed is only asked about committed offsets, which a share group does not have.
func (g *shareGroup) subscribed(string) (subscribed, known bool) { return false, false }

// retention: as in Kafka, a share group stays until it is deleted.
func (g *shareGroup) retention() (offsetRetention, bool) { return offsetRetention{}, false }

func (g *shareGroup) resume(s *Shard, ev *event) {
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		s.refreshShareSession(ev, g.name, id)
	}
}

func (g *shareGroup) expire(s *Shard, ev *event, key timerKey) {
	if g.members[key.member] != nil {
		s.refreshShareSession(ev, g.name, key.member) // to try again if the records cannot be written
		s.removeShareMember(ev, g, key.member, "its session expired")
	}
}

func (s *Shard) refreshShareSession(ev *event, group, member string) {
	s.timers.schedule(sessionKey(group, member), ev.now, int64(s.shareGroupConfig(group).sessionTimeoutMs))
}

// findShareGroup returns the share group of a name; with create, a new one that is not stored yet.
func (s *Shard) findShareGroup(name string, create bool) (*shareGroup, error) {
	switch g := s.share(name); {
	case g != nil:
		return g, nil
	case s.groups[name] != nil:
		return nil, refuse(kerr.GroupIDNotFound, fmt.Sprintf("Group %s is not a share group.", name))
	case create:
		return newShareGroup(name), nil
	}
	return nil, refuse(kerr.GroupIDNotFound, fmt.Sprintf("Share group %s not found.", name))
}

// membersWith returns the members in order of their ids, with m in place of the one with its id.
func (g *shareGroup) membersWith(m *shareMember) []*shareMember {
	members := maps.Clone(g.members)
	members[m.id] = m
	all := make([]*shareMember, 0, len(members))
	for _, id := range slices.Sorted(maps.Keys(members)) {
		all = append(all, members[id])
	}
	return all
}

// shareTopics returns the topics that any of the members subscribes to, in order.
func shareTopics(members []*shareMember) []string {
	var names []string
	for _, m := range members {
		names = append(names, m.topics...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// shareAssignor is the name that Kafka has for its one assignor of share groups.
const shareAssignor = "simple"

// sharedPairsMax bounds the pairs of a member and a partition in an assignment, so that it fits one
// batch. More are assigned only to give each member and each partition one.
const sharedPairsMax = 20_000

// assignShared gives every partition to all subscribers of its topic, so that no record waits for a
// busy member while another is idle. Beyond sharedPairsMax each partition has fewer members. It is not
// sticky: moving a partition neither stops nor repeats a record.
func assignShared(members []*shareMember, partitions assignment, img *metadata.Image) map[string]assignment {
	subscribers := make([][]*shareMember, len(partitions))
	subscribed := 0 // partitions
	for i, t := range partitions {
		if topic, ok := img.TopicByID(t.topic); ok {
			subscribers[i] = subscribersOf(topic.Name, members)
		}
		if len(subscribers[i]) > 0 {
			subscribed += len(t.partitions)
		}
	}
	target := make(map[string]assignment, len(members))
	dealt := 0
	for i, t := range partitions {
		if len(subscribers[i]) == 0 {
			continue
		}
		hands := make([][]int32, len(subscribers[i]))
		toCoverMembers := (len(hands) + len(t.partitions) - 1) / len(t.partitions)
		sharers := min(len(hands), max(toCoverMembers, sharedPairsMax/subscribed))
		for _, p := range t.partitions {
			for range sharers {
				hands[dealt%len(hands)] = append(hands[dealt%len(hands)], p)
				dealt++
			}
		}
		for j, m := range subscribers[i] {
			target[m.id] = append(target[m.id], topicPartitions{topic: t.topic, partitions: hands[j]})
		}
	}
	return target
}

func subscribersOf(topic string, members []*shareMember) []*shareMember {
	return slices.DeleteFunc(slices.Clone(members), func(m *shareMember) bool {
		_, subscribes := slices.BinarySearch(m.topics, topic)
		return !subscribes
	})
}
