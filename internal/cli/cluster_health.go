package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/config"
)

// health is cluster health -o json.
type health struct {
	Healthy         bool                `json:"healthy"`
	ClusterID       string              `json:"cluster_id"`
	Controller      int32               `json:"controller"` // -1 for none
	Brokers         int                 `json:"brokers"`    // that are up
	Topics          int                 `json:"topics"`
	Partitions      int                 `json:"partitions"`
	MissingBrokers  []int32             `json:"missing_brokers"`
	SilentVoters    []int32             `json:"silent_voters"`
	WithoutLeader   []troubledPartition `json:"without_leader"` // each partition is in the first of these three that fits
	UnderMinISR     []troubledPartition `json:"under_min_isr"`
	UnderReplicated []troubledPartition `json:"under_replicated"`
	FailedDirs      []troubledDir       `json:"failed_dirs"`
	FullDirs        []troubledDir       `json:"full_dirs"` // or nearly so
	Problems        []problem           `json:"problems"`

	StuckTransactions []openTxn `json:"stuck_transactions"` // each holds back a last stable offset

	// These do not affect Healthy.
	Warnings            []problem        `json:"warnings"`
	PendingUpgrades     []featureUpgrade `json:"pending_upgrades"`
	SingleReplicaTopics []string         `json:"single_replica_topics"`
}

type troubledPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
	MinISR    int     `json:"min_isr"`
}

func (t troubledPartition) String() string {
	return t.Topic + "-" + strconv.Itoa(int(t.Partition))
}

// problem is what is wrong and what to do about it.
type problem struct {
	What string `json:"what"`
	Do   string `json:"do"`
}

func (p *Program) clusterHealth() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check the health of a cluster and suggest what to do about problems",
		Long: `Check for an active controller, missing brokers, partitions that have no leader, are under min.insync.replicas or are
under-replicated, data directories that have failed or are full, and stuck transactions that block read_committed
consumers. The exit status is 1 if there is a problem.

Warnings do not change the exit status. They report an upgrade that is waiting for moldau cluster upgrade, and topics with
only one replica on a cluster of several brokers.`,
		Args: names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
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
				var asking sync.WaitGroup // in parallel: a broker that hangs uses up all the time
				asking.Go(func() { v.dirs = describeDirs(ctx, client, v.members) })
				asking.Go(func() { v.features = describeFeatures(ctx, client, v.members) })
				asking.Go(func() { v.txns = findStuckTxns(ctx, client, v.topics, time.Now()) })
				asking.Wait()
				return p.printHealth(judge(v, minISR), &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	return cmd
}

// minISRBatch is how many topics one request asks about.
const minISRBatch = 1000

// describeMinISR returns min.insync.replicas of the topics. One that has gone meanwhile, or that this client may not
// describe, is left out.
func describeMinISR(ctx context.Context, broker kmsg.Requestor, topics []kmsg.MetadataResponseTopic) (map[string]int, error) {
	minISR := make(map[string]int)
	for batch := range slices.Chunk(topics, minISRBatch) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, t := range batch {
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, topicName(t), []string{"min.insync.replicas"}
			req.Resources = append(req.Resources, r)
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return nil, fmt.Errorf("reading configs: %w", err)
		}
		for _, r := range resp.Resources {
			for _, c := range r.Configs {
				if c.Value == nil {
					continue
				}
				if n, err := strconv.Atoi(*c.Value); err == nil {
					minISR[r.ResourceName] = n
				}
			}
		}
	}
	return minISR, nil
}

func topicName(t kmsg.MetadataResponseTopic) string {
	if t.Topic == nil {
		return ""
	}
	return *t.Topic
}

