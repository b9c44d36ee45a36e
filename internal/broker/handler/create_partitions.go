package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// CreatePartitions: v0-v3 (KIP-195)
func init() {
	register(API{Key: kmsg.CreatePartitions, Min: 0, Max: 3, byController: createPartitions, Rights: "Alter on each topic"})
}

func createPartitions(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	req, a := call.req.(*kmsg.CreatePartitionsRequest), h.callerAccess(call)
	if a == nil {
		return decide(ctx, h, call)
	}
	var denied []kmsg.CreatePartitionsResponseTopic
	var messages errorMessageBudget
	name := func(t kmsg.CreatePartitionsRequestTopic) string { return t.Topic }
	req.Topics = withoutDenied(req.Topics, name, func(t kmsg.CreatePartitionsRequestTopic) bool {
		err := a.check(acl.Alter, acl.Topic, t.Topic)
		if err != nil {
			denied = append(denied, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic, ErrorCode: code(err), ErrorMessage: messages.message(err)})
		}
		return err != nil
	})
	resp := kmsg.NewPtrCreatePartitionsResponse()
	if len(req.Topics) > 0 || len(denied) == 0 {
		resp = decide(ctx, h, call).(*kmsg.CreatePartitionsResponse)
	}
	resp.Topics = append(resp.Topics, denied...)
	return resp
}
