package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// The types of groups that need different requests.
const (
	classicGroup  = "classic"
	consumerGroup = "consumer" // KIP-848
	shareGroup    = "share"    // a queue
	streamsGroup  = "streams"  // KIP-1071
)

// groupBatch is how many groups one request asks about.
const groupBatch = 1000

// Group is a group with its members and, after ReadLag, its offsets.
type Group struct {
	Name         string      `json:"name"`
	Type         string      `json:"type" doc:"classic, consumer, share or streams."`
	ProtocolType string      `json:"protocol_type" doc:"Such as consumer or connect; empty if it never had members."`
	State        string      `json:"state" doc:"Kafka's name, such as Stable or Empty."`
	Coordinator  int32       `json:"coordinator"`
	Assignor     string      `json:"assignor"`
	Members      []Member    `json:"members"`
	Streams      *StreamsApp `json:"streams,omitempty" doc:"Only of a streams group."`
	// LastRebalance is nil on Apache Kafka, and until the first one since the coordinator took over.
	LastRebalance *Rebalance `json:"last_rebalance"`
	GroupLag

	gaps      []wire.PartitionGap                 // from the coordinator
	unstarted []ids.TopicPartition                // likewise: added partitions without an offset
	reports   map[TopicPartition]wire.ShareReport // of a share group, after ReadLag
}

// Rebalance is why and when a group began to rebalance.
type Rebalance struct {
	Reason string `json:"reason"` // may quote a client
	TimeMs int64  `json:"time_ms"`
}

func rebalanceOf(g *kmsg.ListGroupsResponseGroup) *Rebalance {
	if r, ok := wire.AttachedRebalance(&g.UnknownTags); ok {
		return new(Rebalance(r))
	}
	return nil
}

// Member is a member of a group.
type Member struct {
	ID         string           `json:"id"`
	InstanceID string           `json:"instance_id" doc:"Empty unless the member is static."`
	ClientID   string           `json:"client_id"`
	Host       string           `json:"host"`
	Assigned   []TopicPartition `json:"assigned"`
	Streams    *StreamThread    `json:"streams,omitempty" doc:"Only in a streams group."`
}

func (m Member) String() string {
	return fmt.Sprintf("%q (client %q at %s)", cmp.Or(m.InstanceID, m.ID), m.ClientID, m.Host)
}

// Active reports whether the group has members, in which case only they can change its offsets.
func (g *Group) Active() bool {
	return len(g.Members) > 0 || g.State != "Empty" && g.State != "Dead" && g.State != ""
}

// IsQueue reports whether the group is a share group.
func (g *Group) IsQueue() bool { return g.Type == shareGroup }

// ActiveError names the members of an active group, which prevent an action such as "delete it".
func (g *Group) ActiveError(action string) error {
	who := "is in state " + g.State
	if len(g.Members) > 0 {
		who = fmt.Sprintf("has %s: %s", prose.Count(len(g.Members), "active member"), prose.FirstNames(g.Members))
	}
	return explainf(kerr.NonEmptyGroup, "group %q %s; stop its consumers, then %s", g.Name, who, action)
}

// UnknownGroupError says that a group does not exist.
type UnknownGroupError struct{ Group string }

func (e *UnknownGroupError) Error() string {
	return fmt.Sprintf("group %q does not exist; list groups with moldau group ls", e.Group)
}

// DescribeGroups returns the named groups, or all if none is named, sorted by name. If some cannot
// be described, it returns the others with an error.
//
// It lists the groups first and never looks up the coordinator of one that does not exist, because
// that would create the offsets topic on a new cluster.
func DescribeGroups(ctx context.Context, client *kgo.Client, names ...string) ([]*Group, error) {
	listed, listErr := listGroups(ctx, client)
	return describeListed(ctx, client, listed, listErr, names, func(name string) error { return &UnknownGroupError{name} })
}

// describeListed describes the named groups, or all, of what listGroups returned. unknown makes the
// error for a name that is not among them.
func describeListed(ctx context.Context, client *kgo.Client, listed []*Group, listErr error, names []string, unknown func(string) error) ([]*Group, error) {
	errs := []error{listErr}
	if len(names) > 0 {
		errs = nil
		listed = slices.DeleteFunc(listed, func(g *Group) bool { return !slices.Contains(names, g.Name) })
	}
	for _, name := range names {
		if !slices.ContainsFunc(listed, func(g *Group) bool { return g.Name == name }) {
			if listErr != nil {
				errs = []error{listErr}
				break
			}
			errs = append(errs, unknown(name))
		}
	}
	groups := []*Group{}
	for batch := range slices.Chunk(listed, groupBatch) {
		described, err := describeGroups(ctx, client, batch)
		groups, errs = append(groups, described...), append(errs, err)
	}
	return groups, errors.Join(errs...)
}

