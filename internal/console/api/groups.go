package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
)

// lagSecondsTimeout bounds the fetches for the lag in seconds, of which there is one for each offset
// that a group has yet to read.
const lagSecondsTimeout = 2 * time.Second

func (a *API) groupRoutes() {
	const tag = "Groups"
	route(a, operation{method: http.MethodGet, path: "/groups", id: "listGroups", tag: tag, summary: "List groups with their lag, except queues"}, listGroups)
	route(a, operation{method: http.MethodGet, path: "/groups/{group}", id: "getGroup", tag: tag, summary: "Describe a group's members, offsets and lag"}, getGroup)
	emptyRoute(a, operation{method: http.MethodDelete, path: "/groups/{group}", id: "deleteGroup", tag: tag, summary: "Delete a group that has no members"}, deleteGroup)
	route(a, operation{method: http.MethodPost, path: "/groups/{group}/reset", id: "resetGroup", tag: tag, summary: "Reset the offsets of a group or a queue that has no members"}, resetGroup)
}

// InGroup is embedded in the input of a route below /groups/{group}.
type InGroup struct {
	Group string `path:"group" doc:"The group's name."`
}

type groupList struct {
	Groups []groupSummary `json:"groups" doc:"Those that the caller may describe, sorted by name."`
	Partial
}

type groupSummary struct {
	Name         string   `json:"name"`
	Type         string   `json:"type" doc:"classic, consumer or streams."`
	ProtocolType string   `json:"protocol_type" doc:"Such as consumer or connect; empty if it never had members."`
	State        string   `json:"state" doc:"Kafka's name, such as Stable or Empty."`
	Coordinator  int32    `json:"coordinator"`
	Members      int      `json:"members"`
	Topics       []string `json:"topics" doc:"Those in which it has an offset or an assignment."`
	Lag          *int64   `json:"lag" doc:"In offsets, over all its topics; null if unknown or if it has committed nothing."`
	LagSeconds   *float64 `json:"lag_seconds" doc:"The age of the oldest unread record; needs READ on the topics."`
}

type listGroupsInput struct {
	Topic string `query:"topic" maxLength:"249" doc:"Only the groups that consume this topic."`
}

func listGroups(ctx context.Context, c *call, in *listGroupsInput) (*groupList, error) {
	groups, describeErr := admin.DescribeGroups(ctx, c.client)
	if err := c.checkListed(len(groups), describeErr); err != nil {
		return nil, err
	}
	groups = slices.DeleteFunc(groups, (*admin.Group).IsQueue)
	hideErr := admin.HideForbiddenTopics(ctx, c.anyBroker(), groups)
	lagErr := admin.ReadLag(ctx, c.client, groups)
	if in.Topic != "" {
		groups = slices.DeleteFunc(groups, func(g *admin.Group) bool { return !slices.Contains(g.Topics(), in.Topic) })
	}
	list := &groupList{[]groupSummary{}, c.partial(describeErr, hideErr, lagErr, readLagSeconds(ctx, c, groups))}
	for _, g := range groups {
		list.Groups = append(list.Groups, groupSummary{g.Name, g.Type, g.ProtocolType, g.State, g.Coordinator, len(g.Members), g.Topics(), g.Lag, g.LagSeconds})
	}
	return list, nil
}

func readLagSeconds(ctx context.Context, c *call, groups []*admin.Group) error {
	ctx, cancel := context.WithTimeout(ctx, lagSecondsTimeout)
	defer cancel()
	err := admin.ReadLagSeconds(ctx, c.client, groups, time.Now())
	if err != nil { // its own text gives advice on flags
		return statusErrorf(toStatusError(err).Code, "the lag in seconds is unknown for some partitions, because their first unread record could not be read")
	}
	return nil
}

type groupDetail struct {
	*admin.Group
	Rights admin.Rights `json:"rights" nullable:"true" doc:"The caller's operations on the group; null if unknown."`
	Partial
}

