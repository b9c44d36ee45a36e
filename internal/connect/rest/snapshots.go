package rest

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/worker"
)

// SnapshotRequest is the body of POST /connectors/{connector}/snapshots.
type SnapshotRequest struct {
	Table  string     `json:"table"`
	Keys   [][]string `json:"keys,omitempty"`
	Cancel bool       `json:"cancel,omitempty"`
}

// UnmarshalJSON rejects other fields, so that a misspelled one does not have a whole table read.
func (r *SnapshotRequest) UnmarshalJSON(text []byte) error {
	type withoutMethods SnapshotRequest
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	return decoder.Decode((*withoutMethods)(r))
}

func (a *api) snapshotRoutes() {
	const path = "/connectors/{connector}/snapshots"
	route(a, "GET", path, 200, "List the snapshots of a source", func(ctx context.Context, w *worker.Worker, in *named) (*reply[[]store.TableSnapshot], error) {
		return ok(w.Snapshots(ctx, in.Name))
	})
	route(a, "POST", path, 202, "Start or cancel the snapshot of a table", func(ctx context.Context, w *worker.Worker, in *namedWithBody) (*reply[Message], error) {
		var req SnapshotRequest
		if err := in.decode(&req); err != nil {
			return nil, err
		}
		return ok(Message{"The request is stored."}, w.Snapshot(ctx, in.Name, connect.SnapshotRequest(req)))
	})
}
