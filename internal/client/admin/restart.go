package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
)

// RestartCheck is the result of CheckRestart. The partitions are shown as they are now.
type RestartCheck struct {
	Safe          bool                `json:"safe"`
	Nodes         []int32             `json:"nodes"`
	LosesQuorum   bool                `json:"loses_quorum"`
	WithoutLeader []TroubledPartition `json:"without_leader"`
	UnderMinISR   []TroubledPartition `json:"under_min_isr"`
	Problems      []Problem           `json:"problems"`
}

// CheckRestart reports whether nodes can be stopped now, all at once.
func CheckRestart(ctx context.Context, client *kgo.Client, bootstrap kmsg.Requestor, nodes []int32) (*RestartCheck, error) {
	v, minISR, err := inspect(ctx, client, bootstrap)
	if err != nil {
		return nil, err
	}
	v.dirs = describeDirs(ctx, client, v.Members, nil)
	return checkRestart(v, minISR, nodes)
}

// checkRestart works out what stopping nodes would cost.
func checkRestart(v *Cluster, minISR map[string]int, nodes []int32) (*RestartCheck, error) {
	var known []int32
	gone := slices.Clone(nodes) // the nodes that would be down
	for _, b := range v.Brokers() {
		if known = append(known, b.ID); b.State != BrokerUp {
			gone = append(gone, b.ID)
		}
	}
	for _, id := range Except(nodes, known) {
		if v.Quorum != nil && !v.IsVoter(id) {
			return nil, fmt.Errorf("node %d is neither a broker nor a voter; moldau cluster brokers and moldau quorum status list them", id)
		}
	}
	for _, b := range v.dirs {
		if b.err != nil { // it may have died so recently that it is still listed as in sync
			gone = append(gone, b.broker.NodeID)
		}
	}
	c := &RestartCheck{Nodes: nodes, WithoutLeader: []TroubledPartition{}, UnderMinISR: []TroubledPartition{}, Problems: []Problem{}}
	c.checkQuorum(v, gone)
	c.checkPartitions(v, minISR, gone)
	c.Safe = len(c.Problems) == 0
	return c, nil
}

func (c *RestartCheck) checkQuorum(v *Cluster, gone []int32) {
	if v.Quorum == nil || v.Quorum.Leader < 0 {
		c.Problems = append(c.Problems, Problem{"there is no active controller, so leaders cannot fail over", "run moldau cluster health"})
		return
	}
	var voters []int32
	for _, n := range v.Quorum.Voters {
		voters = append(voters, n.ID)
	}
	left, majority := Except(voters, slices.Concat(gone, v.Quorum.silent())), len(voters)/2+1
	if c.LosesQuorum = Overlap(voters, c.Nodes) && len(left) < majority; !c.LosesQuorum {
		return
	}
	do := "stop fewer voters at a time; a quorum needs three voters to outlast the loss of one"
	if down := Except(voters, slices.Concat(left, c.Nodes)); len(down) > 0 {
		do = "first start the voters that are down: " + prose.Nodes(down)
	}
	what := fmt.Sprintf("the controller quorum would have %d of %d voters, and it needs %d", len(left), len(voters), majority)
	c.Problems = append(c.Problems, Problem{what, do})
}

func (c *RestartCheck) checkPartitions(v *Cluster, minISR map[string]int, gone []int32) {
	waitingHelps := true
	for _, t := range v.Topics {
		for _, p := range t.Partitions {
			name := TopicName(t)
			// Brokers cap min.insync.replicas at the replication factor from before any move.
			need := max(1, min(minISR[name], len(Except(p.Replicas, v.adding.Of(name, p.Partition)))))
			left := len(Except(p.ISR, gone))
			if !Overlap(p.ISR, c.Nodes) || left >= need {
				continue
			}
			list := &c.UnderMinISR
			if left == 0 {
				list = &c.WithoutLeader
			}
			*list = append(*list, TroubledPartition{name, p.Partition, p.Leader, p.Replicas, p.ISR, need})
			waitingHelps = waitingHelps && len(Except(p.Replicas, c.Nodes)) >= need
		}
	}
	do := "wait until the other replicas are in sync; moldau cluster health says what they are waiting for"
	if !waitingHelps {
		do = "stop fewer brokers at a time, or add replicas with moldau topic alter TOPIC -r N"
	}
	if list := c.WithoutLeader; len(list) > 0 {
		c.Problems = append(c.Problems, Problem{fmt.Sprintf("%s would go offline: %s", prose.Count(len(list), "partition"), prose.FirstNames(list)), do})
	}
	if list := c.UnderMinISR; len(list) > 0 {
		what := fmt.Sprintf("%s would fall below min.insync.replicas and reject acks=all: %s", prose.Count(len(list), "partition"), prose.FirstNames(list))
		c.Problems = append(c.Problems, Problem{what, do})
	}
}
