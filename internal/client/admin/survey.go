package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/maintenance"
)

var errHiddenTopics = Explain(kerr.TopicAuthorizationFailed, "checking what depends on a node needs Describe and DescribeConfigs on every topic (TOPIC_AUTHORIZATION_FAILED)")

// Survey is what a rolling restart needs to know of a cluster at one time.
type Survey struct {
	ClusterID          string
	HasMaintenanceMode bool
	Nodes              []Node // by id
	LeaderEpochs       map[TopicPartition]int32
	QuorumEpoch        int32
	QuorumMs           int64 // the active controller's clock
	// Risks returns what stopping a node would cost: the problems that may pass, and those that even a
	// healthy cluster has, for lack of replicas or voters.
	Risks func(node int32) (passing, lasting []Problem)
}

// Node is a broker, a controller, or both.
type Node struct {
	MaintenanceStatus
	BrokerRole, ControllerRole bool
	Address                    string // for clients; of the controller listener on a controller-only node
	Rack                       string
	Process                    maintenance.Process

	// Trouble says why the node does not count as up, as in "is fenced", or is "".
	Trouble    string
	CaughtUpMs int64            // with the metadata log, by Survey.QuorumMs; only with ControllerRole
	Behind     []TopicPartition // its replicas that have a leader to catch up with
	Offline    []TopicPartition // its replicas that have none
	Led        *TopicPartition  // one that it leads as the first replica, if there is any
}

// Up reports whether the node serves in all of its roles.
func (n Node) Up() bool { return n.Trouble == "" }

// Node returns a node that is not up if the cluster does not list it.
func (s *Survey) Node(id int32) Node {
	for _, n := range s.Nodes {
		if n.ID == id {
			return n
		}
	}
	return Node{MaintenanceStatus: MaintenanceStatus{ID: id}, Trouble: "is not part of the cluster"}
}

// SurveyCluster asks every node. It fails without an active controller, and if the client may not see
// all topics, whose safety would then be unknown.
func SurveyCluster(ctx context.Context, client *kgo.Client, bootstrap kmsg.Requestor) (*Survey, error) {
	v, minISR, err := inspect(ctx, client, bootstrap)
	if err != nil {
		return nil, err
	}
	if !v.HasController() {
		return nil, errors.New("there is no active controller")
	}
	processes, err := v.askProcesses(ctx, client)
	if err != nil {
		return nil, err
	}
	s := &Survey{
		ClusterID:          v.ID,
		HasMaintenanceMode: v.maintenance.Supported,
		LeaderEpochs:       make(map[TopicPartition]int32),
		QuorumEpoch:        v.Quorum.Epoch,
		QuorumMs:           v.Quorum.Newest(),
	}
	for name, p := range v.partitions {
		s.LeaderEpochs[name] = p.LeaderEpoch
	}
	var down []int32
	for _, id := range v.nodeIDs() {
		n := v.node(id, processes[id])
		s.Nodes = append(s.Nodes, n)
		if !n.Up() {
			down = append(down, id)
		}
	}
	s.Risks = func(node int32) (passing, lasting []Problem) {
		nodes := []int32{node}
		gone := slices.Concat(nodes, down)
		return assessRestart(v, minISR, nodes, gone, passingRisks).Problems, assessRestart(v, minISR, nodes, gone, lastingRisks).Problems
	}
	return s, nil
}

// CheckPeers fails if another broker says that it cannot reach a broker. Being in sync does not show
// that, because a follower only makes connections and takes none.
func CheckPeers(ctx context.Context, client *kgo.Client, bootstrap kmsg.Requestor, id int32) error {
	members, err := DescribeMembers(ctx, bootstrap)
	if err != nil {
		return err
	}
	return cmp.Or(askLiveBrokers(members.Brokers, func(b kmsg.DescribeClusterResponseBroker) error {
		report, err := requestReport(ctx, client.Broker(int(b.NodeID)), maintenance.Query{Restart: true, Peer: &id})
		if err != nil {
			return fmt.Errorf("asking broker %d whether it reaches broker %d: %w", b.NodeID, id, err)
		}
		if report.PeerError != "" {
			return fmt.Errorf("broker %d cannot reach broker %d: %s (check its inter-broker listener in advertised.listeners)", b.NodeID, id, report.PeerError)
		}
		return nil
	})...)
}

