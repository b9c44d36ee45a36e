package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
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
	}
	maintenance.ReportField.Set(out, report)
}

// asksForProcess reports whether another node wants this node's process in the ApiVersions response.
func asksForProcess(x *server.Exchange, req *kmsg.ApiVersionsRequest) bool {
	if _, fromNode := x.Conn.Node(); !fromNode {
		return false
	}
	asked, _ := maintenance.ProcessField.Get(&req.UnknownTags) // nil if it is not valid
	return asked != nil
}
