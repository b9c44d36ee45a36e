package handler

import (
	"context"
	"time"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ReadableLog is the committed metadata log, as served to observers.
type ReadableLog interface {
	Fetch(ctx context.Context, who quorum.Identity, req *kmsg.FetchRequest) *kmsg.FetchResponse
	FetchSnapshot(*kmsg.FetchSnapshotRequest) *kmsg.FetchSnapshotResponse
}

// On a controller listener, Fetch and FetchSnapshot read the metadata log.
func init() {
	register(API{
		Key: kmsg.Fetch, Min: quorum.FetchVersion, Max: quorum.FetchVersion, serve: fetchMetadataLog,
		listeners: controllerListeners, nodesOnly: true,
	})
	register(API{
		Key: kmsg.FetchSnapshot, Min: quorum.FetchSnapshotVersion, Max: quorum.FetchSnapshotVersion, serve: fetchSnapshot,
		listeners: controllerListeners, nodesOnly: true,
	})
}

func fetchMetadataLog(h *Handlers, x *server.Exchange) {
	var req kmsg.FetchRequest
	if !decode(x, &req) || !forItself(x, req.ReplicaState.ID) {
		return
	}
	from, _ := x.Conn.Node()
	// Read this before Park, since tags point into the connection's buffer.
	seen, _ := custody.PositionField.Get(&req.UnknownTags)
	x.Park()
	if err := h.checkHistory(x.Context(), seen); err != nil {
		resp := kmsg.NewPtrFetchResponse()
		resp.ErrorCode = code(err)
		reply(x, resp)
		return
	}
	reply(x, h.MetadataLog.Fetch(x.Context(), quorum.Identity{Node: from.Node, Directory: from.Directory}, &req))
}

// historyCatchUpTimeout is how long a controller tries to catch up with an observer that is ahead
// of it.
const historyCatchUpTimeout = time.Second

// checkHistory rejects an observer that has applied changes which the quorum has lost. Offsets and
// terms cannot show that, and this node may merely be behind, so it catches up before it decides.
func (h *Handlers) checkHistory(ctx context.Context, seen *metadata.Position) error {
	if seen == nil || !h.Image().Contradicts(*seen) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, historyCatchUpTimeout)
	defer cancel()
	if h.CaughtUp(ctx) != nil {
		return kerr.NotController
	}
	if h.Image().Contradicts(*seen) {
		return controller.ErrRolledBack
	}
	return nil
}

func fetchSnapshot(h *Handlers, x *server.Exchange) {
	var req kmsg.FetchSnapshotRequest
	if !decode(x, &req) || !forItself(x, req.ReplicaID) {
		return
	}
	reply(x, h.MetadataLog.FetchSnapshot(&req))
}
