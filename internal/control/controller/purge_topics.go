package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// incarnations are the topics that have or had one name.
type incarnations struct {
	live     *metadata.Topic   // nil if none exists
	kept     []*metadata.Topic // that one, and those that are retained
	backedUp []ids.TopicID
	tiered   []ids.TopicID
}

// purgeTopics decides on a deletion that erases everything that is kept under its names.
func (c *Core) purgeTopics(req *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, []metadata.Record) {
	valid, resp := checkDeletions(topicDeletions(req))
	all := c.incarnationsOf(valid)
	var recs []metadata.Record
	var backedUp []ids.TopicID
	for _, d := range valid {
		if d.name == nil {
			resp.add(nil, d.id, refuse(kerr.InvalidRequest, "a purge takes names, not ids"))
			continue
		}
		found := all[*d.name]
		refusal := c.checkPurge(*d.name, found)
		resp.add(d.name, ids.ZeroUUID, refusal)
		if refusal != nil {
			continue
		}
		onlyTiered := func(id ids.TopicID) bool { return !slices.Contains(found.backedUp, id) }
		resp.setOutcome(undelete.Outcome{
			Backups:   found.backedUp,
			Tiered:    slices.ContainsFunc(found.tiered, onlyTiered),
			Borrowers: c.borrowers(found.backedUp),
			Down:      c.downReplicas(found.kept),
		})
		recs = append(recs, c.erasures(found)...)
		backedUp = append(backedUp, found.backedUp...)
	}
	purges, _ := c.purgeBackups(backedUp) // checkPurge has seen any refusal
	recs = append(recs, purges...)
	if len(recs) > recordsMax {
		return DeleteTopicsRefused(req, refuseTooMany(len(recs))), nil
	}
	return resp.DeleteTopicsResponse, recs
}

// erasures returns the records that remove the topics. One that exists is retained first: brokers erase a
// retained topic at once, and any other only after its file.delete.delay.ms.
func (c *Core) erasures(found *incarnations) (recs []metadata.Record) {
	if found.live != nil && c.pending.HasTiering() {
		recs = append(recs, &metadata.RetainTopicRecord{TopicID: found.live.ID})
	}
	for _, t := range found.kept {
		recs = append(recs, &metadata.RemoveTopicRecord{TopicID: t.ID})
	}
	return recs
}

// downReplicas returns the sorted brokers that have replicas of the topics, and are fenced or unregistered.
func (c *Core) downReplicas(topics []*metadata.Topic) (down []ids.NodeID) {
	for _, t := range topics {
		for i := range t.Partitions {
			for _, node := range t.Partitions[i].Replicas {
				if b, ok := c.pending.Broker(node); (!ok || b.Fenced) && !slices.Contains(down, node) {
					down = append(down, node)
				}
			}
		}
	}
	slices.Sort(down)
	return down
}

func (c *Core) checkPurge(name string, found *incarnations) *Refusal {
	if len(found.kept) == 0 && len(found.backedUp) == 0 {
		return refuse(kerr.UnknownTopicOrPartition, "topic %q does not exist", name)
	}
	if _, refusal := c.purgeBackups(found.backedUp); refusal != nil {
		return refusal
	}
	if found.live == nil {
		return nil
	}
	return c.mutations.admit(len(found.live.Partitions))
}

// incarnationsOf has an entry for each name that is asked for.
func (c *Core) incarnationsOf(asked []*topicDeletion) map[string]*incarnations {
	all := make(map[string]*incarnations)
	for _, d := range asked {
		if d.name == nil {
			continue
		}
		found := new(incarnations)
		if t, ok := c.pending.Topic(*d.name); ok {
			found = &incarnations{live: t, kept: []*metadata.Topic{t}}
			if c.pending.IsTiered(t.ID) {
				found.tiered = append(found.tiered, t.ID)
			}
		}
		all[*d.name] = found
	}
	for t := range c.pending.RetainedTopics() {
		if found := all[t.Name]; found != nil {
			found.kept = append(found.kept, &t.Topic)
			if len(t.RemoteLogs) > 0 {
				found.tiered = append(found.tiered, t.ID)
			}
		}
	}
	for t := range c.pending.BackupTopics() {
		if found := all[t.Name]; found != nil {
			found.backedUp = append(found.backedUp, t.ID)
		}
	}
	return all
}
