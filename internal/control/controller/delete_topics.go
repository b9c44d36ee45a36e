package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// topicDeletion is one topic that a DeleteTopics asks for, by name or by id.
type topicDeletion struct {
	name *string
	id   ids.TopicID
}

// topicKey is a topic by its name, or by its id where that is not zero.
type topicKey struct {
	name string
	id   ids.TopicID
}

func (d *topicDeletion) key() topicKey {
	if d.name != nil {
		return topicKey{name: *d.name}
	}
	return topicKey{id: d.id}
}

func topicDeletions(req *kmsg.DeleteTopicsRequest) []topicDeletion {
	if req.Version >= 6 {
		out := make([]topicDeletion, len(req.Topics))
		for i := range req.Topics {
			out[i] = topicDeletion{req.Topics[i].Topic, req.Topics[i].TopicID}
		}
		return out
	}
	out := make([]topicDeletion, len(req.TopicNames))
	for i := range req.TopicNames {
		out[i] = topicDeletion{name: &req.TopicNames[i]}
	}
	return out
}

// DeleteTopics decides on versions 1 to 6: by name up to 5, by name or id in 6
// (KIP-516). A topic that is meant twice, by name or id or both, is not deleted
// (Java: ControllerApis.deleteTopics).
func (c *Core) DeleteTopics(req *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, []metadata.Record) {
	if !c.config.DeleteTopicEnable {
		code := kerr.TopicDeletionDisabled
		if req.Version < 3 {
			code = kerr.InvalidRequest
		}
		return DeleteTopicsRefused(req, refuse(code, "delete.topic.enable is false on this cluster")), nil
	}
	options, err := undelete.DeletionField.Get(&req.UnknownTags)
	switch {
	case err != nil:
		return DeleteTopicsRefused(req, refuse(kerr.InvalidRequest, "%v", err)), nil
	case options != nil && options.Purge:
		return c.purgeTopics(req)
	}
	if refusal := c.checkDeletable(); refusal != nil {
		return DeleteTopicsRefused(req, refusal), nil
	}
	asked := topicDeletions(req)
	valid, resp := checkDeletions(asked)
	byID, byName := make(map[ids.TopicID]bool), make(map[string]bool)
	for i := range asked {
		if asked[i].name == nil {
			byID[asked[i].id] = true
		}
	}
	for _, d := range valid {
		if d.name != nil {
			byName[*d.name] = true
		}
	}
	var recs []metadata.Record
	deleteTopic := c.deleter()
	for _, d := range valid {
		t, refusal := c.topicToDelete(d)
		switch {
		case refusal != nil:
			resp.add(d.name, d.id, refusal)
		case d.name == nil && byName[t.Name]:
			// The answer to the name says so.
		case d.name != nil && byID[t.ID]:
			resp.add(d.name, t.ID, refuse(kerr.InvalidRequest, "topic %q is in the request both by name and by id", t.Name))
		default:
			refusal = c.mutations.admit(len(t.Partitions))
			if resp.add(&t.Name, t.ID, refusal); refusal == nil {
				rec, outcome := deleteTopic(t.ID)
				recs = append(recs, rec)
				if options != nil {
					resp.setOutcome(outcome)
				}
			}
		}
	}
	if len(recs) > recordsMax {
		return DeleteTopicsRefused(req, refuseTooMany(len(recs))), nil
	}
	return resp.DeleteTopicsResponse, recs
}

type deleteTopicsResponse struct {
	*kmsg.DeleteTopicsResponse
	messages errorMessageBudget
}

func (r *deleteTopicsResponse) add(name *string, id ids.TopicID, refusal *Refusal) {
	t := kmsg.NewDeleteTopicsResponseTopic()
	t.Topic, t.TopicID = name, id
	t.ErrorCode, t.ErrorMessage = r.messages.wire(refusal)
	r.Topics = append(r.Topics, t)
}

// setOutcome describes the topic that was added last.
func (r *deleteTopicsResponse) setOutcome(outcome undelete.Outcome) {
	undelete.OutcomeField.Set(&r.Topics[len(r.Topics)-1].UnknownTags, outcome)
}

// checkDeletions returns what is asked for properly, and answers the rest.
func checkDeletions(asked []topicDeletion) ([]*topicDeletion, *deleteTopicsResponse) {
	resp := &deleteTopicsResponse{DeleteTopicsResponse: kmsg.NewPtrDeleteTopicsResponse()}
	proper := make([]topicDeletion, 0, len(asked))
	for i := range asked {
		d := &asked[i]
		switch {
		case d.name == nil && d.id.IsZero():
			resp.add(nil, d.id, refuse(kerr.InvalidRequest, "neither a topic name nor a topic id was given"))
		case d.name != nil && !d.id.IsZero():
			resp.add(d.name, d.id, refuse(kerr.InvalidRequest, "topic %q is given with both a name and an id; use only one", *d.name))
		default:
			proper = append(proper, *d)
		}
	}
	single, duplicates := withoutDuplicates(proper, (*topicDeletion).key)
	for _, key := range duplicates {
		if !key.id.IsZero() {
			resp.add(nil, key.id, refuse(kerr.InvalidRequest, "topic id %s is in the request more than once", key.id))
		} else {
			resp.add(&key.name, ids.ZeroUUID, refuse(kerr.InvalidRequest, "topic %q is in the request more than once", key.name))
		}
	}
	return single, resp
}

func (c *Core) topicToDelete(d *topicDeletion) (*metadata.Topic, *Refusal) {
	if d.name != nil {
		if t, ok := c.pending.Topic(*d.name); ok {
			return t, nil
		}
		return nil, refuse(kerr.UnknownTopicOrPartition, "topic %q does not exist", *d.name)
	}
	if t, ok := c.pending.TopicByID(d.id); ok {
		return t, nil
	}
	return nil, refuse(kerr.UnknownTopicID, "no topic has id %s", d.id)
}

// DeleteTopicsRefused answers every topic of a request alike.
func DeleteTopicsRefused(req *kmsg.DeleteTopicsRequest, refusal *Refusal) *kmsg.DeleteTopicsResponse {
	resp := &deleteTopicsResponse{DeleteTopicsResponse: kmsg.NewPtrDeleteTopicsResponse()}
	for _, d := range topicDeletions(req) {
		resp.add(d.name, d.id, refusal)
	}
	return resp.DeleteTopicsResponse
}
