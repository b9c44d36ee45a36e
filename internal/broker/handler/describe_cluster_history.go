package handler

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// History is the last hour of this broker.
type History interface {
	OfBroker() *wire.History
	OfTopic(ids.TopicID) *wire.History
	// OfGroup returns nil if the lag includes a topic that the client may not describe.
	OfGroup(name string, mayDescribe func(topic string) bool) *wire.History
	// Rates returns the recent rates of the busiest topics, and whether the others had no records.
	Rates(*metadata.Image) (topics []wire.TopicRate, complete bool)
}

// attachHistory responds to a query, if the client may describe what it is about.
func (h *Handlers) attachHistory(a *access, request, response *kmsg.Tags) {
	q, asked := wire.AttachedHistoryQuery(request)
	switch {
	case !asked || h.History == nil:
	case q.Scope == wire.HistoryOfBroker && a.allowsCluster(acl.Describe):
		h.History.OfBroker().Attach(response)
	case q.Scope == wire.HistoryOfGroup && a.allows(acl.Describe, acl.Group, q.Name):
		mayDescribe := func(topic string) bool { return a.allows(acl.Describe, acl.Topic, topic) }
		if history := h.History.OfGroup(q.Name, mayDescribe); history != nil {
			history.Attach(response)
		}
	case q.Scope == wire.HistoryOfTopic && a.allows(acl.Describe, acl.Topic, q.Name):
		var id ids.TopicID // a topic that this broker has yet to learn of has had no traffic here
		if t, ok := h.Image().Topic(q.Name); ok {
			id = t.ID
		}
		h.History.OfTopic(id).Attach(response)
	}
}

// attachActivity reports on the topics that the client may describe. Principals are for those who
// may describe the cluster, and so can list them in its ACLs anyway.
func (h *Handlers) attachActivity(a *access, request, response *kmsg.Tags) {
	if !wire.ActivityAsked(request) {
		return
	}
	var activity wire.Activity
	activity.Writes, activity.WritesCut = h.writes.list(time.Now().UnixMilli())
	activity.Writes = slices.DeleteFunc(activity.Writes, func(w wire.Write) bool { return !a.allows(acl.Describe, acl.Topic, w.Topic) })
	if !a.allowsCluster(acl.Describe) {
		for i := range activity.Writes {
			activity.Writes[i].Principal = ""
		}
	}
	if h.History != nil {
		activity.Rates, activity.RatesComplete = h.History.Rates(h.Image())
		activity.Rates = slices.DeleteFunc(activity.Rates, func(t wire.TopicRate) bool { return !a.allows(acl.Describe, acl.Topic, t.Topic) })
	}
	activity.Attach(response)
}
