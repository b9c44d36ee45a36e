package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
)

// ShareGroupHeartbeat: v1 (KIP-932)
func init() {
	register(API{
		Key: kmsg.ShareGroupHeartbeat, Min: 1, Max: 1, serve: shareGroupHeartbeat,
		Remark: "asks for the next heartbeat after 200 ms while an assignment is pending",
		Rights: "Read on the group and Describe on each subscribed topic",
	})
}

func shareGroupHeartbeat(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	if !decode(x, req) {
		return
	}
	answer := func(resp *kmsg.ShareGroupHeartbeatResponse, err error) {
		if err != nil {
			resp = &kmsg.ShareGroupHeartbeatResponse{ErrorCode: code(err), ErrorMessage: message(err)}
		}
		resp.ErrorMessage = truncateMessage(resp.ErrorMessage)
		reply(x, resp)
	}
	a := h.access(x)
	err := h.checkShareMember(a, &req.GroupID, &req.MemberID)
	if err == nil {
		err = a.checkSubscriber(req.GroupID, req.SubscribedTopicNames)
	}
	if err != nil {
		answer(nil, err)
		return
	}
	h.needShareTopic(x)
	toGroup(h, x, req.GroupID, req, answer)
}
