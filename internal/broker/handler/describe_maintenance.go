package handler

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// attachMaintenance adds the maintenance.Report that a DescribeCluster request asks for.
func (h *Handlers) attachMaintenance(x *server.Exchange, in, out *kmsg.Tags) {
	query, _ := maintenance.QueryField.Get(in) // nil if it is not valid
	if query == nil || len(query.Controllers) > maintenance.NodesMax {
		return
	}
	img := h.Image()
	report := maintenance.Report{Supported: img.HasMaintenanceMode()}
	for _, id := range img.Maintenance().ByOperator {
		report.ByOperator = append(report.ByOperator, int32(id))
	}
	for _, id := range img.Maintenance().ByRoll {
		report.ByRoll = append(report.ByRoll, int32(id))
	}
	if a := h.access(x); query.Restart && a.allowsCluster(acl.Describe) {
		for t := range img.Topics() {
			if !a.allows(acl.Describe, acl.Topic, t.Name) || !a.allows(acl.DescribeConfigs, acl.Topic, t.Name) {
				report.HiddenTopics = true
				break
			}
		}
		report.Processes = make(map[int32]maintenance.Process)
		if h.ControllerProcesses != nil {
			report.Processes = h.ControllerProcesses(x.Context(), query.Controllers)
		}
		report.Processes[int32(h.Node)] = h.Process
		if query.Peer != nil {
			report.PeerError = h.contactPeer(x.Context(), ids.NodeID(*query.Peer))
		}
	}
	maintenance.ReportField.Set(out, report)
}

// peerPatience is how long another broker has to respond to contactPeer.
const peerPatience = 2 * time.Second

// contactPeer returns why a registered broker does not respond at its inter-broker listener, or "".
func (h *Handlers) contactPeer(ctx context.Context, peer ids.NodeID) string {
	if _, registered := h.Image().Broker(peer); !registered || peer == h.Node || h.ToBroker == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, peerPatience)
	defer cancel()
	if _, err := h.ToBroker(ctx, peer, kmsg.NewPtrApiVersionsRequest()); err != nil {
		return err.Error()
	}
	return ""
}

// asksForProcess reports whether another node wants this node's process in the ApiVersions response.
func asksForProcess(x *server.Exchange, req *kmsg.ApiVersionsRequest) bool {
	if _, fromNode := x.Conn.Node(); !fromNode {
		return false
	}
	asked, _ := maintenance.ProcessField.Get(&req.UnknownTags) // nil if it is not valid
	return asked != nil
}
