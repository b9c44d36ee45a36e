package controller

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// IsOutdated reports whether a change of a link was refused because it was made on top of an old version.
// An earlier copy of the same request may be what has replaced that version.
func IsOutdated(err error) bool { return errors.Is(err, errOutcomeUnknown) }

// CommitLink sets or removes a link. Its version must follow the stored one, or be 1 for a new link.
func (c *RemoteClient) CommitLink(ctx context.Context, rec metadata.LinkRecord) error {
	return c.request(ctx, remoteRequest{Link: new(linkRequest)}, &rec)
}

// CommitLinkedTopics replaces the Link of all the topics or of none. Each version must follow the stored one.
// A topic grows if its record has more partitions than it.
func (c *RemoteClient) CommitLinkedTopics(ctx context.Context, topics []metadata.LinkedTopicRecord) error {
	recs := make([]metadata.Record, len(topics))
	for i := range topics {
		recs[i] = &topics[i]
	}
	return c.request(ctx, remoteRequest{Link: new(linkRequest)}, recs...)
}

// CreateLinkedTopic creates a topic with the partitions and configs of link, so that it is never writable.
func (c *RemoteClient) CreateLinkedTopic(ctx context.Context, name string, replicas int, link metadata.LinkedTopic) error {
	asked := &linkRequest{Topic: name, Replicas: replicas}
	return c.request(ctx, remoteRequest{Link: asked}, &metadata.LinkedTopicRecord{Link: link})
}

// CommitLinkNotes sets notes of a link, and removes those that are nil.
func (c *RemoteClient) CommitLinkNotes(ctx context.Context, link string, notes map[string]*string) error {
	var recs []metadata.Record
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		recs = append(recs, &metadata.ConfigRecord{Resource: metadata.LinkNotes(link), Name: name, Value: notes[name]})
	}
	for chunk := range slices.Chunk(recs, notesPerRequest) {
		if err := c.request(ctx, remoteRequest{Link: new(linkRequest)}, chunk...); err != nil {
			return err
		}
	}
	return nil
}

const notesPerRequest = 1000

// CommitLinkACLs commits ACLRecords together with the ConfigRecords of the link's notes about them. It may be repeated.
func (c *RemoteClient) CommitLinkACLs(ctx context.Context, recs []metadata.Record) error {
	return c.request(ctx, remoteRequest{Link: new(linkRequest)}, recs...)
}

// AlterLinkedTopic sets configs of a read-only copy, and removes those that are nil.
func (c *RemoteClient) AlterLinkedTopic(ctx context.Context, topic ids.TopicID, configs map[string]*string) error {
	var recs []metadata.Record
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		recs = append(recs, &metadata.ConfigRecord{Name: name, Value: configs[name]})
	}
	return c.request(ctx, remoteRequest{Link: &linkRequest{Alter: &topic}}, recs...)
}

// linkRequest marks a remoteRequest about links.
type linkRequest struct {
	// Alter is the topic whose configs the records are.
	Alter *ids.TopicID `json:"alter,omitempty"`
	// Topic and Replicas are set if a topic is to be created.
	Topic    string `json:"topic,omitempty"`
	Replicas int    `json:"replicas,omitempty"`
}

// changeLinks decides on the records of a linkRequest, which are granted all or none.
func (c *Core) changeLinks(from remoteSender, asked *linkRequest, wanted []metadata.Record) ([]metadata.Record, *Refusal) {
	if refusal := c.checkBrokerEpoch(from.node, from.brokerEpoch); refusal != nil {
		return nil, refusal
	}
	if asked.Alter != nil {
		return c.alterLinkedTopic(*asked.Alter, wanted)
	}
	var all []metadata.Record
	rules := make(map[acl.Rule]bool)
	seen := make(map[ids.TopicID]bool)
	for _, one := range wanted {
		recs := []metadata.Record{one}
		var refusal *Refusal
		switch rec := one.(type) {
		case *metadata.LinkRecord:
			refusal = c.checkLink(rec)
		case *metadata.ConfigRecord:
			if _, ok := c.pending.Link(rec.Resource.Name); !ok || rec.Resource != metadata.LinkNotes(rec.Resource.Name) {
				refusal = refuse(kerr.InvalidRequest, "link %q does not exist", rec.Resource.Name)
			}
		case *metadata.ACLRecord:
			recs, refusal = c.changeLinkedRule(rec, rules)
		case *metadata.LinkedTopicRecord:
			switch {
			case seen[rec.TopicID]:
				refusal = refuse(kerr.InvalidRequest, "topic %s is in the request more than once", rec.TopicID)
			case asked.Topic != "":
				recs, refusal = c.createLinkedTopic(asked, rec)
			default:
				recs, refusal = c.changeLinkedTopic(rec)
			}
			seen[rec.TopicID] = true
		default:
			refusal = refuse(kerr.InvalidRequest, "a change of a link cannot have a %T", one)
		}
		if refusal != nil {
			return nil, refusal
		}
		all = append(all, recs...)
	}
	return all, nil
}

// changeLinkedRule adds the rule to those that the request has changed so far.
func (c *Core) changeLinkedRule(rec *metadata.ACLRecord, changed map[acl.Rule]bool) ([]metadata.Record, *Refusal) {
	rules := c.pending.ACLs()
	if changed[rec.Rule] || rules.Has(rec.Rule) != rec.Remove {
		return nil, nil
	}
	changed[rec.Rule] = true
	switch refusal := checkRule(rec.Rule); {
	case rec.Remove:
	case refusal != nil:
		return nil, refuse(refusal.Code, "%.200s: %s", rec.Rule, refusal.Message)
	case rules.Len()+len(changed) > rulesMax:
		return nil, refuseTooManyRules()
	}
	return []metadata.Record{rec}, nil
}

