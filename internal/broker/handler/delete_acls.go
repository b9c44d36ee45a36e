package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteAcls: v1-v3
//
//	v1 pattern types (KIP-290); v3 users as resources (KIP-373)
func init() {
	register(API{Key: kmsg.DeleteACLs, Min: 1, Max: 3, byController: deleteACLs, Rights: "Alter on the cluster"})
}

func deleteACLs(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	for _, f := range call.req.(*kmsg.DeleteACLsRequest).Filters {
		if unknownACLElement(int8(f.ResourceType), int8(f.ResourcePatternType), int8(f.Operation), int8(f.PermissionType)) {
			call.x.Close(errUnknownACLElement)
			return nil
		}
	}
	return alterACLs(ctx, h, call)
}
