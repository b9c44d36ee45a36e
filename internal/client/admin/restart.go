package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/maintenance"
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

// riskFilter selects risks. A lasting one exists even while everything is up and in sync; it is also
// a passing one while something else is missing, which would make the outage worse.
type riskFilter func(lasting, degraded bool) bool

func allRisks(_, _ bool) bool                  { return true }
func lastingRisks(lasting, _ bool) bool        { return lasting }
func passingRisks(lasting, degraded bool) bool { return !lasting || degraded }

// CheckRestart reports whether nodes can be stopped now, all at once.
func CheckRestart(ctx context.Context, client *kgo.Client, bootstrap kmsg.Requestor, nodes []int32) (*RestartCheck, error) {
	v, minISR, err := inspect(ctx, client, bootstrap)
	if err != nil {
		return nil, err
	}
	if v.HasController() {
		if v.processes, err = v.askProcesses(ctx, client); err != nil {
			return nil, err
		}
	}
	v.dirs = describeDirs(ctx, client, v.Members, nil) // last: a broker that hangs uses up all the time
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
	for id, process := range v.processes {
		if process == maintenance.Down {
			gone = append(gone, id)
		}
	}
	return assessRestart(v, minISR, nodes, gone, allRisks), nil
}

// assessRestart takes in gone the nodes that would be down, which include nodes.
func assessRestart(v *Cluster, minISR map[string]int, nodes, gone []int32, wanted riskFilter) *RestartCheck {
	c := &RestartCheck{Nodes: nodes, WithoutLeader: []TroubledPartition{}, UnderMinISR: []TroubledPartition{}, Problems: []Problem{}}
	c.checkQuorum(v, gone, wanted)
	c.checkPartitions(v, minISR, gone, wanted)
	c.Safe = len(c.Problems) == 0
	return c
}

func (c *RestartCheck) checkQuorum(v *Cluster, gone []int32, wanted riskFilter) {
	if v.Quorum == nil || v.Quorum.Leader < 0 {
		c.Problems = append(c.Problems, Problem{"there is no active controller, so leaders cannot fail over", "run moldau cluster health"})
		return
	}
	var voters []int32
	for _, n := range v.Quorum.Voters {
		voters = append(voters, n.ID)
	}
	left, majority := Except(voters, slices.Concat(gone, v.Quorum.silent())), len(voters)/2+1
	others := len(Except(voters, c.Nodes))
	c.LosesQuorum = Overlap(voters, c.Nodes) && len(left) < majority && wanted(others < majority, len(left) < others)
	if !c.LosesQuorum {
		return
	}
	do := "a quorum needs three voters to outlast the loss of one"
	if len(c.Nodes) > 1 {
		do = "stop fewer voters at a time; " + do
	}
	if down := Except(voters, slices.Concat(left, c.Nodes)); len(down) > 0 {
		do = "first start the voters that are down: " + prose.Nodes(down)
	}
	what := fmt.Sprintf("the controller quorum would have %d of %d voters, and it needs %d", len(left), len(voters), majority)
	c.Problems = append(c.Problems, Problem{what, do})
}

func (c *RestartCheck) checkPartitions(v *Cluster, minISR map[string]int, gone []int32, wanted riskFilter) {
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
			others := len(Except(p.Replicas, c.Nodes))
			if !wanted(others < need, left < others) {
				continue
			}
			list := &c.UnderMinISR
			if left == 0 {
				list = &c.WithoutLeader
			}
			*list = append(*list, TroubledPartition{name, p.Partition, p.Leader, p.Replicas, p.ISR, need})
			waitingHelps = waitingHelps && others >= need
		}
	}
	do := "wait until the other replicas are in sync; moldau cluster health says what they are waiting for"
	if !waitingHelps {
		do = "add replicas with moldau topic alter TOPIC -r N, or lower min.insync.replicas"
	}
	if !waitingHelps && len(c.Nodes) > 1 {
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
