package handler

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
)

// Heartbeat: v0-v4
//
//	v3 static members (KIP-345)
func init() {
	register(API{
		Key: kmsg.Heartbeat, Min: 0, Max: 4, serve: heartbeat,
		Rights: "Read on the group",
	})
}

func heartbeat(h *Handlers, x *server.Exchange) {
	req := kmsg.NewPtrHeartbeatRequest()
	if !decode(x, req) {
		return
	}
	toGroupAsMember(h, x, req.Group, req, func(resp *kmsg.HeartbeatResponse, err error) {
		if err != nil {
			resp = kmsg.NewPtrHeartbeatResponse()
			if !errors.Is(err, kerr.CoordinatorLoadInProgress) { // nobody's session ends meanwhile
				resp.ErrorCode = code(err)
			}
		}
		reply(x, resp)
	})
}
