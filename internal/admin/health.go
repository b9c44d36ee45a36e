package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/prose"
)

// Health is the result of CheckHealth.
type Health struct {
	Healthy         bool                `json:"healthy" doc:"There are no problems."`
	ClusterID       string              `json:"cluster_id"`
	Controller      int32               `json:"controller" doc:"-1 for none."`
	Brokers         int                 `json:"brokers" doc:"The number that are up."`
	Topics          int                 `json:"topics"`
	Partitions      int                 `json:"partitions"`
	MissingBrokers  []int32             `json:"missing_brokers"`
	SilentVoters    []int32             `json:"silent_voters"`
	WithoutLeader   []TroubledPartition `json:"without_leader" doc:"A partition is in the first of without_leader, under_min_isr and under_replicated that fits."`
	UnderMinISR     []TroubledPartition `json:"under_min_isr"`
	UnderReplicated []TroubledPartition `json:"under_replicated"`
	FailedDirs      []TroubledDir       `json:"failed_dirs"`
	FullDirs        []TroubledDir       `json:"full_dirs" doc:"Or nearly full."`
	Problems        []Problem           `json:"problems"`

	StuckTransactions []OpenTxn `json:"stuck_transactions" doc:"Each holds back a last stable offset."`

	// These do not affect Healthy.
	Warnings            []Problem        `json:"warnings"`
	PendingUpgrades     []FeatureUpgrade `json:"pending_upgrades"`
	SingleReplicaTopics []string         `json:"single_replica_topics"`
}

// TroubledPartition is a partition that lacks a leader or replicas.
type TroubledPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
	MinISR    int     `json:"min_isr"`
}

func (t TroubledPartition) String() string {
	return t.Topic + "-" + strconv.Itoa(int(t.Partition))
}

// Problem is what is wrong and what to do about it.
type Problem struct {
	What string `json:"what" doc:"What is wrong."`
	Do   string `json:"do" doc:"What to do about it."`
}

// CheckHealth finds what is wrong in a cluster. bootstrap is a broker that is known to respond.
func CheckHealth(ctx context.Context, client *kgo.Client, bootstrap kmsg.Requestor) (*Health, error) {
	v, minISR, err := inspect(ctx, client, bootstrap)
	if err != nil {
		return nil, err
	}
	var asking sync.WaitGroup // in parallel: a broker that hangs uses up all the time
	asking.Go(func() { v.dirs = describeDirs(ctx, client, v.Members) })
	asking.Go(func() { v.features = DescribeFeatures(ctx, client, v.Members) })
	asking.Go(func() { v.txns = findStuckTxns(ctx, client, v.Topics, time.Now()) })
	asking.Wait()
	return judge(v, minISR), nil
}

// describeMinISR returns min.insync.replicas of the topics, as far as TopicConfig does.
func describeMinISR(ctx context.Context, broker kmsg.Requestor, topics []kmsg.MetadataResponseTopic) (map[string]int, error) {
	values, err := TopicConfig(ctx, broker, topics, "min.insync.replicas")
	minISR := make(map[string]int)
	for topic, value := range values {
		if n, err := strconv.Atoi(value); err == nil {
			minISR[topic] = n
		}
	}
	return minISR, err
}

// judge finds what is wrong in a cluster.
func judge(v *Cluster, minISR map[string]int) *Health {
	h := &Health{ClusterID: v.ID, Controller: -1, Topics: len(v.Topics), MissingBrokers: []int32{}, SilentVoters: []int32{},
		WithoutLeader: []TroubledPartition{}, UnderMinISR: []TroubledPartition{}, UnderReplicated: []TroubledPartition{},
		FailedDirs: []TroubledDir{}, FullDirs: []TroubledDir{}, Problems: []Problem{}, Warnings: []Problem{}, SingleReplicaTopics: []string{}}
	h.judgeAvailability(v, minISR)
	h.judgeOffsets(v.Topics)
	h.judgeDirs(v.dirs)
	h.judgeTxns(v.txns)
	h.warnOfUpgrade(PlanUpgrade(v.Members, v.features))
	h.warnOfSingleReplicas(v.Topics)
	h.Healthy = len(h.Problems) == 0
	return h
}

