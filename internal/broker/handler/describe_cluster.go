package handler

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// DescribeCluster: v0-v2 (KIP-700)
//
//	v1 endpoint type (KIP-919); v2 fenced brokers (KIP-1073)
func init() {
	register(API{
		Key: kmsg.DescribeCluster, Min: 0, Max: 2, serve: describeCluster,
		Remark: "describes the controllers on a controller listener, if `controller.listener.clients` opens that",
		Rights: "none; Describe on the cluster to see the authorized operations and the broker's clock, file limit and clients; Alter on the cluster for a debug bundle, and on a controller listener",
	})
}

// The kinds of endpoints that a client may ask for.
const (
	endpointBrokers     int8 = 1
	endpointControllers int8 = 2
)

func describeCluster(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeClusterRequest
	if !decode(x, &req) || h.serveDiagnostics(x, &req) {
		return
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	if x.Version == 0 {
		req.EndpointType = endpointBrokers
	}
	resp.ClusterAuthorizedOperations = operationsNotAsked
	a := h.access(x)
	switch req.EndpointType {
	case endpointBrokers:
		h.describeClusterBrokers(x.Conn.Listener(), &req, resp)
		resp.ClusterAuthorizedOperations = a.operations(req.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	case endpointControllers:
		resp.ErrorCode = kerr.MismatchedEndpointType.Code
		resp.ErrorMessage = kmsg.StringPtr("this is a broker listener; it cannot describe controller endpoints")
	default:
		resp.ErrorCode = kerr.UnsupportedEndpointType.Code
		resp.ErrorMessage = kmsg.StringPtr("unknown endpoint type; use 1 (brokers) or 2 (controllers)")
	}
	if wire.HostReportAsked(&req.UnknownTags) && a.allowsCluster(acl.Describe) {
		wire.HostReport{Node: int32(h.Node), TimeMs: time.Now().UnixMilli(), OpenFilesMax: int64(vfs.OpenFilesMax())}.Attach(&resp.UnknownTags)
	}
	h.attachMaintenance(x, &req.UnknownTags, &resp.UnknownTags)
	h.attachHistory(a, &req.UnknownTags, &resp.UnknownTags)
	h.attachActivity(a, &req.UnknownTags, &resp.UnknownTags)
	h.attachClients(a, &req.UnknownTags, &resp.UnknownTags)
	h.attachDeleted(a, &req.UnknownTags, &resp.UnknownTags)
	reply(x, resp)
}

func (h *Handlers) describeClusterBrokers(listener string, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	img := h.Image()
	resp.ClusterID = img.ClusterID()
	resp.ControllerID = h.controllerIn(img)
	for b := range img.Brokers() {
		e, ok := b.Endpoint(listener)
		if !ok || b.Fenced && !req.IncludeFencedBrokers {
			continue
		}
		described := kmsg.DescribeClusterResponseBroker{NodeID: int32(b.ID), Host: e.Host, Port: int32(e.Port), Rack: b.Rack, IsFenced: b.Fenced}
		if slices.Contains(img.Balancer().Draining, b.ID) && wire.DrainingAsked(&req.UnknownTags) {
			wire.MarkDraining(&described.UnknownTags)
		}
		resp.Brokers = append(resp.Brokers, described)
	}
}
