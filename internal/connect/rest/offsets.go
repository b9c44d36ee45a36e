package rest

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/worker"
)

func (a *api) offsetRoutes() {
	const path = "/connectors/{connector}/offsets"
	route(a, "GET", path, 200, "Get a connector's offsets", func(ctx context.Context, w *worker.Worker, in *named) (*reply[Offsets], error) {
		stored, err := w.Offsets(ctx, in.Name)
		offsets := Offsets{[]Offset{}}
		for _, o := range stored {
			offsets.Offsets = append(offsets.Offsets, Offset(o))
		}
		return ok(offsets, err)
	})
	route(a, "PATCH", path, 200, "Change some offsets of a stopped connector", func(ctx context.Context, w *worker.Worker, in *namedWithBody) (*reply[Message], error) {
		offsets, err := parseOffsets(&in.JSONBody)
		if err == nil {
			err = w.AlterOffsets(ctx, in.Name, offsets)
		}
		return ok(Message{"The offsets are changed."}, err)
	})
	route(a, "DELETE", path, 200, "Delete the offsets of a stopped connector", func(ctx context.Context, w *worker.Worker, in *named) (*reply[Message], error) {
		return ok(Message{"The offsets are reset."}, w.ResetOffsets(ctx, in.Name))
	})
}

func parseOffsets(body *JSONBody) (offsets []connect.SourceOffset, err error) {
	var req struct {
		Offsets []struct{ Partition, Offset json.RawMessage }
	}
	if err := body.decode(&req); err != nil {
		return nil, err
	}
	for i, o := range req.Offsets {
		var offset connect.SourceOffset
		if offset.Partition, err = store.ParseFlat(o.Partition); err != nil {
			return nil, failure(http.StatusBadRequest, `"partition" of element %d: %v`, i, err)
		}
		// A missing field is not taken for null, so that a misspelled one deletes nothing.
		if offset.Offset, err = store.ParseFlat(o.Offset); err != nil {
			return nil, failure(http.StatusBadRequest, `"offset" of element %d must be an object, or null to delete the offset: %v`, i, err)
		}
		offsets = append(offsets, offset)
	}
	return offsets, nil
}
