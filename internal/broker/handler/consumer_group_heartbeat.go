package handler

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// ConsumerGroupHeartbeat: v0-v1 (KIP-848)
//
//	v1 regular expressions, and member ids that clients make (KIP-1082)
func init() {
	register(API{
		Key: kmsg.ConsumerGroupHeartbeat, Min: 0, Max: 1, serve: consumerGroupHeartbeat,
		Rights: "Read on the group and Describe on each subscribed topic; a regular expression matches only topics with Describe",
	})
}

func consumerGroupHeartbeat(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	if !decode(x, req) {
		return
	}
	refuse := func(errorCode int16) {
		resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
		resp.ErrorCode = errorCode
		reply(x, resp)
	}
	if !h.consumerProtocol() {
		refuse(kerr.UnsupportedVersion.Code)
		return
	}
	if err := h.access(x).checkSubscriber(req.Group, req.SubscribedTopicNames); err != nil {
		refuse(code(err))
		return
	}
	toGroup(h, x, req.Group, req, func(resp *kmsg.ConsumerGroupHeartbeatResponse, err error) {
		if code(err) == kerr.UnknownServerError.Code { // such as an assignment that is too large to store
			reply(x, &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: code(err), ErrorMessage: message(err)})
			return
		}
		if err != nil {
			refuse(code(err))
			return
		}
		resp.ErrorMessage = truncateMessage(resp.ErrorMessage)
		reply(x, resp)
	})
}

// checkSubscriber is check for a member of a group that the coordinator assigns topics to.
func (a *access) checkSubscriber(group string, topics []string) error {
	if err := a.check(acl.Read, acl.Group, group); err != nil {
		return err
	}
	return a.checkDescribes(topics)
}

// checkDescribes is check for describing each of the topics.
func (a *access) checkDescribes(topics []string) (err error) {
	for i := 0; err == nil && i < len(topics); i++ {
		err = a.check(acl.Describe, acl.Topic, topics[i])
	}
	return err
}

// consumerProtocol tells whether groups of the consumer protocol are served.
func (h *Handlers) consumerProtocol() bool {
	return h.Image().Features()[metadata.GroupFeature] > 0 && h.Config().ConsumerProtocol
}