// listGroups asks every broker, in half of the time that is left. kadm drops the type of a group.
func listGroups(ctx context.Context, client *kgo.Client) ([]*Group, error) {
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	_, cause := coordinatorEpochs(ctx, client, offsetsTopic, "groups")
	if errors.Is(cause, kerr.TopicAuthorizationFailed) { // a user needs no right on that topic to see their groups
		cause = nil
	}
	var groups []*Group
	req := kmsg.NewPtrListGroupsRequest()
	wire.AskRebalances(&req.UnknownTags)
	wire.AskGaps(&req.UnknownTags)
	for _, shard := range client.RequestSharded(ctx, req) {
		resp, _ := shard.Resp.(*kmsg.ListGroupsResponse)
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			cause = cmp.Or(cause, fmt.Errorf("broker %d: %s", shard.Meta.NodeID, ErrorName(err)))
			continue
		}
		for _, g := range resp.Groups {
			groups = append(groups, &Group{Name: g.Group, Type: cmp.Or(strings.ToLower(g.GroupType), classicGroup),
				ProtocolType: g.ProtocolType, State: g.GroupState, Coordinator: shard.Meta.NodeID, Members: []Member{}, LastRebalance: rebalanceOf(&g),
				gaps: wire.AttachedGaps(&g.UnknownTags), unstarted: wire.AttachedUnstarted(&g.UnknownTags)})
		}
	}
	slices.SortFunc(groups, func(a, b *Group) int { return strings.Compare(a.Name, b.Name) })
	groups = slices.CompactFunc(groups, func(a, b *Group) bool { return a.Name == b.Name }) // while a coordinator moves
	if cause != nil {
		return groups, fmt.Errorf("cannot list all groups (%w); run moldau cluster health to find the cause", cause)
	}
	return groups, nil
}

// describeGroups fills in the members of listed groups, and returns those for which that worked.
func describeGroups(ctx context.Context, client *kgo.Client, listed []*Group) ([]*Group, error) {
	adm := kadm.NewClient(client)
	names := make(map[string][]string) // by type
	for _, g := range listed {
		names[g.Type] = append(names[g.Type], g.Name)
	}
	var (
		classic                           kadm.DescribedGroups
		consumer                          kadm.DescribedConsumerGroups
		share                             kadm.DescribedShareGroups
		classicErr, consumerErr, shareErr error
	)
	if len(names[classicGroup]) > 0 { // kadm takes none for all
		classic, classicErr = adm.DescribeGroups(ctx, names[classicGroup]...)
	}
	if len(names[consumerGroup]) > 0 {
		consumer, consumerErr = adm.DescribeConsumerGroups(ctx, names[consumerGroup]...)
	}
	if len(names[shareGroup]) > 0 {
		share, shareErr = adm.DescribeShareGroups(ctx, names[shareGroup]...)
	}
	streams, streamsErr := describeStreamsGroups(ctx, client, listed)
	var described []*Group
	var failed groupFailures
	for _, g := range listed {
		var err error
		if d, ok := classic[g.Name]; ok {
			err = g.setClassic(d)
		} else if d, ok := consumer[g.Name]; ok {
			err = g.setConsumer(d)
		} else if d, ok := share[g.Name]; ok {
			err = g.setShare(d)
		} else if d, ok := streams[g.Name]; ok {
			err = g.setStreams(d)
		} else if g.Type == classicGroup || g.Type == streamsGroup || g.Type == consumerGroup || g.IsQueue() {
			err = cmp.Or(classicErr, consumerErr, shareErr, streamsErr, error(kerr.CoordinatorNotAvailable))
		}
		if !failed.add(g.Name, err) {
			described = append(described, g)
		}
	}
	return described, failed.err("describe")
}

func (g *Group) setClassic(d kadm.DescribedGroup) error {
	g.State, g.Assignor = d.State, d.Protocol
	for _, m := range d.Members {
		var assigned kadm.TopicsSet
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range a.Topics {
				assigned.Add(t.Topic, t.Partitions...)
			}
		}
		g.Members = append(g.Members, newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assigned))
	}
	return d.Err
}

func (g *Group) setConsumer(d kadm.DescribedConsumerGroup) error {
	g.State, g.Assignor = d.State, d.AssignorName
	for _, m := range d.Members {
		g.Members = append(g.Members, newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, m.Assignment))
	}
	return d.Err
}

func (g *Group) setShare(d kadm.DescribedShareGroup) error {
	g.State, g.Assignor = d.GroupState, d.Assignor
	for _, m := range d.Members {
		g.Members = append(g.Members, newMember(m.MemberID, nil, m.ClientID, m.ClientHost, m.Assignment))
	}
	return d.Err
}

func newMember(id string, instanceID *string, clientID, host string, assigned kadm.TopicsSet) Member {
	m := Member{ID: id, ClientID: clientID, Host: strings.TrimPrefix(host, "/"), Assigned: []TopicPartition{}}
	if instanceID != nil {
		m.InstanceID = *instanceID
	}
	assigned.Each(func(topic string, partition int32) { m.Assigned = append(m.Assigned, TopicPartition{topic, partition}) })
	slices.SortFunc(m.Assigned, TopicPartition.Compare)
	return m
}

// groupFailures collects the groups for which a request failed, so that they make one error.
type groupFailures struct {
	names     []string
	cause     error
	forbidden []string // apart, so that a caller can leave out the names that its user may not see
}

// add records err, if any, and reports whether there was one.
func (f *groupFailures) add(group string, err error) bool {
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		f.forbidden = append(f.forbidden, strconv.Quote(group))
	} else if err != nil {
		f.names, f.cause = append(f.names, strconv.Quote(group)), cmp.Or(f.cause, err)
	}
	return err != nil
}

func (f *groupFailures) err(verb string) error {
	explain := func(names []string, cause error, advice string) error {
		if len(names) == 0 {
			return nil
		}
		return explainf(cause, "cannot %s group %s (%s); %s", verb, prose.FirstNames(names), ErrorName(cause), advice)
	}
	return errors.Join(
		explain(f.names, f.cause, "try again, or run moldau cluster health"),
		explain(f.forbidden, kerr.GroupAuthorizationFailed, "the user lacks the right"))
}