func (c *Core) alterLinkedTopic(topic ids.TopicID, wanted []metadata.Record) ([]metadata.Record, *Refusal) {
	t, ok := c.pending.TopicByID(topic)
	if !ok || !t.Link.ReadOnly() {
		return nil, refuse(kerr.InvalidRequest, "topic %s is no read-only copy", topic)
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name}
	for _, one := range wanted {
		rec, ok := one.(*metadata.ConfigRecord)
		if !ok {
			return nil, refuse(kerr.InvalidRequest, "a change of configs cannot have a %T", one)
		}
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: rec.Name, Value: rec.Value, Op: opSet}
		if rec.Value == nil {
			change.Op = opDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	c.hints = hintsMax
	return c.alterResource(&resource)
}

func (c *Core) checkLink(rec *metadata.LinkRecord) *Refusal {
	name := rec.Link.Name
	var version int64
	if stored, ok := c.pending.Link(name); ok {
		version = stored.Version
	}
	if rec.Link.Version != version+1 {
		return refuse(errOutcomeUnknown, "link %q has version %d, not %d", name, version, rec.Link.Version-1)
	}
	if !rec.Remove {
		return nil
	}
	for t := range c.pending.LinkedTopics(name) {
		if t.Link.ReadOnly() {
			return refuse(kerr.PolicyViolation, "link %q still has the read-only topic %q; promote or fail over its topics, "+
				"or pause the link and delete them", name, t.Name)
		}
	}
	return nil
}

func (c *Core) createLinkedTopic(asked *linkRequest, rec *metadata.LinkedTopicRecord) ([]metadata.Record, *Refusal) {
	link, ok := c.pending.Link(rec.Link.Link)
	count := len(rec.Link.Partitions)
	switch {
	case !ok || link.Ended || link.Paused:
		return nil, refuse(errOutcomeUnknown, "link %q is not active", rec.Link.Link)
	case count == 0 || count > restoredPartitionsMax:
		return nil, refuse(kerr.InvalidPartitions, "it has %d partitions, and a link can create 1 to %d", count, restoredPartitionsMax)
	case asked.Topic == metadataTopic || asked.Topic == offsetsTopic || asked.Topic == transactionsTopic || asked.Topic == shareTopic:
		return nil, refuse(kerr.InvalidTopicException, "topic %s is internal", asked.Topic)
	}
	if refusal := c.checkNewTopic(asked.Topic); refusal != nil {
		return nil, refusal
	}
	configs := rec.Link.Configs
	c.hints = hintsMax
	if err := c.schema.ValidateTopic(configs, &c.hints); err != nil {
		return nil, refuse(kerr.InvalidConfig, "%v", err)
	}
	if refusal := c.checkTiering(asked.Topic, nil, configs); refusal != nil {
		return nil, refusal
	}
	parts, refusal := c.place(count, int16(asked.Replicas), c.placed)
	if refusal != nil {
		return nil, refusal
	}
	rec.TopicID = c.newID()
	topic := []metadata.Record{&metadata.TopicRecord{Name: asked.Topic, TopicID: rec.TopicID}}
	return slices.Concat(topic, topicConfigRecords(asked.Topic, configs), partitionRecords(rec.TopicID, 0, parts), []metadata.Record{rec}), nil
}

func (c *Core) changeLinkedTopic(rec *metadata.LinkedTopicRecord) ([]metadata.Record, *Refusal) {
	t, ok := c.pending.TopicByID(rec.TopicID)
	if !ok {
		return nil, refuse(errOutcomeUnknown, "no topic has id %s", rec.TopicID)
	}
	var version int64
	if t.Link != nil {
		version = t.Link.Version
	}
	if rec.Link.Version != version+1 || len(rec.Link.Partitions) < len(t.Partitions) {
		return nil, refuse(errOutcomeUnknown, "topic %q has changed", t.Name)
	}
	if _, ok := c.pending.Link(rec.Link.Link); !ok && !t.Link.ReadOnly() {
		return nil, refuse(kerr.InvalidRequest, "link %q does not exist", rec.Link.Link)
	}
	recs, refusal := c.cutLinkedTopic(t, &rec.Link)
	if refusal != nil {
		return nil, refusal
	}
	if add := len(rec.Link.Partitions) - len(t.Partitions); add > 0 {
		parts, refusal := c.morePartitions(new(kmsg.CreatePartitionsRequestTopic), len(t.Partitions[0].Target()), add, 0)
		if refusal != nil {
			return nil, refusal
		}
		recs = append(recs, partitionRecords(t.ID, len(t.Partitions), parts)...)
	}
	return append(recs, rec), nil
}

// cutLinkedTopic begins the leader epochs that next asks for, and enters them there. They fence the uploads
// that are under way.
func (c *Core) cutLinkedTopic(t *metadata.Topic, next *metadata.LinkedTopic) (recs []metadata.Record, refusal *Refusal) {
	for i, p := range t.Partitions {
		cut := &next.Partitions[i]
		if cut.CutEpoch != metadata.NextCutEpoch {
			continue
		}
		if remote, ok := c.pending.RemoteLog(t.ID, int32(i)); ok && !remote.Detached && remote.End > cut.Cut {
			return nil, refuse(kerr.PolicyViolation, "partition %d is in the bucket up to offset %d, and cannot be cut at %d", i, remote.End, cut.Cut)
		}
		cut.CutEpoch = p.LeaderEpoch + 1
		recs = append(recs, &metadata.PartitionChangeRecord{TopicID: t.ID, PartitionID: int32(i), Leader: p.Leader})
	}
	return recs, nil
}
