package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/maintenance"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Cluster is what the brokers say about their cluster.
type Cluster struct {
	ID        string
	Members   []kmsg.DescribeClusterResponseBroker // fenced ones too where the broker tells them (KIP-1073)
	Quorum    *Quorum                              // nil where no broker can say
	QuorumErr error                                // why
	LeaderErr error                                // why the leader of the quorum, a broker, could not be asked
	Topics    []kmsg.MetadataResponseTopic

	maintenance maintenance.Report

	// Only the checks that need these fill them in.
	adding    Additions
	dirs      []brokerDirs
	features  []BrokerFeatures
	txns      clusterTxns
	processes map[int32]maintenance.Process
}

// DescribeCluster asks the leader of the quorum where that is a broker and can be reached from here, as another may have been cut off
// and not know it, and else broker. It returns whom it has asked.
func DescribeCluster(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) (*Cluster, kmsg.Requestor, error) {
	members, err := DescribeMembers(ctx, broker)
	if err != nil {
		return nil, nil, err
	}
	var v Cluster
	v.Quorum, v.QuorumErr = DescribeQuorum(ctx, client, members)
	if v.Quorum != nil && slices.ContainsFunc(members.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == v.Quorum.Leader && !b.IsFenced }) {
		leader := client.Broker(int(v.Quorum.Leader))
		asking, cancel := HalfTime(ctx)
		defer cancel()
		if v.LeaderErr = v.ask(asking, leader); v.LeaderErr == nil {
			return &v, leader, nil
		}
	}
	return &v, broker, v.ask(ctx, broker)
}

// ask fills in what a broker knows.
func (v *Cluster) ask(ctx context.Context, broker kmsg.Requestor) error {
	members, err := DescribeMembers(ctx, broker)
	if err != nil {
		return err
	}
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
	if err != nil {
		return fmt.Errorf("reading metadata: %w", err)
	}
	v.ID, v.Members, v.Topics = members.ClusterID, members.Brokers, resp.Topics
	v.maintenance = maintenanceReport(members)
	return nil
}

// partitions yields the partitions of all topics.
func (v *Cluster) partitions(yield func(TopicPartition, *kmsg.MetadataResponseTopicPartition) bool) {
	for _, t := range v.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if !yield(TopicPartition{Topic: TopicName(t), Partition: p.Partition}, p) {
				return
			}
		}
	}
}

// askAdditions finds out which replicas are being added, if any replica is out of sync.
func (v *Cluster) askAdditions(ctx context.Context, broker kmsg.Requestor) {
	if AnyOutOfSync(v.Topics) {
		v.adding = ListAdditions(ctx, broker, func() { _ = v.ask(ctx, broker) }) // a failure leaves the earlier view
	}
}

// AnyOutOfSync reports whether a replica is not in sync, as is one that a move is still copying.
func AnyOutOfSync(topics []kmsg.MetadataResponseTopic) bool {
	return slices.ContainsFunc(topics, func(t kmsg.MetadataResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(p.Replicas) })
	})
}