// judgeAvailability checks the controller, the brokers and the partitions.
func (h *Health) judgeAvailability(v *Cluster, minISR map[string]int) {
	h.judgeQuorum(v)
	h.judgeBrokers(v)
	for _, t := range v.Topics {
		h.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			replicas := Established(p.Replicas, p.ISR, v.adding.Of(TopicName(t), p.Partition))
			h.judgePartition(TroubledPartition{TopicName(t), p.Partition, p.Leader, OrEmpty(replicas), OrEmpty(p.ISR), minISR[TopicName(t)]})
		}
	}
	h.judgePartitions()
}

func (h *Health) wrong(what, do string) {
	h.Problems = append(h.Problems, Problem{what, do})
}

func (h *Health) judgeBrokers(v *Cluster) {
	var fenced, forgotten []int32
	for _, b := range v.Brokers() {
		switch b.State {
		case BrokerUp:
			h.Brokers++
			continue
		case BrokerFenced:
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
		h.wrong(fmt.Sprintf("%d brokers are missing: %s", n, prose.Nodes(fenced)), startSeveral)
	}
	if len(forgotten) > 0 {
		h.wrong("brokers that are assigned replicas but are not registered: "+prose.Nodes(forgotten),
			"start them; if one is gone for good, run moldau cluster drain ID, or replace it by a node with the same node.id and empty log.dirs")
	}
}

func (h *Health) judgeQuorum(v *Cluster) {
	if v.QuorumErr != nil || v.Quorum == nil || v.Quorum.Leader < 0 {
		what := "no active controller: topics cannot be changed, leaders cannot fail over, and metadata may be stale"
		if v.QuorumErr != nil {
			what += fmt.Sprintf(" (%v)", v.QuorumErr)
		}
		h.wrong(what, "start the nodes in controller.quorum.voters until a majority is up")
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

// judgePartition puts a partition into the first list that fits.
func (h *Health) judgePartition(p TroubledPartition) {
	if p.Topic == transactionsTopic || p.Topic == shareTopic { // their default of 2 is no mistake on a single node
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
func (h *Health) judgePartitions() {
	if len(h.WithoutLeader) > 0 {
		h.wrong(some(h.WithoutLeader, "no leader"), h.startReplicas(h.WithoutLeader, "check the controller's log for why no leader is elected"))
	}
	var few, behind []TroubledPartition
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
func (h *Health) judgeOffsets(topics []kmsg.MetadataResponseTopic) {
	brokers := h.Brokers + len(h.MissingBrokers)
	if brokers > 1 && slices.ContainsFunc(topics, func(t kmsg.MetadataResponseTopic) bool {
		return TopicName(t) == offsetsTopic && hasSingleReplica(t)
	}) {
		h.wrong(offsetsTopic+" has one replica: consumer groups stall while a broker is down, and lose their offsets with its disk",
			fmt.Sprintf("run moldau topic alter %s -r %d", offsetsTopic, min(brokers, 3)))
	}
}

const (
	startOne     = "start it, or check its log for why it cannot join the cluster"
	startSeveral = "start them, or check their logs for why they cannot join the cluster"
	catchingUp   = "wait for the replicas to catch up; if one does not, check the log of its broker"
)

// startReplicas names the missing brokers that hold some of the partitions, or is otherwise where none of theirs is missing.
func (h *Health) startReplicas(partitions []TroubledPartition, otherwise string) string {
	var start []int32
	for _, id := range h.MissingBrokers {
		if slices.ContainsFunc(partitions, func(p TroubledPartition) bool { return slices.Contains(p.Replicas, id) }) {
			start = append(start, id)
		}
	}
	switch len(start) {
	case 0:
		return otherwise
	case 1:
		return fmt.Sprintf("start broker %d, which has replicas of these partitions", start[0])
	}
	return fmt.Sprintf("start brokers %s, which have replicas of these partitions", prose.Nodes(start))
}

// some says what partitions have, and names the first of them.
func some(partitions []TroubledPartition, have string) string {
	if len(partitions) == 1 {
		return fmt.Sprintf("1 partition has %s: %s", have, partitions[0])
	}
	return fmt.Sprintf("%d partitions have %s: %s", len(partitions), have, prose.FirstNames(partitions))
}
