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

	"github.com/moldau/moldau/internal/base/prose"
)

// Health is the result of CheckHealth.
type Health struct {
	Healthy         bool                `json:"healthy" doc:"The cluster itself has no problems."`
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

	Findings []Finding `json:"findings" doc:"All of problems, application_problems and warnings, in that order."`

	// These do not affect Healthy.
	ApplicationProblems []Problem        `json:"application_problems" doc:"Of groups, queues, connectors, tiered storage and the backup."`
	Warnings            []Problem        `json:"warnings"`
	PendingUpgrades     []FeatureUpgrade `json:"pending_upgrades"`
	SingleReplicaTopics []string         `json:"single_replica_topics"`

	Backup *BackupAge `json:"backup,omitempty" doc:"Absent if the cluster is not backed up, or that is unknown."`

	checks []Check // the findings by check, for Diagnose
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

// HealthOptions are the thresholds and time limits of CheckHealth and Diagnose.
type HealthOptions struct {
	Timeout        time.Duration // of each step
	MinFreePercent float64       // of a disk
	// A group is stuck if a record has been unread for StuckAfter, and its offset then does
	// not move during Watch, which must be longer than the consumers' commit interval; 0 watches none.
	StuckAfter, Watch time.Duration
	Progress          func(step string)
	// Connectors asks Connect, and is nil if no worker is known.
	Connectors func(context.Context) (Connectors, error)
}

// DefaultHealthOptions returns the options with which CheckHealth waits for no group.
func DefaultHealthOptions(timeout time.Duration) HealthOptions {
	return HealthOptions{
		Timeout:        timeout,
		MinFreePercent: 10,
		StuckAfter:     5 * time.Minute,
		Progress:       func(string) {},
	}
}

// An examiner reads what the checks judge.
type examiner struct {
	HealthOptions
	client *kgo.Client
	probe  bool // brokers test their access to the bucket
}

// step reports progress, and bounds the time of the step.
func (e *examiner) step(ctx context.Context, name string) (context.Context, context.CancelFunc) {
	e.Progress(name)
	return context.WithTimeout(ctx, e.Timeout)
}

// CheckHealth finds what is wrong with a cluster and its applications, and changes nothing.
// bootstrap is a broker that is known to respond.
func CheckHealth(ctx context.Context, client *kgo.Client, bootstrap kmsg.Requestor, opts HealthOptions) (*Health, error) {
	e := examiner{HealthOptions: opts, client: client}
	return e.checkHealth(ctx, bootstrap)
}

func (e *examiner) checkHealth(ctx context.Context, bootstrap kmsg.Requestor) (*Health, error) {
	v, minISR, err := e.readCluster(ctx, bootstrap)
	if err != nil {
		return nil, err
	}
	h := judge(v, minISR, e.MinFreePercent)
	e.checkBackup(ctx, h, v.dirs)
	e.checkLinks(ctx, h, v)
	e.checkApplications(ctx, h, v)
	h.rankFindings()
	return h, nil
}

func (e *examiner) readCluster(ctx context.Context, bootstrap kmsg.Requestor) (*Cluster, map[string]int, error) {
	ctx, cancel := e.step(ctx, "checking partitions, disks and transactions")
	defer cancel()
	v, minISR, err := inspect(ctx, e.client, bootstrap)
	if err != nil {
		return nil, nil, err
	}
	var asking sync.WaitGroup // in parallel: a broker that hangs uses up all the time
	asking.Go(func() { v.dirs = e.readDirs(ctx, v.Members) })
	asking.Go(func() { v.features = DescribeFeatures(ctx, e.client, v.Members) })
	asking.Go(func() { v.txns = findStuckTxns(ctx, e.client, v.Topics, time.Now()) })
	asking.Wait()
	return v, minISR, nil
}

// checkApplications checks groups, queues and connectors.
func (e *examiner) checkApplications(ctx context.Context, h *Health, v *Cluster) {
	var connectors Connectors
	var connectErr error
	var asking sync.WaitGroup
	if e.Connectors != nil {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, e.Timeout)
			defer cancel()
			connectors, connectErr = e.Connectors(ctx)
		})
	}
	if slices.ContainsFunc(v.dirs, func(b brokerDirs) bool { return b.err != nil }) {
		h.skipCheck("groups", "not every broker can be reached")
	} else {
		e.checkGroups(ctx, h)
	}
	if asking.Wait(); e.Connectors == nil {
		h.skipCheck("connectors", "no Connect worker is named")
	} else {
		h.checkConnectors(connectors, connectErr)
	}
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

