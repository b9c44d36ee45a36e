package controller

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// undeleteTopic decides on a CreateTopics request with undelete.CommandField.
func (c *Core) undeleteTopic(req *kmsg.CreateTopicsRequest, cmd *undelete.Command) (*kmsg.CreateTopicsResponse, []metadata.Record) {
	if len(req.Topics) != 1 {
		return CreateTopicsRefused(req, refuse(kerr.InvalidRequest, "an undelete takes one topic, not %d", len(req.Topics))), nil
	}
	recs, refusal := c.undeleteRecords(&req.Topics[0], cmd)
	if refusal != nil {
		return CreateTopicsRefused(req, refusal), nil
	}
	result := kmsg.NewCreateTopicsResponseTopic()
	result.Topic = req.Topics[0].Topic
	result.TopicID = cmd.ID
	resp := kmsg.NewPtrCreateTopicsResponse()
	resp.Topics = append(resp.Topics, result)
	if req.ValidateOnly {
		return resp, nil
	}
	return resp, recs
}

func (c *Core) undeleteRecords(asked *kmsg.CreateTopicsRequestTopic, cmd *undelete.Command) ([]metadata.Record, *Refusal) {
	name := asked.Topic
	live, taken := c.pending.Topic(name)
	t, retained := c.pending.RetainedTopic(cmd.ID)
	switch {
	case taken && live.ID == cmd.ID:
		return nil, nil // the request was sent again
	case !retained || t.Name != name:
		return nil, refuse(kerr.UnknownTopicID, "no deleted topic %q with id %s is kept; see moldau topic ls --deleted", name, cmd.ID)
	case taken:
		return nil, refuse(kerr.TopicAlreadyExists, "a new topic has the name; stop the clients that create it, save what you need of it, "+
			"run moldau topic rm %s, and then moldau topic undelete %[1]s --id=%s", name, t.ID)
	}
	if refusal := c.checkNewTopic(name); refusal != nil {
		return nil, refusal
	}
	if lost := c.pending.LostPartitions(t); len(lost) > 0 && !cmd.Partial {
		return nil, refuseLost(lost)
	}
	changed, refusal := c.returningConfigs(t, asked.Configs)
	if refusal == nil {
		refusal = c.mutations.admit(len(t.Partitions))
	}
	if refusal != nil {
		return nil, refusal
	}
	return append([]metadata.Record{&metadata.UndeleteTopicRecord{TopicID: t.ID}}, topicConfigRecords(name, changed)...), nil
}

func refuseLost(lost []int32) *Refusal {
	return refuse(kerr.PolicyViolation, "no complete copy is left of partitions %s: the brokers that were in sync have erased theirs for lack of "+
		"disk space, lost their disks, or were unregistered; use moldau topic restore if there is a backup, or undelete with --partial, "+
		"which leaves those partitions offline", prose.FirstNames(lost))
}

// returningConfigs checks and returns the configs that an undelete changes.
func (c *Core) returningConfigs(t *metadata.RetainedTopic, asked []kmsg.CreateTopicsRequestTopicConfig) (map[string]string, *Refusal) {
	changed, refusal := askedConfigs(t.Name, asked)
	if refusal != nil || len(changed) == 0 {
		return nil, refusal
	}
	all := maps.Clone(changed)
	for name, value := range t.Configs {
		if _, set := all[name]; !set {
			all[name] = value
		}
	}
	c.hints = hintsMax
	if err := c.schema.ValidateTopic(all, &c.hints); err != nil {
		return nil, refuse(kerr.InvalidConfig, "%v", err)
	}
	if c.schema.Tiered(all) != c.schema.Tiered(t.Configs) {
		return nil, refuse(kerr.InvalidConfig, "an undelete cannot turn tiered storage on or off; run moldau topic alter afterwards")
	}
	return changed, c.checkTiering(t.Name, t.Configs, all)
}