// A groupDescriber is admin.DescribeGroups or admin.DescribeShareGroups.
type groupDescriber func(context.Context, *kgo.Client, ...string) ([]*admin.Group, error)

// findGroup describes one group. Without the right to, it fails alike whether the group exists or not.
func findGroup(ctx context.Context, c *call, describe groupDescriber, name string) (*admin.Group, error) {
	if err := admin.CheckDescribesGroup(ctx, c.anyBroker(), name); err != nil {
		return nil, err
	}
	groups, err := describe(ctx, c.client, name)
	if err != nil {
		return nil, err
	}
	return groups[0], admin.HideForbiddenTopics(ctx, c.anyBroker(), groups)
}

func getGroup(ctx context.Context, c *call, in *InGroup) (*groupDetail, error) {
	g, err := findGroup(ctx, c, admin.DescribeGroups, in.Group)
	if err != nil {
		return nil, err
	}
	groups := []*admin.Group{g}
	err = errors.Join(admin.ReadLag(ctx, c.client, groups), readLagSeconds(ctx, c, groups))
	return &groupDetail{g, admin.GroupRights(ctx, c.client, g), c.partial(err)}, nil
}

func deleteGroup(ctx context.Context, c *call, in *InGroup) error {
	return removeGroup(ctx, c, admin.DescribeGroups, in.Group)
}

func removeGroup(ctx context.Context, c *call, describe groupDescriber, name string) error {
	if _, err := findGroup(ctx, c, describe, name); err != nil {
		return err
	}
	_, err := admin.DeleteGroups(ctx, c.client, []string{name}, false)
	return err
}

type resetRequest struct {
	To         string              `json:"to" maxLength:"100" doc:"start, end, an offset, -N (before the end), or @TIME (@2026-01-31T12:00:00Z, @-15m, @MILLISECONDS)."`
	Partitions []partitionSelector `json:"partitions,omitempty" minItems:"1" maxItems:"10000" doc:"The default is all in which the group has an offset."`
	DryRun     dryRunField         `json:"dry_run,omitempty" doc:"Return the changes without making them."`
}

type partitionSelector struct {
	Topic     string `json:"topic" minLength:"1" maxLength:"249"`
	Partition *int32 `json:"partition,omitempty" minimum:"0" maximum:"2147483647" doc:"The default is all of the topic."`
}

type resetInput struct {
	InGroup
	Body resetRequest
}

func (in *resetInput) dryRun() bool { return bool(in.Body.DryRun) }

type resetResult struct {
	Group   string               `json:"group"`
	Queue   bool                 `json:"queue" doc:"The group is a queue, which delivers every record from the new offsets on again."`
	DryRun  bool                 `json:"dry_run"`
	Changes []admin.OffsetChange `json:"changes"`
}

func resetGroup(ctx context.Context, c *call, in *resetInput) (*resetResult, error) {
	to, err := parseExactPosition("to", in.Body.To)
	if err != nil {
		return nil, err
	}
	g, err := findGroup(ctx, c, admin.DescribeGroups, in.Group)
	if err != nil {
		return nil, err
	}
	reset := admin.Reset{Group: in.Group, Queue: g.IsQueue(), To: &to}
	for _, s := range in.Body.Partitions {
		reset.Select = append(reset.Select, admin.TopicPartition{Topic: s.Topic, Partition: *cmp.Or(s.Partition, new(int32(admin.AllPartitions)))})
	}
	// Repeats would each be expanded to all partitions of their topic.
	slices.SortFunc(reset.Select, admin.TopicPartition.Compare)
	reset.Select = slices.Compact(reset.Select)
	plan, err := admin.PlanReset(ctx, c.client, reset)
	if err != nil {
		return nil, err
	}
	if !in.dryRun() {
		err = plan.Apply(ctx, c.client)
	}
	return &resetResult{in.Group, plan.Queue, in.dryRun(), orEmpty(plan.Changes)}, err
}