// DescribeMembers lists the brokers that are registered, by their ids.
func DescribeMembers(ctx context.Context, broker kmsg.Requestor) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	wire.AskDraining(&req.UnknownTags)
	maintenance.QueryField.Set(&req.UnknownTags, maintenance.Query{})
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("listing the brokers: %w", err)
	}
	slices.SortFunc(resp.Brokers, func(a, b kmsg.DescribeClusterResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return resp, nil
}

// askLiveBrokers calls ask in parallel for every broker that is not fenced.
func askLiveBrokers[T any](members []kmsg.DescribeClusterResponseBroker, ask func(kmsg.DescribeClusterResponseBroker) T) []T {
	live := slices.DeleteFunc(slices.Clone(members), func(b kmsg.DescribeClusterResponseBroker) bool { return b.IsFenced })
	results := make([]T, len(live))
	var asking sync.WaitGroup
	for i, b := range live {
		asking.Go(func() { results[i] = ask(b) })
	}
	asking.Wait()
	return results
}

// Broker is a broker with its state and its share of the replicas.
type Broker struct {
	ID          int32  `json:"id"`
	Address     string `json:"address" doc:"Empty if the broker is not registered."`
	Rack        string `json:"rack"`
	State       string `json:"state" enum:"up,fenced,missing,unreachable" doc:"Fenced has missed heartbeats, missing has replicas but is not registered, and unreachable is not fenced but does not respond."`
	Draining    bool   `json:"draining" doc:"It gives up its replicas and gets no new ones, since moldau cluster drain."`
	Maintenance bool   `json:"maintenance" doc:"It is in maintenance mode, and leads only what no other broker can."`
	Controller  bool   `json:"controller" doc:"It leads the quorum."`
	Leads       int    `json:"leads" doc:"The number of partitions that it leads."`
	Replicas    int    `json:"replicas" doc:"The number of replicas that it holds."`
	InSync      int    `json:"in_sync" doc:"How many of those are in sync."`
}

// The states of a broker.
const (
	BrokerUp      = "up"
	BrokerFenced  = "fenced"  // registered, and the controller does not hear of it
	BrokerMissing = "missing" // replicas are assigned to it, and it is not registered, or fenced on a broker that does not list such
	// BrokerUnreachable does not respond, although no controller has fenced it.
	BrokerUnreachable = "unreachable"
)

// Brokers lists those that are registered and those that hold replicas, by their ids.
func (v *Cluster) Brokers() []*Broker {
	byID := make(map[int32]*Broker)
	for _, m := range v.Members {
		b := &Broker{ID: m.NodeID, Address: net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port))), State: BrokerUp}
		if m.Rack != nil {
			b.Rack = *m.Rack
		}
		if m.IsFenced {
			b.State = BrokerFenced
		} else if !v.HasController() && slices.ContainsFunc(v.dirs, func(d brokerDirs) bool { return d.broker.NodeID == m.NodeID && d.err != nil }) {
			b.State = BrokerUnreachable
		}
		b.Maintenance = slices.Contains(v.NodesInMaintenance(), m.NodeID)
		b.Draining = wire.IsDraining(&m.UnknownTags)
		byID[m.NodeID] = b
	}
	broker := func(id int32) *Broker {
		if byID[id] == nil {
			byID[id] = &Broker{ID: id, State: BrokerMissing}
		}
		return byID[id]
	}
	for _, t := range v.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				broker(id).Replicas++
			}
			for _, id := range p.ISR {
				broker(id).InSync++
			}
			if p.Leader >= 0 {
				broker(p.Leader).Leads++
			}
		}
	}
	list := []*Broker{}
	for _, b := range byID {
		b.Controller = v.Quorum != nil && b.ID == v.Quorum.Leader
		list = append(list, b)
	}
	slices.SortFunc(list, func(a, b *Broker) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// HasController reports whether the quorum is known to have a leader.
func (v *Cluster) HasController() bool { return v.Quorum != nil && v.Quorum.Leader >= 0 }

// needsDescribe is why a client without that right learns nothing about the quorum and the brokers' machines.
const needsDescribe = "needs Describe on the cluster"

// Denied returns an error if Quorum is nil for lack of rights, which says nothing about the quorum.
func (v *Cluster) Denied() error {
	if errors.Is(v.QuorumErr, kerr.ClusterAuthorizationFailed) {
		return explainf(kerr.ClusterAuthorizationFailed, "checking the cluster %s (CLUSTER_AUTHORIZATION_FAILED)", needsDescribe)
	}
	return nil
}

// ReadAside asks the brokers for their set-aside replicas, for StepsToRetire. It fails if one of
// the given brokers is up and does not list them.
func (v *Cluster) ReadAside(ctx context.Context, client *kgo.Client, brokers []int32) error {
	asked := slices.DeleteFunc(slices.Clone(v.Members), func(b kmsg.DescribeClusterResponseBroker) bool { return !slices.Contains(brokers, b.NodeID) })
	v.dirs = describeDirs(ctx, client, asked, nil)
	_, err := collectAside(v.dirs)
	return err
}

// Probe asks every broker if there is no controller to fence those that are down, so that Brokers
// does not list them as up.
func (v *Cluster) Probe(ctx context.Context, client *kgo.Client) {
	if !v.HasController() {
		v.dirs = describeDirs(ctx, client, v.Members, nil)
	}
}

// StepsToRetire says what is left to do about a broker that has no replicas, or is "".
func (v *Cluster) StepsToRetire(id int32) string {
	var steps []string
	for _, b := range v.dirs {
		if b.broker.NodeID == id && len(b.aside) > 0 {
			return fmt.Sprintf("keep it running until you have restored or discarded its %s, which may be the last copies (moldau partition aside ls), then run moldau cluster drain %d again",
				prose.Count(len(b.aside), "set-aside replica"), id)
		}
	}
	if v.Quorum == nil {
		steps = append(steps, "check with moldau quorum status that it is not a voter")
	} else if v.IsVoter(id) {
		steps = append(steps, fmt.Sprintf("run moldau quorum remove %d, because it is a voter", id))
	}
	if b, registered := v.Member(id); registered {
		if !b.IsFenced {
			steps = append(steps, "stop it")
		}
		steps = append(steps, fmt.Sprintf("run moldau cluster unregister %d", id))
	}
	return strings.Join(steps, ", then ")
}

// IsVoter reports whether a node votes in the controller quorum.
func (v *Cluster) IsVoter(id int32) bool {
	return v.Quorum != nil && slices.ContainsFunc(v.Quorum.Voters, func(n QuorumNode) bool { return n.ID == id })
}

// Member returns the registration of a broker.
func (v *Cluster) Member(id int32) (b kmsg.DescribeClusterResponseBroker, registered bool) {
	i := slices.IndexFunc(v.Members, func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == id })
	if i < 0 {
		return b, false
	}
	return v.Members[i], true
}

// inspect is DescribeCluster with what the checks of partitions need: the replicas that are being
// added, and min.insync.replicas by topic.
func inspect(ctx context.Context, client *kgo.Client, bootstrap kmsg.Requestor) (*Cluster, map[string]int, error) {
	v, broker, err := DescribeCluster(ctx, client, bootstrap)
	if err == nil {
		err = v.Denied()
	}
	if err != nil {
		return nil, nil, err
	}
	v.askAdditions(ctx, broker)
	minISR, err := describeMinISR(ctx, broker, v.Topics)
	return v, minISR, err
}
