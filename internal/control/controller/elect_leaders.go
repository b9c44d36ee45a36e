package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// The kinds of elections that a client may ask for.
const (
	electPreferred int8 = 0
	electUnclean   int8 = 1
)

// ElectLeaders decides on versions 0 to 2 (Java:
// ReplicationControlManager.electLeaders). No topics, as opposed to an empty list of
// them, stands for every partition; then those with nothing to elect are left out of
// the answer, though their topics are not. An election that is one of too many gets
// POLICY_VIOLATION.
func (c *Core) ElectLeaders(req *kmsg.ElectLeadersRequest) (*kmsg.ElectLeadersResponse, []metadata.Record) {
	resp := kmsg.NewPtrElectLeadersResponse()
	if req.Topics != nil && len(req.Topics) == 0 {
		return resp, nil
	}
	if req.ElectionType != electPreferred && req.ElectionType != electUnclean {
		return ElectLeadersRefused(req, refuse(kerr.InvalidRequest, "election type %d is neither 0 (preferred) nor 1 (unclean)", req.ElectionType)), nil
	}
	e := election{core: c, unclean: req.ElectionType == electUnclean, decided: make(map[*metadata.Partition]bool)}
	e.leaderRacks = c.settings().LeaderRacks
	if req.Topics == nil {
		for t := range c.pending.Topics() {
			resp.Topics = append(resp.Topics, e.all(t))
		}
		return resp, e.recs
	}
	for i := range req.Topics {
		asked := &req.Topics[i]
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = asked.Topic
		candidates := wire.Candidates(asked)
		for j, p := range asked.Partitions {
			if e.chosen = nil; candidates != nil && candidates[j] >= 0 {
				e.chosen = new(ids.NodeID(candidates[j]))
			}
			addElection(&out, p, e.named(asked.Topic, p), &e.messages)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, e.recs
}

// election is one request on its way.
type election struct {
	core        *Core
	unclean     bool
	leaderRacks []string
	chosen      *ids.NodeID // for the partition at hand, if the request names a candidate
	recs        []metadata.Record
	decided     map[*metadata.Partition]bool // those of recs
	messages    errorMessageBudget
}

func (e *election) all(t *metadata.Topic) kmsg.ElectLeadersResponseTopic {
	out := kmsg.NewElectLeadersResponseTopic()
	out.Topic = t.Name
	for i, p := range t.Partitions {
		if e.needed(p) {
			addElection(&out, int32(i), e.elect(t, int32(i)), &e.messages)
		}
	}
	return out
}

func (e *election) named(topic string, number int32) *Refusal {
	t, ok := e.core.pending.Topic(topic)
	if !ok {
		return refuse(kerr.UnknownTopicOrPartition, "the topic does not exist")
	}
	if number < 0 || int(number) >= len(t.Partitions) {
		return refuse(kerr.UnknownTopicOrPartition, "topic %q has no partition %d", topic, number)
	}
	return e.elect(t, number)
}

func (e *election) preferred(p *metadata.Partition) ids.NodeID {
	return e.core.byPreference(p.Replicas, e.leaderRacks)[0]
}

func (e *election) needed(p *metadata.Partition) bool {
	if e.unclean {
		return p.Leader == ids.NoNode
	}
	return p.Leader != e.preferred(p)
}

// elect decides on one partition that exists.
func (e *election) elect(t *metadata.Topic, number int32) *Refusal {
	p := t.Partitions[number]
	preferred := e.preferred(p)
	if !e.needed(p) || e.decided[p] {
		return refuse(kerr.ElectionNotNeeded, "partition %d of topic %q does not need an election", number, t.Name)
	}
	if !e.unclean && e.core.pending.InMaintenance(preferred) {
		return refuse(kerr.PreferredLeaderNotAvailable, "broker %d, preferred for partition %d of topic %q, is in maintenance mode", preferred, number, t.Name)
	}
	ch := e.core.change(t, p)
	ch.preferred, ch.unclean, ch.requested = !e.unclean, e.unclean, true
	ch.chosen = e.chosen
	if e.unclean {
		ch.acceptEmpty()
	}
	recs := ch.appendTo(nil, t, int(number))
	elected := len(recs) > 0 && recs[0].(*metadata.PartitionChangeRecord).Leader >= 0
	switch {
	case !elected && e.unclean && e.chosen != nil:
		return refuse(kerr.EligibleLeadersNotAvailable, "broker %d, chosen for partition %d of topic %q, is not an available replica", *e.chosen, number, t.Name)
	case !elected && e.unclean:
		return refuse(kerr.EligibleLeadersNotAvailable, "none of the replicas %v of partition %d of topic %q is available", p.Replicas, number, t.Name)
	case !elected:
		return refuse(kerr.PreferredLeaderNotAvailable, "broker %d, preferred for partition %d of topic %q, is not available or not in sync", preferred, number, t.Name)
	case len(e.recs) >= recordsMax:
		return refuseTooMany(len(e.recs) + 1)
	}
	e.recs = append(e.recs, recs...)
	e.decided[p] = true
	return nil
}

func addElection(t *kmsg.ElectLeadersResponseTopic, number int32, refusal *Refusal, messages *errorMessageBudget) {
	p := kmsg.NewElectLeadersResponseTopicPartition()
	p.Partition = number
	p.ErrorCode, p.ErrorMessage = messages.wire(refusal)
	t.Partitions = append(t.Partitions, p)
}

// ElectLeadersRefused answers a request and each of its partitions alike.
func ElectLeadersRefused(req *kmsg.ElectLeadersRequest, refusal *Refusal) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	resp.ErrorCode, _ = refusal.wire()
	var messages errorMessageBudget
	for i := range req.Topics {
		out := kmsg.NewElectLeadersResponseTopic()
		out.Topic = req.Topics[i].Topic
		for _, p := range req.Topics[i].Partitions {
			addElection(&out, p, refusal, &messages)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
