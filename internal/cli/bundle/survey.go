package bundle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

// relaysMax is how many nodes are asked to pass a request on to one that cannot be reached directly.
const relaysMax = 3

// A survey is the nodes of a cluster, and the ways to them. No single source has them all: brokers do not
// list controllers, and a quorum without a leader lists nothing.
type survey struct {
	clusterID string
	nodes     map[int32]string // with the address of a broker, or ""
	direct    map[int32]*contact
	failures  map[string]error // by address
	// partial says why there may be more nodes, or is nil.
	partial error
}

// A contact is a node's status, and the address through which it came.
type contact struct {
	address      string
	status       debugapi.Status
	hiddenTopics int
}

func (s *survey) addNode(id int32) {
	if _, known := s.nodes[id]; !known {
		s.nodes[id] = ""
	}
}

// surveyNodes asks the bootstrap addresses, the brokers and the quorum which nodes there are.
func (c *collector) surveyNodes(ctx context.Context, seeds []string) *survey {
	if end, ok := ctx.Deadline(); ok { // a hung node must not use up the time of the others
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Until(end)/4, errors.New("no response in time; a node may hang, or need a longer --max-time"))
		defer cancel()
	}
	s := &survey{nodes: make(map[int32]string), direct: make(map[int32]*contact), failures: make(map[string]error), partial: c.seedErr}
	var asking sync.WaitGroup
	var quorum *admin.Quorum
	if c.seedErr == nil {
		asking.Go(func() { quorum, s.partial = withClient(ctx, c, c.seed, c.steps(1), readQuorum) })
		c.listBrokers(ctx, s)
	}
	addresses := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(seeds), maps.Values(s.nodes)))))
	contacts, errs := make([]*contact, len(addresses)), make([]error, len(addresses))
	for i, address := range addresses {
		asking.Go(func() { contacts[i], errs[i] = c.contact(ctx, address, debugapi.AnyNode) })
	}
	asking.Wait()
	for i, address := range addresses {
		if errs[i] == nil {
			errs[i] = s.addContact(contacts[i])
		}
		s.failures[address] = errs[i]
	}
	if quorum != nil {
		for _, n := range quorum.Voters {
			s.addNode(n.ID)
		}
		for _, n := range quorum.Observers {
			if n.Address != "" { // a controller without a vote
				s.addNode(n.ID)
			}
		}
	}
	return s
}

// listBrokers leaves a failure to the other sources, which know the brokers too or fail alike.
func (c *collector) listBrokers(ctx context.Context, s *survey) {
	members, err := withClient(ctx, c, c.seed, c.steps(1), func(ctx context.Context, client *kgo.Client) (*kmsg.DescribeClusterResponse, error) {
		return admin.DescribeMembers(ctx, seedOf(client))
	})
	if err != nil {
		return
	}
	s.clusterID = members.ClusterID
	for _, b := range members.Brokers {
		s.nodes[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
}

// addContact files a status under the node that has responded, whichever was expected at the address.
func (s *survey) addContact(found *contact) error {
	s.clusterID = cmp.Or(s.clusterID, found.status.Cluster)
	if found.status.Cluster != s.clusterID {
		return fmt.Errorf("%w, %s", errOtherCluster, found.status.Cluster)
	}
	s.partial = nil
	s.direct[found.status.Node] = found
	s.addNode(found.status.Node)
	for _, id := range found.status.Nodes {
		s.addNode(id)
	}
	return nil
}

var errOtherCluster = errors.New("the address leads to another cluster")

func (c *collector) contact(ctx context.Context, address string, node int32) (*contact, error) {
	resp, err := c.ask(ctx, address, debugapi.Request{Node: node, Part: debugapi.PartStatus})
	if err != nil {
		return nil, err
	}
	found := &contact{address: address, hiddenTopics: resp.HiddenTopics}
	return found, json.Unmarshal(resp.Data, &found.status)
}

// reach returns a way to a node: its own address, or else that of a node that passes requests on. That also
// serves controllers, and brokers whose advertised addresses cannot be reached from here.
func (c *collector) reach(ctx context.Context, s *survey, node int32) (*contact, error) {
	if found := s.direct[node]; found != nil {
		return found, nil
	}
	direct := s.failures[s.nodes[node]]
	if len(s.direct) == 0 {
		return nil, cmp.Or(direct, fmt.Errorf("no broker passes requests on to it: %w", cmp.Or(s.failures[c.seed], c.seedErr)))
	}
	relays := slices.Sorted(maps.Keys(s.direct))
	found, err := admin.First(ctx, relays[:min(len(relays), relaysMax)], func(ctx context.Context, relay int32) (*contact, error) {
		return c.contact(ctx, s.direct[relay].address, node)
	})
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		return nil, cmp.Or(direct, fmt.Errorf("asked through another node: %w", all.Unwrap()[0]))
	}
	return found, err
}
