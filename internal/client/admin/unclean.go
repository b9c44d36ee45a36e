package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// debugReplica is the replica id with which any replica responds about its own log.
	debugReplica = -2
	electUnclean = 1
)

// An UncleanElection is a partition without a leader, and what its replicas have.
type UncleanElection struct {
	TopicPartition
	Replicas []Candidate `json:"replicas"`
	// Leader is the replica to elect, or -1 if none is up. Once Elected, it is the one that leads.
	Leader  int32 `json:"leader"`
	Elected bool  `json:"elected"`
	// LostFrom is the end of Leader's log, if that is known, or UploadedEnd if that is later. Records from
	// there on are lost.
	LostFrom *int64 `json:"lost_from_offset"`
	// UploadedEnd is the first offset that is not in the bucket, or 0 if the partition is not tiered.
	UploadedEnd int64 `json:"uploaded_end_offset,omitempty"`
	// SetAside are the partition's set-aside replicas on the brokers that are up.
	SetAside []AsideReplica `json:"set_aside"`
}

// A Candidate is a replica of a partition without a leader.
type Candidate struct {
	Broker int32 `json:"broker"`
	Up     bool  `json:"up"` // it can be elected
	// BrokerUp without Up means that only the replica is offline.
	BrokerUp bool   `json:"broker_up"`
	Disk     string `json:"disk"`           // wire.DiskReplaced, wire.DiskOld or ""
	End      *int64 `json:"log_end_offset"` // nil if it did not say
	Epoch    int32  `json:"last_epoch"`     // of its last record; -1 for none
}

// compare orders logs as replication does: a later epoch takes precedence over a longer log.
func (c Candidate) compare(d Candidate) int {
	end := func(c Candidate) int64 { return *cmp.Or(c.End, new(int64(-1))) }
	return cmp.Or(cmp.Compare(c.Epoch, d.Epoch), cmp.Compare(end(c), end(d)))
}

// PlanUncleanElections returns the selected partitions that have no leader, sorted. No selector
// selects all, those of internal topics too.
func PlanUncleanElections(ctx context.Context, client *kgo.Client, broker kmsg.Requestor, selectors []TopicPartition) ([]UncleanElection, error) {
	v, _, err := DescribeCluster(ctx, client, broker)
	if err == nil {
		err = v.Denied()
	}
	if err != nil {
		return nil, err
	}
	if !v.HasController() {
		return nil, fmt.Errorf("no active controller responds, so no leader can be elected; %s", restoreQuorum)
	}
	selected, err := SelectPartitions(ctx, client, selectors)
	if err != nil {
		return nil, err
	}
	v.dirs = describeDirs(ctx, client, v.Members, &wire.TieringQuery{Survey: true})
	tiered := leaderlessTiered(v.dirs)
	setAside, unlisted := collectAside(v.dirs)
	plan := []UncleanElection{}
	for _, t := range v.Topics {
		for _, p := range t.Partitions {
			at := TopicPartition{TopicName(t), p.Partition}
			if _, named := slices.BinarySearchFunc(selected, at, TopicPartition.Compare); p.Leader < 0 && (named || len(selectors) == 0) {
				plan = append(plan, UncleanElection{TopicPartition: at, Replicas: v.candidates(at, p), SetAside: asideOfPartition(setAside, t, p.Partition)})
			}
		}
	}
	slices.SortFunc(plan, func(a, b UncleanElection) int { return a.Compare(b.TopicPartition) })
	unread := askLiveBrokers(v.Members, func(b kmsg.DescribeClusterResponseBroker) error {
		return readLogEnds(ctx, client, b.NodeID, plan)
	})
	for i := range plan {
		plan[i].UploadedEnd = tiered[plan[i].TopicPartition].UploadedEnd
		plan[i].setLeader(plan[i].best())
	}
	return plan, errors.Join(append(unread, unlisted)...)
}

// asideOfPartition leaves out the replicas of another topic with the same name.
func asideOfPartition(all []AsideReplica, t kmsg.MetadataResponseTopic, partition int32) []AsideReplica {
	return slices.DeleteFunc(slices.Clone(all), func(r AsideReplica) bool { return r.TopicID != t.TopicID || r.Partition != partition })
}

// PassesOver returns the set-aside replicas that may have records which Leader lacks.
func (e *UncleanElection) PassesOver() []AsideReplica {
	return slices.DeleteFunc(slices.Clone(e.SetAside), func(r AsideReplica) bool {
		return e.LostFrom != nil && r.EndOffset >= 0 && int64(r.EndOffset) <= *e.LostFrom
	})
}

// diskOf returns what a broker says has happened to the disk of its replica, or "".
func (v *Cluster) diskOf(broker int32, at TopicPartition) string {
	for _, b := range v.dirs {
		i := slices.IndexFunc(b.report.Incomplete, func(r wire.IncompleteReplica) bool { return r.Topic == at.Topic && r.Partition == at.Partition })
		if b.broker.NodeID == broker && i >= 0 {
			return b.report.Incomplete[i].Disk
		}
	}
	return ""
}

// State describes the replica for people.
func (c Candidate) State() string {
	switch {
	case !c.BrokerUp:
		return "down"
	case c.Disk == wire.DiskReplaced:
		return "up, disk empty or replaced"
	case c.Disk == wire.DiskOld:
		return "up, old copy of the disk"
	case !c.Up:
		return "up, replica offline"
	}
	return "up"
}

