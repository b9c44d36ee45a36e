package handler

import (
	"bytes"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
)

// SyncGroup: v0-v5
//
//	v3 static members (KIP-345); v5 protocol type and name (KIP-559)
func init() {
	register(API{
		Key: kmsg.SyncGroup, Min: 0, Max: 5, serve: syncGroup,
		Rights: "Read on the group",
	})
}

func syncGroup(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrSyncGroupRequest()
	if !decode(x, req) {
		return
	}
	if x.Version >= 5 && (req.ProtocolType == nil || req.Protocol == nil) {
		reply(x, syncGroupRefused(kerr.InconsistentGroupProtocol))
		return
	}
	for i := range req.GroupAssignment {
		req.GroupAssignment[i].MemberAssignment = bytes.Clone(req.GroupAssignment[i].MemberAssignment) // it outlives the request
	}
	toGroupAsMember(h, x, req.Group, req, func(resp *kmsg.SyncGroupResponse, err error) {
		if errors.Is(err, kerr.CoordinatorLoadInProgress) {
			err = kerr.RebalanceInProgress // Java's clients take the other for the end; this has them join, and wait for the load
		}
		if err != nil {
			resp = syncGroupRefused(err)
		}
		reply(x, resp)
	})
}

func syncGroupRefused(err error) *kmsg.SyncGroupResponse {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.ErrorCode, resp.MemberAssignment = code(err), []byte{}
	return resp
}
