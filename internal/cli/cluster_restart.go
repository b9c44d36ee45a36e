package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// restartCheck is cluster restart-check -o json. The partitions are shown as they are now.
type restartCheck struct {
	Safe          bool                `json:"safe"`
	Nodes         []int32             `json:"nodes"`
	LosesQuorum   bool                `json:"loses_quorum"`
	WithoutLeader []troubledPartition `json:"without_leader"`
	UnderMinISR   []troubledPartition `json:"under_min_isr"`
	Problems      []problem           `json:"problems"`
}

func (p *Program) clusterRestartCheck() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "restart-check ID...",
		Short: "Check whether it is safe to stop nodes now",
		Long: `Check whether the named nodes can be stopped now, all at once. It is not safe if a partition would go offline or
fall below min.insync.replicas, or if the controller quorum would lose its majority. A broker that does not
respond counts as down. The exit status is 0 only if it is safe.`,
		Example: "  until moldau cluster restart-check 2; do sleep 5; done",
		Args:    names(1, -1, "at least one node id"),
		RunE: run(func(cmd *cobra.Command, args []string) error {
			nodes, err := parseNodeIDs(args)
			if err != nil {
				return err
			}
			return client.answering(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				v, broker, err := viewCluster(ctx, client, broker)
				if err != nil {
					return err
				}
				v.askAdditions(ctx, broker)
				minISR, err := describeMinISR(ctx, broker, v.topics)
				if err != nil {
					return err
				}
				v.dirs = describeDirs(ctx, client, v.members)
				check, err := checkRestart(v, minISR, nodes)
				if err != nil {
					return err
				}
				return p.printRestartCheck(check, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeBrokers
	return cmd
}

// checkRestart works out what stopping nodes would cost.
func checkRestart(v *clusterView, minISR map[string]int, nodes []int32) (*restartCheck, error) {
	var known []int32
	gone := slices.Clone(nodes) // the nodes that would be down
	for _, b := range v.brokers() {
		if known = append(known, b.ID); b.State != brokerUp {
			gone = append(gone, b.ID)
		}
	}
	for _, id := range except(nodes, known) {
		if v.quorum != nil && !v.isVoter(id) {
			return nil, fmt.Errorf("node %d is neither a broker nor a voter; moldau cluster brokers and moldau quorum status list them", id)
		}
	}
	for _, b := range v.dirs {
		if b.err != nil { // it may have died so recently that it is still listed as in sync
			gone = append(gone, b.broker.NodeID)
		}
	}
	c := &restartCheck{Nodes: nodes, WithoutLeader: []troubledPartition{}, UnderMinISR: []troubledPartition{}, Problems: []problem{}}
	c.checkQuorum(v, gone)
	c.checkPartitions(v, minISR, gone)
	c.Safe = len(c.Problems) == 0
	return c, nil
}

func (c *restartCheck) checkQuorum(v *clusterView, gone []int32) {
	if v.quorum == nil || v.quorum.Leader < 0 {
		c.Problems = append(c.Problems, problem{"there is no active controller, so leaders cannot fail over", "run moldau cluster health"})
		return
	}
	var voters []int32
	for _, n := range v.quorum.Voters {
		voters = append(voters, n.ID)
	}
	left, majority := except(voters, slices.Concat(gone, v.quorum.silent())), len(voters)/2+1
	if c.LosesQuorum = overlap(voters, c.Nodes) && len(left) < majority; !c.LosesQuorum {
		return
	}
	do := "stop fewer voters at a time; a quorum needs three voters to outlast the loss of one"
	if down := except(voters, slices.Concat(left, c.Nodes)); len(down) > 0 {
		do = "first start the voters that are down: " + nodeList(down)
	}
	what := fmt.Sprintf("the controller quorum would have %d of %d voters, and it needs %d", len(left), len(voters), majority)
	c.Problems = append(c.Problems, problem{what, do})
}

func (c *restartCheck) checkPartitions(v *clusterView, minISR map[string]int, gone []int32) {
	waitingHelps := true
	for _, t := range v.topics {
		for _, p := range t.Partitions {
			name := topicName(t)
			// Brokers cap min.insync.replicas at the replication factor from before any move.
			need := max(1, min(minISR[name], len(except(p.Replicas, v.adding.of(name, p.Partition)))))
			left := len(except(p.ISR, gone))
			if !overlap(p.ISR, c.Nodes) || left >= need {
				continue
			}
			list := &c.UnderMinISR
			if left == 0 {
				list = &c.WithoutLeader
			}
			*list = append(*list, troubledPartition{name, p.Partition, p.Leader, p.Replicas, p.ISR, need})
			waitingHelps = waitingHelps && len(except(p.Replicas, c.Nodes)) >= need
		}
	}
	do := "wait until the other replicas are in sync; moldau cluster health says what they are waiting for"
	if !waitingHelps {
		do = "stop fewer brokers at a time, or add replicas with moldau topic alter TOPIC -r N"
	}
	if list := c.WithoutLeader; len(list) > 0 {
		c.Problems = append(c.Problems, problem{fmt.Sprintf("%s would go offline: %s", countOf(len(list), "partition"), firstNames(list)), do})
	}
	if list := c.UnderMinISR; len(list) > 0 {
		what := fmt.Sprintf("%s would fall below min.insync.replicas and reject acks=all: %s", countOf(len(list), "partition"), firstNames(list))
		c.Problems = append(c.Problems, problem{what, do})
	}
}

// printRestartCheck returns errSilent if it is not safe.
func (p *Program) printRestartCheck(c *restartCheck, output *outputFlag) error {
	word, verdict := "Safe", error(nil)
	if !c.Safe {
		word, verdict = "NOT safe", errSilent
	}
	if output.json() {
		return errors.Join(printJSON(p.Stdout, c), verdict)
	}
	noun := "node"
	if len(c.Nodes) > 1 {
		noun = "nodes"
	}
	fmt.Fprintf(p.Stdout, "%s to stop %s %s now\n", word, noun, nodeList(c.Nodes))
	for _, w := range c.Problems {
		fmt.Fprintf(p.Stdout, "\n- %s\n  To do: %s\n", w.What, w.Do)
	}
	return verdict
}
