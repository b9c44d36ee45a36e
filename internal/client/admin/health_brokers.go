package admin

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/base/prose"
)

const (
	startOne     = "start it, or check its log for why it cannot join the cluster"
	startSeveral = "start them, or check their logs for why they cannot join the cluster"
	// leftOut is for a node that is no voter, of which a client cannot tell whether it was one.
	leftOut = "; a voter that moldau quorum recover has given up as lost must not start with its old data"

	restoreQuorum = "start the nodes in controller.quorum.voters until a majority is up; " +
		"if a majority is lost for good, stop all nodes and run moldau quorum recover on a surviving controller"
)

func (h *Health) judgeQuorum(v *Cluster) {
	if !v.HasController() {
		what := "no active controller: topics cannot be changed, leaders cannot fail over, and metadata may be stale"
		if v.QuorumErr != nil {
			what += fmt.Sprintf(" (%v)", v.QuorumErr)
		}
		h.wrong(what, restoreQuorum)
		return
	}
	h.Controller, h.SilentVoters = v.Quorum.Leader, v.Quorum.silent()
	voters, silent := len(v.Quorum.Voters), len(h.SilentVoters)
	if silent == 0 {
		return
	}
	what, do := fmt.Sprintf("controller %d is unreachable", h.SilentVoters[0]), startOne
	if silent > 1 {
		what, do = fmt.Sprintf("controllers %s are unreachable", prose.Nodes(h.SilentVoters)), startSeveral
	}
	what += fmt.Sprintf(" (%d of %d voters are up)", voters-silent, voters)
	if silent >= (voters-1)/2 {
		what += "; one more failure loses the quorum"
	}
	h.wrong(what, do)
}

func (h *Health) judgeBrokers(v *Cluster) {
	var fenced, forgotten []int32
	for _, b := range v.Brokers() {
		switch {
		case b.State == BrokerUp:
			h.Brokers++
			continue
		case b.State == BrokerUnreachable:
			h.wrong(fmt.Sprintf("broker %d does not respond at %s, and without a controller nothing takes over its %s",
				b.ID, b.Address, prose.Count(b.Leads, "partition")), restoreQuorum)
		case b.State == BrokerMissing:
			forgotten = append(forgotten, b.ID)
		case b.Draining && b.Replicas == 0:
			h.wrong(fmt.Sprintf("broker %d is drained and stopped, but still registered", b.ID), v.StepsToRetire(b.ID))
		default:
			fenced = append(fenced, b.ID)
		}
		h.MissingBrokers = append(h.MissingBrokers, b.ID)
	}
	if len(fenced) > 0 {
		h.report(CheckProblem, nil, missingBrokers(v, fenced))
	}
	if len(forgotten) > 0 {
		h.wrong("brokers that are assigned replicas but are not registered: "+prose.Nodes(forgotten),
			"start them; if one is gone for good, run moldau cluster drain ID, or replace it by a node with the same node.id and empty log.dirs"+v.caution(forgotten))
	}
}

// judgeReach reports the brokers that the controller hears from, and this machine does not.
func (h *Health) judgeReach(v *Cluster) {
	for _, b := range v.dirs {
		if b.err != nil && v.HasController() {
			h.wrong(fmt.Sprintf("broker %d is up but did not respond (%v)", b.broker.NodeID, b.err),
				fmt.Sprintf("check that this machine can reach %s:%d, its advertised address", b.broker.Host, b.broker.Port))
		}
	}
}

func missingBrokers(v *Cluster, brokers []int32) Problem {
	p := Problem{fmt.Sprintf("broker %d is missing", brokers[0]), startOne}
	if len(brokers) > 1 {
		p = Problem{fmt.Sprintf("%d brokers are missing: %s", len(brokers), prose.Nodes(brokers)), startSeveral}
	}
	p.Do += v.caution(brokers)
	return p
}

// caution returns what to add to the advice to start brokers, if the quorum may have just been recovered.
func (v *Cluster) caution(brokers []int32) string {
	if v.rollbackUnconfirmed() && slices.ContainsFunc(brokers, func(id int32) bool { return !v.IsVoter(id) }) {
		return leftOut
	}
	return ""
}

// warnOfDrains reports the brokers that get no new replicas.
func (h *Health) warnOfDrains(v *Cluster) {
	for _, b := range v.Brokers() {
		cancel := fmt.Sprintf("; to keep it, run moldau cluster drain %d --cancel", b.ID)
		switch {
		case b.Draining && b.Replicas > 0:
			h.warn(fmt.Sprintf("broker %d is being drained, and still has %s", b.ID, prose.Count(b.Replicas, "replica")),
				"moldau partition moves says what the moves wait for"+cancel)
		case b.Draining && b.State == BrokerUp:
			h.warn(fmt.Sprintf("broker %d is drained, and gets no replicas", b.ID), "to retire it, "+v.StepsToRetire(b.ID)+cancel)
		}
	}
}

// warnOfBlockedMoves reports the moves whose new replicas are on brokers that cannot take them. It
// must follow judgeBrokers and checkDisks.
func (h *Health) warnOfBlockedMoves(v *Cluster) {
	waiting := make(map[int32][]TopicPartition) // by the broker of the new replica
	for _, t := range v.Topics {
		for _, p := range t.Partitions {
			for _, id := range Except(v.adding.Of(TopicName(t), p.Partition), p.ISR) {
				waiting[id] = append(waiting[id], TopicPartition{TopicName(t), p.Partition})
			}
		}
	}
	for _, b := range v.Brokers() {
		if why, moves := h.obstacle(b.ID), waiting[b.ID]; why != "" && len(moves) > 0 {
			h.warn(fmt.Sprintf("moving %s waits for broker %d, which %s", prose.FirstNames(moves), b.ID, why),
				"fix that broker, or cancel the moves; moldau partition moves lists them")
		}
	}
}

// warnOfHeldMoves reports the moves whose old replicas may have the last copy of uploaded records.
func (h *Health) warnOfHeldMoves(all []brokerDirs) {
	var moves []TopicPartition
	for _, b := range all {
		for _, r := range b.tiering.Replicas {
			if r.Leader && r.MoveWaits {
				moves = append(moves, TopicPartition{r.Topic, r.Partition})
			}
		}
	}
	if len(moves) > 0 {
		slices.SortFunc(moves, TopicPartition.Compare)
		h.warn(fmt.Sprintf("moving %s waits until the bucket is known to have the records of the old replicas", prose.FirstNames(moves)),
			"fix the problems of tiered storage, or cancel the moves; moldau partition moves lists them")
	}
}

// obstacle says why a broker cannot take a new replica, or is "".
func (h *Health) obstacle(broker int32) string {
	its := func(d TroubledDir) bool { return d.Broker == broker }
	switch {
	case slices.Contains(h.MissingBrokers, broker):
		return "is down"
	case slices.ContainsFunc(h.FullDirs, its):
		return "has a full disk"
	case slices.ContainsFunc(h.FailedDirs, its):
		return "has a failed data directory"
	}
	return ""
}