// judge finds what is wrong in a cluster.
func judge(v *clusterView, minISR map[string]int) *health {
	h := &health{ClusterID: v.id, Controller: -1, Topics: len(v.topics), MissingBrokers: []int32{}, SilentVoters: []int32{},
		WithoutLeader: []troubledPartition{}, UnderMinISR: []troubledPartition{}, UnderReplicated: []troubledPartition{},
		FailedDirs: []troubledDir{}, FullDirs: []troubledDir{}, Problems: []problem{}, Warnings: []problem{}, SingleReplicaTopics: []string{}}
	h.judgeQuorum(v)
	h.judgeBrokers(v)
	for _, t := range v.topics {
		h.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			replicas := established(p.Replicas, p.ISR, v.adding.of(topicName(t), p.Partition))
			h.judgePartition(troubledPartition{topicName(t), p.Partition, p.Leader, orEmpty(replicas), orEmpty(p.ISR), minISR[topicName(t)]})
		}
	}
	h.judgePartitions()
	h.judgeOffsets(v.topics)
	h.judgeDirs(v.dirs)
	h.judgeTxns(v.txns)
	h.warnOfUpgrade(planUpgrade(v.members, v.features))
	h.warnOfSingleReplicas(v.topics)
	h.Healthy = len(h.Problems) == 0
	return h
}

func (h *health) wrong(what, do string) {
	h.Problems = append(h.Problems, problem{what, do})
}

func (h *health) judgeBrokers(v *clusterView) {
	var fenced, forgotten []int32
	for _, b := range v.brokers() {
		switch b.State {
		case brokerUp:
			h.Brokers++
			continue
		case brokerFenced:
			fenced = append(fenced, b.ID)
		default:
			forgotten = append(forgotten, b.ID)
		}
		h.MissingBrokers = append(h.MissingBrokers, b.ID)
	}
	switch n := len(fenced); {
	case n == 1:
		h.wrong(fmt.Sprintf("broker %d is missing", fenced[0]), startOne)
	case n > 1:
		h.wrong(fmt.Sprintf("%d brokers are missing: %s", n, nodeList(fenced)), startSeveral)
	}
	if len(forgotten) > 0 {
		h.wrong("brokers that are assigned replicas but are not registered: "+nodeList(forgotten),
			"start them; if one is gone for good, run moldau cluster drain ID, or replace it by a node with the same node.id and empty log.dirs")
	}
}

func (h *health) judgeQuorum(v *clusterView) {
	if v.quorumErr != nil || v.quorum == nil || v.quorum.Leader < 0 {
		what := "no active controller: topics cannot be changed, leaders cannot fail over, and metadata may be stale"
		if v.quorumErr != nil {
			what += fmt.Sprintf(" (%v)", v.quorumErr)
		}
		h.wrong(what, "start the nodes in controller.quorum.voters until a majority is up")
		return
	}
	h.Controller, h.SilentVoters = v.quorum.Leader, v.quorum.silent()
	voters, silent := len(v.quorum.Voters), len(h.SilentVoters)
	if silent == 0 {
		return
	}
	what, do := fmt.Sprintf("controller %d is unreachable", h.SilentVoters[0]), startOne
	if silent > 1 {
		what, do = fmt.Sprintf("controllers %s are unreachable", nodeList(h.SilentVoters)), startSeveral
	}
	what += fmt.Sprintf(" (%d of %d voters are up)", voters-silent, voters)
	if silent >= (voters-1)/2 {
		what += "; one more failure loses the quorum"
	}
	h.wrong(what, do)
}

// judgePartition puts a partition into the first list that fits.
func (h *health) judgePartition(p troubledPartition) {
	if p.Topic == config.TransactionsTopic { // its default of 2 is no mistake on a single node
		p.MinISR = min(p.MinISR, len(p.Replicas))
	}
	switch {
	case p.Leader < 0:
		h.WithoutLeader = append(h.WithoutLeader, p)
	case len(p.ISR) < p.MinISR:
		h.UnderMinISR = append(h.UnderMinISR, p)
	case len(p.ISR) < len(p.Replicas):
		h.UnderReplicated = append(h.UnderReplicated, p)
	}
}

