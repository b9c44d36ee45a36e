package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
)

// LeaveGroup: v0-v5
//
//	v3 several members, static ones too (KIP-345); v5 reason (KIP-800)
func init() {
	register(API{
		Key: kmsg.LeaveGroup, Min: 0, Max: 5, serve: leaveGroup,
		Rights: "Read on the group",
	})
}

func leaveGroup(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrLeaveGroupRequest()
	if !decode(x, req) {
		return
	}
	toGroupAsMember(h, x, req.Group, req, func(resp *kmsg.LeaveGroupResponse, err error) {
		if err != nil {
			resp = kmsg.NewPtrLeaveGroupResponse()
			resp.ErrorCode = code(err)
		}
		reply(x, resp)
	})
}
