package controller

import (
	"context"
	"slices"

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

// sameACLs returns the records that give a topic the ACLs of another, and deny what only its own name would allow.
func (c *Core) sameACLs(from, to string) (recs []metadata.Record) {
	rules := c.pending.ACLs()
	wanted, given := grantsFor(rules, from), grantsFor(rules, to)
	add := func(rule acl.Rule) {
		rule.Name = to
		if !rules.Has(rule) {
			rules = rules.With(rule)
			recs = append(recs, &metadata.ACLRecord{Rule: rule})
		}
	}
	for _, grant := range wanted {
		if !slices.Contains(given, grant) {
			add(grant)
		}
	}
	for _, grant := range given {
		if grant.Permission == acl.Allow && !slices.Contains(wanted, grant) {
			grant.Permission = acl.Deny
			add(grant)
		}
	}
	return recs
}

// grantsFor returns the rules that apply to a topic, as literal ones without a name.
func grantsFor(rules *acl.Set, topic string) (grants []acl.Rule) {
	for rule := range rules.Matching(acl.Filter{
		Resource:   acl.Topic,
		Pattern:    kmsg.ACLResourcePatternTypeMatch,
		Operation:  kmsg.ACLOperationAny,
		Permission: kmsg.ACLPermissionTypeAny,
		Name:       &topic,
	}) {
		rule.Pattern = acl.Literal
		rule.Name = ""
		grants = append(grants, rule)
	}
	return grants
}