func newHealth(v *Cluster) *Health {
	return &Health{
		Healthy: true, ClusterID: v.ID, Controller: -1, Topics: len(v.Topics), MissingBrokers: []int32{}, SilentVoters: []int32{},
		WithoutLeader: []TroubledPartition{}, UnderMinISR: []TroubledPartition{}, UnderReplicated: []TroubledPartition{},
		FailedDirs: []TroubledDir{}, FullDirs: []TroubledDir{}, SingleReplicaTopics: []string{},
		Findings: []Finding{}, Problems: []Problem{}, ApplicationProblems: []Problem{}, Warnings: []Problem{},
	}
}

// judge runs the checks of the cluster itself. What is reported before a check closes belongs to it.
func judge(v *Cluster, minISR map[string]int, minFreePercent float64) *Health {
	h := newHealth(v)
	h.judgeRollback(v)
	h.judgeAside(v.dirs)
	h.judgeIncomplete(v.dirs)
	h.judgeFaults(v)
	h.judgeAvailability(v, minISR)
	h.warnOfDrains(v)
	h.warnOfMaintenance(v)
	h.warnOfUpgrade(PlanUpgrade(v.Members, v.features))
	h.closeCheck("cluster", fmt.Sprintf("%s up, %s", prose.Count(h.Brokers, "broker"), prose.Count(h.Partitions, "partition")))

	h.checkDisks(v, minFreePercent)
	h.checkTiering(v.dirs)

	h.judgeOffsets(v.Topics)
	h.warnOfSingleReplicas(v.Topics)
	h.warnOfBlockedMoves(v)
	h.warnOfHeldMoves(v.dirs)
	if h.Brokers+len(h.MissingBrokers) < 2 {
		h.skipCheck("replicas", "the cluster has one broker, so every topic has one replica")
	} else {
		h.closeCheck("replicas", prose.Count(len(v.Topics), "topic"))
	}

	h.judgeTxns(v.txns)
	if v.txns.unread != nil {
		h.skipCheck("transactions", v.txns.unread.Error())
	} else {
		h.closeCheck("transactions", fmt.Sprintf("%d open, %d stuck", v.txns.open, len(v.txns.stuck)))
	}
	return h
}

// judgeAvailability checks the controller, the brokers and the partitions.
func (h *Health) judgeAvailability(v *Cluster, minISR map[string]int) {
	h.judgeQuorum(v)
	h.judgeBrokers(v)
	h.judgeReach(v)
	for _, t := range v.Topics {
		h.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			replicas := Established(p.Replicas, p.ISR, v.adding.Of(TopicName(t), p.Partition))
			h.judgePartition(TroubledPartition{TopicName(t), p.Partition, p.Leader, OrEmpty(replicas), OrEmpty(p.ISR), minISR[TopicName(t)]})
		}
	}
	h.judgePartitions(v)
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
func (h *Health) judgePartitions(v *Cluster) {
	if len(h.WithoutLeader) > 0 {
		h.wrong(some(h.WithoutLeader, "no leader"), h.adviseOnOffline(v))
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
		h.wrong(some(behind, "fewer in-sync replicas than min.insync.replicas (acks=all is rejected)"), h.startReplicas(v, behind, catchingUp))
	}
	if len(h.UnderReplicated) > 0 {
		h.wrong(some(h.UnderReplicated, "replicas that are not in sync"), h.startReplicas(v, h.UnderReplicated, catchingUp))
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

const catchingUp = "wait for the replicas to catch up; if one does not, check the log of its broker"

// adviseOnOffline says how the partitions without a leader get one.
func (h *Health) adviseOnOffline(v *Cluster) string {
	if !v.HasController() {
		return restoreQuorum
	}
	return h.startReplicas(v, h.WithoutLeader, "check the controller's log for why no leader is elected") +
		"; if the replicas that were in sync are lost for good, moldau partition leader --unclean --all shows what the others have"
}

// startReplicas names the missing brokers that hold some of the partitions, or is otherwise where none of theirs is missing.
func (h *Health) startReplicas(v *Cluster, partitions []TroubledPartition, otherwise string) string {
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
		return fmt.Sprintf("start broker %d, which has replicas of these partitions", start[0]) + v.caution(start)
	}
	return fmt.Sprintf("start brokers %s, which have replicas of these partitions", prose.Nodes(start)) + v.caution(start)
}

// some says what partitions have, and names the first of them.
func some(partitions []TroubledPartition, have string) string {
	if len(partitions) == 1 {
		return fmt.Sprintf("1 partition has %s: %s", have, partitions[0])
	}
	return fmt.Sprintf("%d partitions have %s: %s", len(partitions), have, prose.FirstNames(partitions))
}