// controllers returns the nodes with that role. Among the observers, only they have an address.
func (v *Cluster) controllers() []QuorumNode {
	observers := slices.DeleteFunc(slices.Clone(v.Quorum.Observers), func(n QuorumNode) bool { return n.Address == "" || v.IsVoter(n.ID) })
	return slices.Concat(v.Quorum.Voters, observers)
}

func (v *Cluster) nodeIDs() (all []int32) {
	for _, b := range v.Brokers() {
		all = append(all, b.ID)
	}
	for _, n := range v.controllers() {
		all = append(all, n.ID)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (v *Cluster) node(id int32, process maintenance.Process) Node {
	n := Node{MaintenanceStatus: v.MaintenanceOf(id), Process: process}
	for _, c := range v.controllers() {
		if c.ID != id {
			continue
		}
		n.ControllerRole = true
		n.Address = c.Address
		n.CaughtUpMs = c.CaughtUpMs
		if !v.Quorum.keepsUp(c) {
			n.Trouble = "does not keep up with the metadata log"
		}
	}
	b, registered := v.Member(id)
	if registered {
		v.addBrokerRole(&n, b)
	}
	switch {
	case b.IsFenced:
		n.Trouble = "is fenced"
	case process == maintenance.Down:
		n.Trouble = "does not respond at " + n.Address
	case !registered && !n.ControllerRole:
		n.Trouble = "is not registered"
	}
	return n
}

func (v *Cluster) addBrokerRole(n *Node, b kmsg.DescribeClusterResponseBroker) {
	n.BrokerRole = true
	n.Address = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	if b.Rack != nil {
		n.Rack = *b.Rack
	}
	for name, p := range v.partitions {
		switch {
		case !slices.Contains(p.Replicas, n.ID):
		case p.Leader < 0:
			n.Offline = append(n.Offline, name)
		case p.Leader == n.ID && slices.Index(p.Replicas, n.ID) == 0 && n.Led == nil:
			n.Led = new(name)
		case !slices.Contains(p.ISR, n.ID) && !slices.Contains(v.adding.Of(name.Topic, name.Partition), n.ID):
			n.Behind = append(n.Behind, name)
		}
	}
}

// askProcesses asks each broker for its own process, and for those of the controller-only nodes:
// during an upgrade, only some brokers can ask these.
func (v *Cluster) askProcesses(ctx context.Context, client *kgo.Client) (map[int32]maintenance.Process, error) {
	query := maintenance.Query{Restart: true}
	for _, c := range v.controllers() {
		if _, isBroker := v.Member(c.ID); !isBroker {
			query.Controllers = append(query.Controllers, c.ID)
		}
	}
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	reports := askLiveBrokers(v.Members, func(b kmsg.DescribeClusterResponseBroker) maintenance.Report {
		return askForReport(ctx, client, b.NodeID, query)
	})
	processes := make(map[int32]maintenance.Process)
	for _, report := range reports {
		if report.HiddenTopics {
			return nil, errHiddenTopics
		}
		for id, process := range report.Processes {
			if !processes[id].Responds() {
				processes[id] = process
			}
		}
	}
	return processes, nil
}

// askForReport returns a report that has the broker's own process in any case.
func askForReport(ctx context.Context, client *kgo.Client, broker int32, query maintenance.Query) maintenance.Report {
	report, err := requestReport(ctx, client.Broker(int(broker)), query)
	if err != nil {
		return maintenance.Report{Processes: map[int32]maintenance.Process{broker: maintenance.Down}}
	}
	if report.Processes[broker] == maintenance.Unknown {
		report.Processes = map[int32]maintenance.Process{broker: maintenance.Unidentified}
	}
	return report
}
