package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/tier/owner"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// These are fields of AlterReplicaLogDirs, between brokers only. See docs/develop/format/peer.md.
const (
	requestField  tagged.Field[request]  = 10_191
	responseField tagged.Field[response] = 10_191

	carrierVersion = 2
)

type op string

// The first six are for an agent, and the others for the coordinator.
const (
	opPrepare op = "prepare"
	opClose   op = "close"
	opCut     op = "cut"
	opWrite   op = "write"
	opEntries op = "entries"
	opRepair  op = "repair"
	opStatus  op = "status"
	opNow     op = "now"
)

// A request comes from a broker that has backups enabled. It is answered within pollWait.
type request struct {
	Op    op         `json:"op"`
	From  ids.NodeID `json:"from"`
	KeyID string     `json:"keyId,omitempty"`

	Attempt uint64 `json:"attempt,omitempty"` // random
	// Offset is that of the metadata which the agent must have, and Latest the point that the attempt follows.
	Offset ids.Offset     `json:"offset,omitempty"`
	Latest bucket.PointID `json:"latest,omitzero"`
	// Number is that of the attempt's point. It is the next one after Latest, unless the metadata has gone back.
	Number int64 `json:"number,omitempty"`
	// Skip is the number of entries that the coordinator has received.
	Skip int `json:"skip,omitempty"`
	// Damaged has the partitions that are to be uploaded again.
	Damaged []bucket.Partition `json:"damaged,omitempty"`

	Ticket ticket `json:"ticket,omitzero"`
}

type response struct {
	Error string `json:"error,omitempty"`
	Void  bool   `json:"void,omitempty"` // of Error
	// Busy asks for the same request again, or for the next entries.
	Busy         bool    `json:"busy,omitempty"`
	PendingBytes int64   `json:"pendingBytes,omitempty"`
	Entries      []entry `json:"entries,omitempty"`

	Problem string         `json:"problem,omitempty"`
	Ticket  ticket         `json:"ticket,omitzero"`
	Point   bucket.PointID `json:"point,omitzero"`
}

// An entry is a leader's contribution to a point.
type entry struct {
	Key     bucket.Partition      `json:"key"`
	Omitted bucket.Omission       `json:"omitted,omitempty"`
	State   bucket.PointPartition `json:"state"`
}

func pointID(p metadata.RestorePoint) bucket.PointID {
	return bucket.PointID{Number: p.Number, TimeMs: p.TimeMs}
}

// A voidError ends an attempt for a cause that usually passes by itself.
type voidError struct{ error }

func voidf(format string, args ...any) error { return voidError{fmt.Errorf(format, args...)} }

func isVoid(err error) bool {
	_, void := errors.AsType[voidError](err)
	return void || errors.Is(err, owner.ErrUnchecked)
}

// Serve answers the request of another broker, and reports whether the tags have one. The caller must have
// checked that they come from a node of the cluster.
func (s *Service) Serve(ctx context.Context, in, out *kmsg.Tags) bool {
	req, err := requestField.Get(in)
	if req == nil && err == nil {
		return false
	}
	var resp response
	if err == nil {
		resp, err = s.serve(ctx, *req)
	}
	if err != nil {
		resp = response{Error: err.Error(), Void: isVoid(err)}
	}
	responseField.Set(out, resp)
	return true
}

func (s *Service) serve(ctx context.Context, req request) (response, error) {
	settings := s.cfg.Settings().Backup
	switch {
	case !settings.Enabled:
		return response{}, fmt.Errorf("backup.enable is not set, but it is on broker %d; set it on every broker, and restart them", req.From)
	case settings.Key.ID() != req.KeyID:
		return response{}, fmt.Errorf("backup.key.file has %s, but on broker %d it has %s; give every broker the same file, and restart them",
			describeKey(settings.Key.ID()), req.From, describeKey(req.KeyID))
	case req.Op == opStatus:
		return s.serveStatus(), nil
	case req.Op == opRepair:
		s.serveRepair(req.Damaged)
		return response{}, nil
	case req.Op == opNow:
		return s.serveNow(req.Ticket)
	}
	return s.agent.serve(ctx, req)
}

func describeKey(id string) string {
	if id == "" {
		return "no key"
	}
	return "the key " + id
}

// ask sends a request to a broker, which may be this one. An error names that broker.
func (s *Service) ask(ctx context.Context, to ids.NodeID, req request) (resp response, err error) {
	req.From = s.cfg.Node
	req.KeyID = s.cfg.Settings().Backup.Key.ID()
	switch to {
	case ids.NoNode:
		return response{}, voidf("no broker is active")
	case s.cfg.Node:
		resp, err = s.serve(ctx, req)
	default:
		resp, err = s.send(ctx, to, req)
	}
	if err != nil {
		return response{}, fmt.Errorf("broker %d: %w", to, err)
	}
	return resp, nil
}

func (s *Service) send(ctx context.Context, to ids.NodeID, req request) (response, error) {
	if s.cfg.Send == nil {
		return response{}, errors.New("a single node cannot reach it")
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	carrier := &kmsg.AlterReplicaLogDirsRequest{Version: carrierVersion}
	requestField.Set(&carrier.UnknownTags, req)
	carried, err := s.cfg.Send(ctx, to, carrier)
	if err != nil {
		return response{}, voidf("it does not respond: %v", err)
	}
	resp, err := responseField.Get(&carried.(*kmsg.AlterReplicaLogDirsResponse).UnknownTags)
	switch {
	case err != nil:
		return response{}, err
	case resp == nil:
		return response{}, errors.New("its release has no backups; upgrade every node")
	case resp.Void:
		return response{}, voidf("%s", resp.Error)
	case resp.Error != "":
		return response{}, errors.New(resp.Error)
	}
	return *resp, nil
}