func (v *Cluster) candidates(at TopicPartition, p kmsg.MetadataResponseTopicPartition) (list []Candidate) {
	for _, id := range p.Replicas {
		b, registered := v.Member(id)
		// An only replica whose disk was replaced counts as offline until it is elected, empty.
		online := len(p.Replicas) == 1 || !slices.Contains(p.OfflineReplicas, id)
		running := registered && !b.IsFenced
		list = append(list, Candidate{Broker: id, Up: running && online, BrokerUp: running, Disk: v.diskOf(id, at), Epoch: -1})
	}
	return list
}

// readLogEnds fills in the candidates of one broker, so it may run for several at once.
func readLogEnds(ctx context.Context, client *kgo.Client, broker int32, plan []UncleanElection) error {
	held := make(map[TopicPartition]*Candidate)
	for _, e := range plan {
		for i := range e.Replicas {
			if c := &e.Replicas[i]; c.Broker == broker && c.Up {
				held[e.TopicPartition] = c
			}
		}
	}
	if len(held) == 0 {
		return nil
	}
	req := listOffsetsRequest(sortedPartitions(held), latestOffset)
	req.ReplicaID = debugReplica
	resp, err := req.RequestWith(ctx, client.Broker(int(broker)))
	if err != nil {
		return fmt.Errorf("cannot compare the replicas, because broker %d does not respond: %w; run the command again", broker, err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if c := held[TopicPartition{t.Topic, p.Partition}]; c != nil && p.ErrorCode == 0 {
				c.End, c.Epoch = &p.Offset, p.LeaderEpoch
			}
		}
	}
	return nil
}

// best returns the replica that is up and has the most, or -1.
func (e *UncleanElection) best() int32 {
	up := slices.DeleteFunc(slices.Clone(e.Replicas), func(c Candidate) bool { return !c.Up })
	if len(up) == 0 {
		return -1
	}
	return slices.MaxFunc(up, Candidate.compare).Broker
}

func (e *UncleanElection) setLeader(broker int32) {
	e.Leader, e.LostFrom = broker, nil
	if i := slices.IndexFunc(e.Replicas, func(c Candidate) bool { return c.Broker == broker }); i >= 0 && e.Replicas[i].End != nil {
		e.LostFrom = new(max(*e.Replicas[i].End, e.UploadedEnd))
	}
}

// Consequence says what lost records mean in an internal topic, or is "".
func (e *UncleanElection) Consequence() string {
	switch e.Topic {
	case offsetsTopic:
		return "groups may go back to earlier offsets or lose them; check them with moldau group lag before their consumers go on"
	case transactionsTopic:
		return "transactions may hang, or be aborted in some partitions only; restart transactional producers, and run moldau cluster health"
	case shareTopic:
		return "queues may deliver finished records again"
	}
	return ""
}

// ElectUncleanly carries out a plan as far as it can, and notes in it who leads.
func ElectUncleanly(ctx context.Context, client *kgo.Client, plan []UncleanElection, timeout time.Duration) error {
	req := uncleanRequest(plan)
	req.TimeoutMillis = int32(timeout.Milliseconds())
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("electing leaders: %w; moldau partition ls --leaderless --internal lists those that still have none", err)
	}
	var errs []error
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			at := TopicPartition{t.Topic, p.Partition}
			i, planned := slices.BinarySearchFunc(plan, at, func(e UncleanElection, at TopicPartition) int { return e.Compare(at) })
			if err := ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", at, err))
			} else if planned {
				plan[i].Elected = true
			}
		}
	}
	return errors.Join(append(errs, confirmLeaders(ctx, client, plan))...)
}

func uncleanRequest(plan []UncleanElection) *kmsg.ElectLeadersRequest {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.Topics = electUnclean, []kmsg.ElectLeadersRequestTopic{} // nil stands for all
	for len(plan) > 0 {
		topic := kmsg.ElectLeadersRequestTopic{Topic: plan[0].Topic}
		var brokers []int32
		for ; len(plan) > 0 && plan[0].Topic == topic.Topic; plan = plan[1:] {
			topic.Partitions = append(topic.Partitions, plan[0].Partition)
			brokers = append(brokers, plan[0].Leader)
		}
		wire.SetCandidates(&topic, brokers)
		req.Topics = append(req.Topics, topic)
	}
	return req
}

// leaderPoll is how often confirmLeaders reads the metadata.
const leaderPoll = 100 * time.Millisecond

// confirmLeaders waits for the new leaders, since Apache Kafka and older releases choose their own.
func confirmLeaders(ctx context.Context, client *kgo.Client, plan []UncleanElection) error {
	for {
		topics, err := FetchTopics(ctx, client, nil)
		if err != nil {
			return fmt.Errorf("reading who was elected: %w; moldau partition ls --internal lists the leaders", err)
		}
		leaders, waiting := PartitionLeaders(topics), false
		for i := range plan {
			if leader, exists := leaders[plan[i].TopicPartition]; plan[i].Elected && exists && leader >= 0 {
				plan[i].setLeader(leader)
			} else if plan[i].Elected && exists {
				waiting = true
			}
		}
		if !waiting {
			return nil
		}
		kclient.Sleep(ctx, leaderPoll) // if ctx ends, the next request fails
	}
}
