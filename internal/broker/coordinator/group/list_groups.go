package group

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// classicType is the type of classic groups in ListGroups (KIP-848).
const classicType = "classic"

// listGroups lists the groups of the states (KIP-518) and types that are asked for, by name.
func (s *Shard) listGroups(r *ListGroups, now time.Time) []kmsg.ListGroupsResponseGroup {
	listed := []kmsg.ListGroupsResponseGroup{}
	for _, name := range s.groupNames() {
		entry := kmsg.NewListGroupsResponseGroup()
		entry.Group = name
		g := s.groups[name]
		status := g.status()
		entry.ProtocolType, entry.GroupState, entry.GroupType = g.protocolType(), string(status.state), status.kind
		if r.types.passes(entry.GroupType) && r.states.passes(entry.GroupState) {
			if last := g.lastRebalance(); last.Reason != "" && r.ShowsRebalance != nil && r.ShowsRebalance(name) {
				last.Attach(&entry.UnknownTags)
			}
			if r.ShowsGaps != nil {
				s.attachMissed(&entry, r.ShowsGaps, now)
			}
			listed = append(listed, entry)
		}
	}
	return listed
}

// attachMissed adds a group's gaps and unstarted partitions in the topics that shows allows.
func (s *Shard) attachMissed(entry *kmsg.ListGroupsResponseGroup, shows func(group, topic string) bool, now time.Time) {
	if gaps := s.listGaps(entry.Group, shows, now); len(gaps) > 0 {
		wire.AttachGaps(&entry.UnknownTags, gaps)
	}
	unstarted := slices.DeleteFunc(s.unstarted(entry.Group), func(tp ids.TopicPartition) bool { return !shows(entry.Group, tp.Topic) })
	if len(unstarted) > 0 {
		wire.AttachUnstarted(&entry.UnknownTags, unstarted)
	}
}

// filter is what values have to be, in lower case; empty for all.
type filter map[string]bool

func newFilter(values []string) filter {
	f := make(filter)
	for _, v := range values {
		f[strings.ToLower(strings.TrimSpace(v))] = true
	}
	return f
}

func (f filter) passes(value string) bool { return len(f) == 0 || f[strings.ToLower(value)] }