// judgePartitions says what the lists of partitions mean.
func (h *health) judgePartitions() {
	if len(h.WithoutLeader) > 0 {
		h.wrong(some(h.WithoutLeader, "no leader"), h.startReplicas(h.WithoutLeader, "check the controller's log for why no leader is elected"))
	}
	var few, behind []troubledPartition
	for _, p := range h.UnderMinISR {
		if len(p.Replicas) < p.MinISR {
			few = append(few, p)
		} else {
			behind = append(behind, p)
		}
	}
	if len(few) > 0 {
		h.wrong(some(few, "fewer replicas than min.insync.replicas (acks=all is rejected while any replica is out of sync)"), "lower min.insync.replicas of these topics, or add replicas with moldau topic alter TOPIC -r N")
	}
	if len(behind) > 0 {
		h.wrong(some(behind, "fewer in-sync replicas than min.insync.replicas (acks=all is rejected)"), h.startReplicas(behind, catchingUp))
	}
	if len(h.UnderReplicated) > 0 {
		h.wrong(some(h.UnderReplicated, "replicas that are not in sync"), h.startReplicas(h.UnderReplicated, catchingUp))
	}
}

// judgeOffsets finds a topic of the groups that was made as for one broker.
func (h *health) judgeOffsets(topics []kmsg.MetadataResponseTopic) {
	brokers := h.Brokers + len(h.MissingBrokers)
	if brokers > 1 && slices.ContainsFunc(topics, func(t kmsg.MetadataResponseTopic) bool {
		return topicName(t) == config.OffsetsTopic && hasSingleReplica(t)
	}) {
		h.wrong(config.OffsetsTopic+" has one replica: consumer groups stall while a broker is down, and lose their offsets with its disk",
			fmt.Sprintf("run moldau topic alter %s -r %d", config.OffsetsTopic, min(brokers, 3)))
	}
}

const (
	startOne     = "start it, or check its log for why it cannot join the cluster"
	startSeveral = "start them, or check their logs for why they cannot join the cluster"
	catchingUp   = "wait for the replicas to catch up; if one does not, check the log of its broker"
)

// startReplicas names the missing brokers that hold some of the partitions, or is otherwise where none of theirs is missing.
func (h *health) startReplicas(partitions []troubledPartition, otherwise string) string {
	var start []int32
	for _, id := range h.MissingBrokers {
		if slices.ContainsFunc(partitions, func(p troubledPartition) bool { return slices.Contains(p.Replicas, id) }) {
			start = append(start, id)
		}
	}
	switch len(start) {
	case 0:
		return otherwise
	case 1:
		return fmt.Sprintf("start broker %d, which has replicas of these partitions", start[0])
	}
	return fmt.Sprintf("start brokers %s, which have replicas of these partitions", nodeList(start))
}

// some says what partitions have, and names the first of them.
func some(partitions []troubledPartition, have string) string {
	if len(partitions) == 1 {
		return fmt.Sprintf("1 partition has %s: %s", have, partitions[0])
	}
	return fmt.Sprintf("%d partitions have %s: %s", len(partitions), have, firstNames(partitions))
}

// firstNames lists as many items as fit in a sentence, and counts the rest.
func firstNames[T any](items []T) string {
	const named = 5
	var names []string
	for _, item := range items[:min(len(items), named)] {
		names = append(names, fmt.Sprint(item))
	}
	text := strings.Join(names, ", ")
	if more := len(items) - named; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// printHealth ends with errSilent where something is wrong.
func (p *Program) printHealth(h *health, output *outputFlag) error {
	var verdict error
	if !h.Healthy {
		verdict = errSilent
	}
	if output.json() {
		return errors.Join(printJSON(p.Stdout, h), verdict)
	}
	word, controller := "Healthy", "no controller"
	if !h.Healthy {
		word = "NOT healthy"
	}
	if h.Controller >= 0 {
		controller = fmt.Sprintf("controller %d", h.Controller)
	}
	fmt.Fprintf(p.Stdout, "%s: %s, brokers up: %d, topics: %d, partitions: %d\n", word, controller, h.Brokers, h.Topics, h.Partitions)
	for _, w := range h.Problems {
		fmt.Fprintf(p.Stdout, "\n- %s\n  To do: %s\n", w.What, w.Do)
	}
	for _, w := range h.Warnings {
		fmt.Fprintf(p.Stdout, "\n- Warning: %s\n  To do: %s\n", w.What, w.Do)
	}
	return verdict
}
