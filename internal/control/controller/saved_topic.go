package controller

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// savedRequest asks for the topic in which a reversed link saves records of the topic Like. The records of its
// remoteRequest are the new topic's configs.
type savedRequest struct {
	Name string      `json:"name"`
	Like ids.TopicID `json:"like"`
}

// CreateSavedTopic creates a topic with the partition count, replication factor and ACLs of another, unless it
// exists. configs must not be empty.
func (c *RemoteClient) CreateSavedTopic(ctx context.Context, name string, like ids.TopicID, configs map[string]string) error {
	return c.request(ctx, remoteRequest{Saved: &savedRequest{Name: name, Like: like}}, topicConfigRecords(name, configs)...)
}

func (c *Core) createSavedTopic(from remoteSender, asked *savedRequest, configs []metadata.Record) ([]metadata.Record, *Refusal) {
	if refusal := c.checkBrokerEpoch(from.node, from.brokerEpoch); refusal != nil {
		return nil, refusal
	}
	like, ok := c.pending.TopicByID(asked.Like)
	if !ok {
		return nil, refuse(kerr.UnknownTopicID, "no topic has id %s", asked.Like)
	}
	if _, exists := c.pending.Topic(asked.Name); exists {
		return nil, nil
	}
	if refusal := c.checkNewTopic(asked.Name); refusal != nil {
		return nil, refusal
	}
	factor := max(1, min(like.Partitions[0].ReplicationFactor(), c.placeableBrokers()))
	parts, refusal := c.place(len(like.Partitions), int16(factor), c.placed)
	if refusal != nil {
		return nil, refusal
	}
	id := c.newID()
	recs := []metadata.Record{&metadata.TopicRecord{Name: asked.Name, TopicID: id}}
	for _, one := range configs {
		rec, ok := one.(*metadata.ConfigRecord)
		if !ok || rec.Resource != (metadata.ConfigResource{Type: metadata.ResourceTopic, Name: asked.Name}) {
			return nil, refuse(kerr.InvalidRequest, "topic %q cannot be created with %+v", asked.Name, one)
		}
		recs = append(recs, rec)
	}
	recs = append(recs, partitionRecords(id, 0, parts)...)
	return append(recs, c.sameACLs(like.Name, asked.Name)...), nil
}

// sameACLs returns the records that apply the ACLs of one topic to another. Without any, everybody might read it.
func (c *Core) sameACLs(from, to string) (recs []metadata.Record) {
	filter := acl.Filter{
		Resource:   acl.Topic,
		Pattern:    kmsg.ACLResourcePatternTypeMatch,
		Operation:  kmsg.ACLOperationAny,
		Permission: kmsg.ACLPermissionTypeAny,
		Name:       &from,
	}
	rules := c.pending.ACLs()
	for rule := range c.pending.ACLs().Matching(filter) {
		if rule.Pattern == acl.Prefixed && strings.HasPrefix(to, rule.Name) || rule.Name == acl.Wildcard {
			continue
		}
		rule.Pattern = acl.Literal
		rule.Name = to
		if !rules.Has(rule) {
			rules = rules.With(rule)
			recs = append(recs, &metadata.ACLRecord{Rule: rule})
		}
	}
	return recs
}
