package handler

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// DeleteTopics: v1-v6
//
//	v5 error messages (KIP-599); v6 by topic id (KIP-516)
func init() {
	register(API{
		Key: kmsg.DeleteTopics, Min: 1, Max: 6, byController: deleteTopics,
		Rights: "Delete on the cluster or on each topic; Describe on a topic to learn its name, or that it does not exist; for a purge also Alter on the cluster",
	})
}

func deleteTopics(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	req, a := call.req.(*kmsg.DeleteTopicsRequest), h.callerAccess(call)
	if isPurge(req) {
		if denial := denyUnlessOperator(a, req); denial != nil {
			return denial
		}
	}
	if a.allowsCluster(acl.Delete) {
		return decide(ctx, h, call)
	}
	h.catchUp(call.x)
	d := topicDeletions{img: h.Image(), access: a}
	req.TopicNames = withoutDenied(req.TopicNames, func(name string) string { return name }, d.deniesName)
	req.Topics = withoutDenied(req.Topics, deletionKey, d.denies)
	resp := kmsg.NewPtrDeleteTopicsResponse()
	if len(req.TopicNames)+len(req.Topics) > 0 || len(d.denied) == 0 {
		resp = decide(ctx, h, call).(*kmsg.DeleteTopicsResponse)
	}
	resp.Topics = append(resp.Topics, d.denied...)
	return resp
}

// deletionKey tells apart all entries that the controller does: a null name is not an empty one.
func deletionKey(t kmsg.DeleteTopicsRequestTopic) topicKey {
	if t.Topic == nil {
		return topicKey{id: t.TopicID}
	}
	return topicKey{name: "=" + *t.Topic, id: t.TopicID}
}

// topicDeletions authorizes the topics of one request (Java: ControllerApis.deleteTopics).
type topicDeletions struct {
	img      *metadata.Image
	access   *access
	denied   []kmsg.DeleteTopicsResponseTopic
	messages errorMessageBudget
}

func (d *topicDeletions) denies(t kmsg.DeleteTopicsRequestTopic) bool {
	switch {
	case (t.Topic == nil) == (t.TopicID == ids.ZeroUUID): // the controller rejects neither and both
		return false
	case t.Topic != nil:
		return d.deniesName(*t.Topic)
	}
	topic, exists := d.img.TopicByID(t.TopicID)
	if !exists { // not left to the controller, which may know the id by now
		return d.deny(nil, t.TopicID, fmt.Errorf("no topic has id %s: %w", ids.TopicID(t.TopicID), kerr.UnknownTopicID))
	}
	var name *string
	if d.access.allows(acl.Describe, acl.Topic, topic.Name) {
		name = &topic.Name
	}
	return d.deny(name, t.TopicID, d.access.check(acl.Delete, acl.Topic, topic.Name))
}

func (d *topicDeletions) deniesName(name string) bool {
	err := d.access.check(acl.Delete, acl.Topic, name)
	_, exists := d.img.Topic(name)
	if err == nil {
		err = d.access.check(acl.Describe, acl.Topic, name)
	} else if !exists && d.access.allows(acl.Describe, acl.Topic, name) {
		err = fmt.Errorf("topic %q does not exist: %w", name, kerr.UnknownTopicOrPartition)
	}
	return d.deny(&name, ids.ZeroUUID, err)
}

// deny reports whether there is an error, and adds it to the response.
func (d *topicDeletions) deny(name *string, id ids.TopicID, err error) bool {
	if err != nil {
		d.denied = append(d.denied, kmsg.DeleteTopicsResponseTopic{Topic: name, TopicID: id, ErrorCode: code(err), ErrorMessage: d.messages.message(err)})
	}
	return err != nil
}
