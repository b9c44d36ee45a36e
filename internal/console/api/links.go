package api

import (
	"context"
	"errors"
	"net/http"
	"regexp"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func (a *API) linkRoutes() {
	const tag = "Links"
	route(a, operation{method: http.MethodGet, path: "/links", id: "listLinks", tag: tag, summary: "List the links that copy other clusters' topics"}, listLinks)
	route(a, operation{method: http.MethodGet, path: "/links/{link}", id: "getLink", tag: tag, summary: "Describe a link"}, getLink)
	route(a, operation{method: http.MethodGet, path: "/links/{link}/topics/{topic}", id: "getLinkedTopic", tag: tag, summary: "Describe the partitions of a link's topic"}, getLinkedTopic)
	route(a, operation{method: http.MethodPost, path: "/links/{link}/pause", id: "pauseLink", tag: tag, summary: "Pause a link, or some of its topics"}, changeLink(linkapi.OpPause))
	route(a, operation{method: http.MethodPost, path: "/links/{link}/resume", id: "resumeLink", tag: tag, summary: "Resume a link, or some of its topics"}, changeLink(linkapi.OpResume))
}

// InLink is embedded in the input of a route below /links/{link}.
type InLink struct {
	Link string `path:"link" maxLength:"100" doc:"The link's name."`
}

type linkList struct {
	Supported bool          `json:"supported" doc:"False if the brokers have no links, as those of Apache Kafka."`
	Links     []linkSummary `json:"links" doc:"Sorted by name."`
}

func listLinks(ctx context.Context, c *call, _ *struct{}) (*linkList, error) {
	outcome, err := admin.SendLinkCommand(ctx, c.anyBroker(), linkapi.Command{Op: linkapi.OpStatus})
	if err != nil && !errors.Is(err, admin.ErrNoLinks) {
		return nil, err
	}
	return &linkList{Supported: err == nil, Links: convertAll(outcome.Links, summarizeLink)}, nil
}

func getLink(ctx context.Context, c *call, in *InLink) (*linkDetail, error) {
	outcome, err := commandLink(ctx, c, linkapi.Command{Op: linkapi.OpStatus, Name: in.Link})
	if err != nil {
		return nil, err
	}
	return describeLink(outcome.Links[0]), nil
}

type linkedTopicInput struct {
	InLink
	InTopic
}

type linkedTopicDetail struct {
	Topic      linkedTopic       `json:"topic"`
	Partitions []linkedPartition `json:"partitions" doc:"Empty once the topic is writable."`
}

func getLinkedTopic(ctx context.Context, c *call, in *linkedTopicInput) (*linkedTopicDetail, error) {
	if _, err := fetchTopic(ctx, c.anyBroker(), in.Topic); err != nil {
		return nil, err
	}
	cmd := linkapi.Command{Op: linkapi.OpStatus, Name: in.Link, Topics: []string{regexp.QuoteMeta(in.Topic)}, Partitions: true}
	outcome, err := commandLink(ctx, c, cmd)
	if err != nil {
		return nil, err
	}
	if len(outcome.Links[0].Topics) == 0 {
		return nil, statusErrorf(http.StatusNotFound, "link %q has no topic %q", in.Link, in.Topic)
	}
	t := outcome.Links[0].Topics[0]
	return &linkedTopicDetail{Topic: describeLinkedTopic(t), Partitions: convertAll(t.Partitions, describeLinkedPartition)}, nil
}

type linkChangeRequest struct {
	Topics []string `json:"topics,omitempty" minItems:"1" maxItems:"10000" doc:"Their names here, not patterns. The default is the whole link."`
}

type linkChangeInput struct {
	InLink
	Body linkChangeRequest
}

type linkChange struct {
	Notes []string `json:"notes" doc:"What to know or do next."`
}

func changeLink(op linkapi.Op) func(context.Context, *call, *linkChangeInput) (*linkChange, error) {
	return func(ctx context.Context, c *call, in *linkChangeInput) (*linkChange, error) {
		outcome, err := commandLink(ctx, c, linkapi.Command{Op: op, Name: in.Link, Topics: convertAll(in.Body.Topics, regexp.QuoteMeta)})
		return &linkChange{Notes: orEmpty(outcome.Notes)}, err
	}
}

// commandLink sends a command for one link. Without an error, the outcome has that link's status.
func commandLink(ctx context.Context, c *call, cmd linkapi.Command) (linkapi.Outcome, error) {
	outcome, err := admin.SendLinkCommand(ctx, c.anyBroker(), cmd)
	switch {
	case errors.Is(err, admin.ErrNoLinks):
		err = statusErrorf(http.StatusNotFound, "%v", err)
	case err == nil && len(outcome.Links) != 1:
		err = errors.New("the response does not mention the link")
	}
	return outcome, err
}

type topicLink struct {
	Name       string `json:"name" doc:"Of the link."`
	SourceName string `json:"source_name" doc:"The topic's name on the source."`
}

// findTopicLink returns nil unless a topic is a read-only copy.
func findTopicLink(ctx context.Context, c *call, topic string) (*topicLink, error) {
	linked, err := admin.LinkedTopics(ctx, c.anyBroker(), []string{topic})
	lineage := linked[topic]
	if lineage == nil {
		return nil, err
	}
	return &topicLink{Name: lineage.Link, SourceName: lineage.SourceName}, nil
}
