package bundle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// checkSteps is for how many responses the checks of health may wait in vain.
const checkSteps = 8

// A summary is a file about the whole cluster. read may return a partial value with its error.
type summary struct {
	name  string
	steps int
	read  func(context.Context, *kgo.Client) (any, error)
}

func seedOf(client *kgo.Client) kmsg.Requestor { return client.SeedBrokers()[0] }

func (c *collector) summaries() []summary {
	checks := admin.DefaultHealthOptions(c.Brokers.Timeout)
	if c.Connect != nil {
		checks.Connectors = c.connectorsToCheck
	}
	return []summary{
		{"doctor", checkSteps, func(ctx context.Context, cl *kgo.Client) (any, error) { return admin.Diagnose(ctx, cl, checks) }},
		{"health", checkSteps, func(ctx context.Context, cl *kgo.Client) (any, error) {
			return admin.CheckHealth(ctx, cl, seedOf(cl), checks)
		}},
		{"brokers", 2, readBrokers},
		{"quorum", 2, func(ctx context.Context, cl *kgo.Client) (any, error) { return readQuorum(ctx, cl) }},
		{"topics", 2, readTopics},
		{"groups", 3, readGroups},
		{"acls", 1, func(ctx context.Context, cl *kgo.Client) (any, error) { return admin.ListACLs(ctx, seedOf(cl)) }},
		{"quotas", 1, func(ctx context.Context, cl *kgo.Client) (any, error) {
			return admin.ListQuotas(ctx, seedOf(cl), admin.QuotaEntity{})
		}},
		{"moves", 2, func(ctx context.Context, cl *kgo.Client) (any, error) {
			return admin.ListReassignments(ctx, seedOf(cl), c.Brokers.Timeout)
		}},
		{"links", 2, func(ctx context.Context, cl *kgo.Client) (any, error) {
			outcome, err := admin.SendLinkCommand(ctx, seedOf(cl), linkapi.Command{Op: linkapi.OpStatus, IfAny: true})
			return outcome.Links, err
		}},
		{"backup", 2, func(ctx context.Context, cl *kgo.Client) (any, error) {
			outcome, err := admin.SendBackupCommand(ctx, seedOf(cl), backupapi.Command{Op: backupapi.OpStatus})
			return outcome.Status, err
		}},
	}
}

func (c *collector) collectCluster(ctx context.Context) {
	if c.seedErr != nil {
		c.miss("cluster/", c.seedErr)
		return
	}
	var reading sync.WaitGroup
	for _, s := range c.summaries() {
		reading.Go(func() {
			value, err := withClient(ctx, c, c.seed, c.steps(s.steps), s.read)
			if !lacksFeature(err) {
				c.addJSON("cluster/"+s.name+".json", value, err)
			}
		})
	}
	reading.Wait()
}

// lacksFeature reports whether err says that the cluster has nothing of the kind, so that nothing is missing.
func lacksFeature(err error) bool {
	return errors.Is(err, kerr.SecurityDisabled) || errors.Is(err, admin.ErrNoLinks) || errors.Is(err, admin.ErrNoBackups)
}

func readBrokers(ctx context.Context, client *kgo.Client) (any, error) {
	v, _, err := admin.DescribeCluster(ctx, client, seedOf(client))
	if err != nil {
		return nil, err
	}
	ctx, cancel := admin.HalfTime(ctx)
	defer cancel()
	v.Probe(ctx, client)
	return v.Brokers(), nil
}

func readQuorum(ctx context.Context, client *kgo.Client) (*admin.Quorum, error) {
	members, err := admin.DescribeMembers(ctx, seedOf(client))
	if err != nil {
		return nil, err
	}
	return admin.DescribeQuorum(ctx, client, members)
}

// readGroups leaves out the lag in seconds, for which it would fetch records.
func readGroups(ctx context.Context, client *kgo.Client) (any, error) {
	describing, cancel := admin.HalfTime(ctx)
	defer cancel()
	groups, err := admin.DescribeGroups(describing, client)
	return groups, errors.Join(err, admin.ReadLag(ctx, client, groups))
}

type topic struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Configs    map[string]string `json:"configs"` // those set on the topic; nil if they are unknown
	Partitions []partition       `json:"partitions"`
}

type partition struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	Offline     []int32 `json:"offline,omitempty"`
}

// configsBatch is how many topics one DescribeConfigs request names.
const configsBatch = 1000

func readTopics(ctx context.Context, client *kgo.Client) (any, error) {
	listed, err := admin.FetchTopics(ctx, seedOf(client), nil)
	topics := make([]topic, len(listed))
	for i, t := range listed {
		topics[i] = topic{Name: admin.TopicName(t), ID: admin.UUIDText(t.TopicID)}
		for _, p := range t.Partitions {
			topics[i].Partitions = append(topics[i].Partitions, partition{
				Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR, Offline: p.OfflineReplicas,
			})
		}
	}
	slices.SortFunc(topics, func(a, b topic) int { return strings.Compare(a.Name, b.Name) })
	for batch := range slices.Chunk(topics, configsBatch) {
		err = cmp.Or(err, readTopicConfigs(ctx, seedOf(client), batch))
	}
	return topics, err
}

// readTopicConfigs fills in the configs that it can read, and returns the first error.
func readTopicConfigs(ctx context.Context, broker kmsg.Requestor, topics []topic) (first error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return fmt.Errorf("reading the configs of topics: %w", err)
	}
	own := make(map[string]map[string]string)
	for _, r := range resp.Resources {
		if err := admin.ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
			first = cmp.Or(first, fmt.Errorf("reading the configs of topic %q: %w", r.ResourceName, err))
			continue
		}
		own[r.ResourceName] = make(map[string]string)
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Value != nil {
				own[r.ResourceName][c.Name] = plugins.MaskUnknown(c.Name, *c.Value)
			}
		}
	}
	for i := range topics {
		topics[i].Configs = own[topics[i].Name]
	}
	return first
}
