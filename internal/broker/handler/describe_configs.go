package handler

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// DescribeConfigs: v1-v4, for topics, brokers, their loggers, groups and client metrics
//
//	v1 synonyms and sources (KIP-226); v3 types and documentation (KIP-569)
func init() {
	register(API{
		Key: kmsg.DescribeConfigs, Min: 1, Max: 4, serve: describeConfigs,
		Remark:    "topics, brokers, broker loggers, groups and client metrics",
		Rights:    "DescribeConfigs on each topic or group, and on the cluster for brokers, log levels and client metrics",
		listeners: brokerListeners | controllerListeners,
	})
}

// plainGroupsMax is how many groups without configs of their own one request has described: anybody can make up millions.
const plainGroupsMax = 10_000

func describeConfigs(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeConfigsRequest
	if !decode(x, &req) {
		return
	}
	resp := kmsg.NewPtrDescribeConfigsResponse()
	if asked, _ := linkapi.CurrentField.Get(&req.UnknownTags); asked != nil && *asked {
		linkapi.CurrentField.Set(&resp.UnknownTags, h.catchUpWithin(x, confirmCurrentMax))
	}
	named := again[metadata.ConfigResource]()
	var messages errorMessageBudget
	plainGroups, a := 0, h.access(x)
	for i := range req.Resources {
		asked := &req.Resources[i]
		resource := metadata.ConfigResource{Type: int8(asked.ResourceType), Name: asked.ResourceName}
		if resource.Type == metadata.ResourceBroker && h.isNamed(resource.Name) {
			resource.Name = strconv.Itoa(int(h.Node))
		}
		if named(resource) {
			continue
		}
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = asked.ResourceType, asked.ResourceName
		configs, err := h.describe(a, asked, &plainGroups)
		out.ErrorCode, out.ErrorMessage = code(err), kmsg.StringPtr("")
		if err != nil {
			out.ErrorMessage = messages.message(err)
		}
		for i := range configs {
			if len(asked.ConfigNames) == 0 || slices.Contains(asked.ConfigNames, configs[i].Name) {
				out.Configs = append(out.Configs, configAnswer(&configs[i], &req))
			}
		}
		if t, ok := h.Image().Topic(resource.Name); ok && err == nil && resource.Type == metadata.ResourceTopic && t.Link != nil {
			linkapi.LineageField.Set(&out.UnknownTags, t.Link.Lineage())
		}
		resp.Resources = append(resp.Resources, out)
	}
	reply(x, resp)
}

// checkConfigs is check for the configs of a resource. Those of brokers, loggers and any other type
// belong to the cluster.
func (a *access) checkConfigs(op acl.Operation, resource kmsg.ConfigResourceType, name string) error {
	switch resource {
	case kmsg.ConfigResourceTypeTopic:
		return a.check(op, acl.Topic, name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return a.check(op, acl.Group, name)
	}
	return a.checkCluster(op)
}

// isNamed tells whether a broker's name is this one's: 1, 01 and +1 are the same.
func (h *Handlers) isNamed(broker string) bool {
	id, err := strconv.Atoi(broker)
	return err == nil && id == int(h.Node)
}

// describe returns every config of a resource, with the values that hold now. It counts the groups without configs of their own.
func (h *Handlers) describe(a *access, asked *kmsg.DescribeConfigsRequestResource, plainGroups *int) ([]config.Described, error) {
	if err := a.checkConfigs(acl.DescribeConfigs, asked.ResourceType, asked.ResourceName); err != nil {
		return nil, err
	}
	switch asked.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if !validTopicName(asked.ResourceName) {
			return nil, fmt.Errorf("%q is not a valid topic name: %w", asked.ResourceName, kerr.InvalidTopicException)
		}
		img := h.Image()
		t, ok := img.Topic(asked.ResourceName)
		if !ok {
			return nil, fmt.Errorf("topic %q does not exist: %w", asked.ResourceName, kerr.UnknownTopicOrPartition)
		}
		own := img.Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name})
		return h.Config().DescribeTopic(own, t.Partitions[0].ReplicationFactor()), nil
	case kmsg.ConfigResourceTypeBroker:
		if asked.ResourceName == "" {
			return h.Config().DescribeClusterDefault(), nil
		}
		if !h.isNamed(asked.ResourceName) {
			return nil, fmt.Errorf("this is broker %d, not %q: ask that broker for its configs: %w", h.Node, asked.ResourceName, kerr.InvalidRequest)
		}
		return h.Config().DescribeBroker(), nil
	case kmsg.ConfigResourceTypeBrokerLogger:
		if !h.isNamed(asked.ResourceName) {
			return nil, fmt.Errorf("this is broker %d, not %q: ask that broker for its loggers: %w", h.Node, asked.ResourceName, kerr.InvalidRequest)
		}
		return h.describeLoggers(), nil
	case kmsg.ConfigResourceTypeClientMetrics:
		if asked.ResourceName == "" {
			return nil, fmt.Errorf("the subscription name is empty: %w", kerr.InvalidRequest)
		}
		return config.DescribeSubscription(h.Image().Config(metadata.ConfigResource{Type: metadata.ResourceClientMetrics, Name: asked.ResourceName})), nil
	case kmsg.ConfigResourceTypeGroupConfig:
		if asked.ResourceName == "" {
			return nil, fmt.Errorf("the group name is empty: %w", kerr.InvalidRequest)
		}
		own := h.Image().Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: asked.ResourceName})
		if len(own) == 0 {
			*plainGroups++
		}
		if len(own) == 0 && *plainGroups > plainGroupsMax {
			return nil, fmt.Errorf("the request names more than %d groups that have no config overrides; split it: %w", plainGroupsMax, kerr.InvalidRequest)
		}
		return h.Config().DescribeGroup(own), nil
	}
	return nil, fmt.Errorf("resource type %d is not supported; use topic (2), broker (4), broker logger (8), client metrics (16) or group (32): %w", asked.ResourceType, kerr.InvalidRequest)
}

func configAnswer(d *config.Described, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.Value = d.Name, d.Value
	out.ReadOnly, out.IsSensitive = d.ReadOnly, d.Sensitive
	out.Source, out.ConfigType = kmsg.ConfigSource(d.Source), kmsg.ConfigType(d.Type)
	if req.IncludeDocumentation {
		out.Documentation = &d.Doc
	}
	if req.IncludeSynonyms {
		for _, s := range d.Synonyms {
			out.ConfigSynonyms = append(out.ConfigSynonyms,
				kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: s.Name, Value: s.Value, Source: kmsg.ConfigSource(s.Source)})
		}
	}
	return out
}
