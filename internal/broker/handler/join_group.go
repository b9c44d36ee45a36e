package handler

import (
	"bytes"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
)

// JoinGroup: v0-v9
//
//	v1 rebalance timeout; v4 MEMBER_ID_REQUIRED (KIP-394); v5 static members (KIP-345); v7 protocol type;
//	v8 reason (KIP-800); v9 SkipAssignment (KIP-814)
func init() {
	register(API{
		Key: kmsg.JoinGroup, Min: 0, Max: 9, serve: joinGroup,
		Rights: "Read on the group",
	})
}

func joinGroup(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrJoinGroupRequest()
	if !decode(x, req) {
		return
	}
	for i := range req.Protocols {
		req.Protocols[i].Metadata = bytes.Clone(req.Protocols[i].Metadata) // it outlives the request
	}
	toGroupAsMember(h, x, req.Group, req, func(resp *kmsg.JoinGroupResponse, err error) {
		if err != nil {
			resp = kmsg.NewPtrJoinGroupResponse()
			resp.ErrorCode, resp.MemberID = code(err), req.MemberID
			if errors.Is(err, kerr.GroupAuthorizationFailed) {
				resp.MemberID = ""
			}
			if x.Version < 7 {
				resp.Protocol = kmsg.StringPtr("")
			}
		}
		reply(x, resp)
	})
}
