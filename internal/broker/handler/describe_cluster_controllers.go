package handler

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// DescribeCluster on a controller listener: v0-v2 (KIP-919)
//
// It is what Metadata is on a broker's listener: admin clients find the active controller with it.
// As in Kafka, it needs Alter on the cluster here.
func init() {
	register(API{
		Key: kmsg.DescribeCluster, Min: 0, Max: 2, serve: describeControllers,
		listeners: controllerListeners, waits: true,
	})
}

func describeControllers(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeClusterRequest
	if !decode(x, &req) || h.serveDiagnostics(x, &req) {
		return
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	if err := h.listControllers(x, &req, resp); err != nil {
		resp.ErrorCode = code(err)
		resp.ErrorMessage = message(err)
	}
	reply(x, resp)
}

func (h *Handlers) listControllers(x *server.Exchange, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) error {
	a := h.access(x)
	if err := a.checkCluster(acl.Alter); err != nil {
		return err
	}
	if err := checkAsksForControllers(req); err != nil {
		return err
	}
	ctx, cancel := requestContext(x, 0)
	defer cancel()
	d, err := h.Quorum.Describe(ctx)
	if err != nil {
		return fmt.Errorf("describing the metadata quorum: %w: %w", err, kerr.RequestTimedOut)
	}
	resp.EndpointType = endpointControllers
	resp.ClusterID = h.Image().ClusterID()
	resp.ControllerID = int32(d.Leader)
	resp.ClusterAuthorizedOperations = a.operations(req.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	for _, node := range h.quorumNodes(&d) {
		if len(node.Listeners) > 0 {
			at := node.Listeners[0]
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: node.NodeID, Host: at.Host, Port: int32(at.Port)})
		}
	}
	return nil
}

func checkAsksForControllers(req *kmsg.DescribeClusterRequest) error {
	const mismatch = "this is a controller listener; it cannot describe broker endpoints: %w"
	switch {
	case req.Version == 0: // it asks for brokers, and does not know the error for that
		return fmt.Errorf(mismatch, kerr.InvalidRequest)
	case req.EndpointType == endpointBrokers:
		return fmt.Errorf(mismatch, kerr.MismatchedEndpointType)
	case req.EndpointType != endpointControllers:
		return fmt.Errorf("unknown endpoint type; use 1 (brokers) or 2 (controllers): %w", kerr.UnsupportedEndpointType)
	}
	return nil
}
