package broker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// errRolledBack stops a node that meets such a controller. Only a start can compare its replicas with the older metadata.
var errRolledBack = errors.New("the controllers' metadata lacks decisions that this node has applied: they were restored from a backup, or the quorum was recovered")

// rolledBack returns errRolledBack with the way out.
func (n *node) rolledBack() error {
	if !n.cfg.Roles.Controller {
		return fmt.Errorf("%w; restart this broker, which then keeps whatever is newer", errRolledBack)
	}
	return fmt.Errorf("%w. This node has the newer metadata: either run moldau quorum recover here, or move %s and %s away and start it with --join",
		errRolledBack, filepath.Join(n.cfg.MetadataLogDir, "__cluster_metadata-0"), filepath.Join(n.cfg.MetadataLogDir, ".moldau_quorum"))
}

type askFunc = func(ctx context.Context, to ids.NodeID, req kmsg.Request) (kmsg.Response, error)

// guardFetches has an observer's fetches say how far its metadata is, so that it is not sent entries of another history.
func (n *node) guardFetches(ask askFunc) askFunc {
	return func(ctx context.Context, to ids.NodeID, req kmsg.Request) (kmsg.Response, error) {
		if fetch, ok := req.(*kmsg.FetchRequest); ok {
			custody.PositionField.Set(&fetch.UnknownTags, n.metadata.Image().Position())
		}
		resp, err := ask(ctx, to, req)
		if fetched, ok := resp.(*kmsg.FetchResponse); ok && err == nil && fetched.ErrorCode == controller.ErrRolledBack.Code {
			n.fail(n.rolledBack())
		}
		return resp, err
	}
}

// clusterDefaults returns the configs for all brokers. A controller of an earlier release ignores the
// report of a rollback, so the broker that has found one pauses its own cleanup until the metadata does.
func (n *node) clusterDefaults(img *metadata.Image) map[string]string {
	defaults := img.ClusterDefaults()
	if defaults[wire.RollbackConfig] == "true" {
		n.rollbackUnrecorded.Store(false)
	}
	if n.rollbackUnrecorded.Load() {
		defaults[wire.RollbackConfig] = "true"
	}
	return defaults
}
