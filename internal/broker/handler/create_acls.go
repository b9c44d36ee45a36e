package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// CreateAcls: v1-v3
//
//	v1 pattern types (KIP-290); v3 users as resources (KIP-373)
func init() {
	register(API{
		Key: kmsg.CreateACLs, Min: 1, Max: 3, byController: createACLs,
		Rights: "Alter on the cluster",
		Remark: "at most 200,000 ACLs in a cluster, of 4,096 bytes each",
	})
}

func createACLs(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	for _, r := range call.req.(*kmsg.CreateACLsRequest).Creations {
		if unknownACLElement(int8(r.ResourceType), int8(r.ResourcePatternType), int8(r.Operation), int8(r.PermissionType)) {
			call.x.Close(errUnknownACLElement)
			return nil
		}
	}
	return alterACLs(ctx, h, call)
}

// alterACLs has the controller decide a CreateAcls or a DeleteAcls.
func alterACLs(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	if h.authorizer == nil {
		return controller.Reject(call.req, &controller.Refusal{Code: kerr.SecurityDisabled, Message: noAuthorizer})
	}
	return onCluster(acl.Alter, decide)(ctx, h, call)
}
