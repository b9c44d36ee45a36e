package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// UpdateFeatures: v0-v2 (KIP-584)
//
//	v1 kinds of updates, validation only (KIP-778); v2 no results of single features (KIP-1022)
func init() {
	register(API{
		Key: kmsg.UpdateFeatures, Min: 0, Max: 2, byController: onCluster(acl.Alter, updateFeatures),
		Remark: "moldau.version and group.version",
		Rights: "Alter on the cluster",
	})
}

// upgradeOnly is the kind of an update in version 0, which cannot say it.
const upgradeOnly = 1

func updateFeatures(ctx context.Context, h *Handlers, call *controllerCall) kmsg.Response {
	req := call.req.(*kmsg.UpdateFeaturesRequest)
	if req.Version == 0 {
		for i := range req.FeatureUpdates {
			req.FeatureUpdates[i].UpgradeType = upgradeOnly
		}
	}
	return decide(ctx, h, call)
}
