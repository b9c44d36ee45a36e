package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// AlterConfigs: v0-v2, for topics and brokers
func init() {
	register(API{
		Key: kmsg.AlterConfigs, Min: 0, Max: 2, byController: alterConfigs,
		frameBytesMax: configsFrameBytesMax,
		Remark:        "topics and brokers",
		Rights:        "AlterConfigs on each topic or group, and on the cluster for brokers",
	})
}

func alterConfigs(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	req := call.req.(*kmsg.AlterConfigsRequest)
	if !alterable(call.x, req.Key(), len(req.Resources)) {
		return nil
	}
	resp := kmsg.NewPtrAlterConfigsResponse()
	var messages errorMessageBudget
	a := h.callerAccess(call)
	here := func(r *kmsg.AlterConfigsRequestResource) *kmsg.AlterConfigsResponseResource {
		err := a.checkConfigs(acl.AlterConfigs, r.ResourceType, r.ResourceName)
		res := metadata.ConfigResource{Type: int8(r.ResourceType), Name: r.ResourceName}
		for i := 0; err == nil && i < len(r.Configs); i++ {
			err = h.checkLetterConfig(ctx, call, a, res, r.Configs[i].Name, r.Configs[i].Value)
		}
		if err != nil {
			return &kmsg.AlterConfigsResponseResource{ErrorCode: code(err), ErrorMessage: messages.message(err), ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		}
		err = h.checkAltered(call, r.ResourceType, r.ResourceName, func(set map[string]string) {
			clear(set)
			for _, c := range r.Configs {
				if c.Value != nil {
					set[c.Name] = *c.Value
				}
			}
		})
		if err == nil {
			return nil
		}
		return &kmsg.AlterConfigsResponseResource{ErrorCode: kerr.InvalidRequest.Code, ErrorMessage: messages.message(err), ResourceType: r.ResourceType, ResourceName: r.ResourceName}
	}
	named := func(r *kmsg.AlterConfigsRequestResource) metadata.ConfigResource {
		return metadata.ConfigResource{Type: int8(r.ResourceType), Name: r.ResourceName}
	}
	resp.Resources = answers(req.Resources, named, here, func(r []kmsg.AlterConfigsRequestResource) []kmsg.AlterConfigsResponseResource {
		for i := range r {
			h.addSetters(call, &r[i])
		}
		req.Resources = r
		return decide(ctx, h, call).(*kmsg.AlterConfigsResponse).Resources
	})
	return resp
}
