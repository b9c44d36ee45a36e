package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// ListPartitionReassignments: v0 (KIP-455)
//
// The broker answers from its own metadata, once that has every earlier decision. Unknown topics
// are left out, as in Kafka. So are the balancer's moves that have not started.
func init() {
	register(API{
		Key: kmsg.ListPartitionReassignments, Min: 0, Max: 0, serve: listPartitionReassignments,
		Rights:    "Describe on the cluster",
		listeners: brokerListeners | controllerListeners,
	})
}

func listPartitionReassignments(h *Handlers, x *server.Exchange) {
	var req kmsg.ListPartitionReassignmentsRequest
	if !decode(x, &req) {
		return
	}
	if err := h.access(x).checkCluster(acl.Describe); err != nil {
		reply(x, reassignmentsDenied(&req, err))
		return
	}
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	if h.CaughtUp != nil {
		ctx, cancel := requestContext(x, req.TimeoutMillis)
		defer cancel()
		x.Park()
		if err := h.CaughtUp(ctx); err != nil {
			resp.ErrorCode, resp.ErrorMessage = kerr.RequestTimedOut.Code, new("the controller could not be reached in time")
			reply(x, resp)
			return
		}
	}
	img := h.Image()
	asked := map[string][]int32{}
	for _, t := range req.Topics {
		asked[t.Topic] = append(asked[t.Topic], t.Partitions...)
	}
	for t := range img.Topics() {
		slices.Sort(asked[t.Name])
		if moving := reassignmentsOf(t, req.Topics == nil, asked[t.Name]); len(moving) > 0 {
			resp.Topics = append(resp.Topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Name, Partitions: moving})
		}
	}
	reply(x, resp)
}

// reassignmentsOf lists the started moves of all partitions of t, or of those in sorted.
func reassignmentsOf(t *metadata.Topic, all bool, sorted []int32) (moving []kmsg.ListPartitionReassignmentsResponseTopicPartition) {
	for i := range t.Partitions {
		p := t.Partitions[i]
		if _, named := slices.BinarySearch(sorted, int32(i)); p.Moving() && (all || named) {
			moving = append(moving, kmsg.ListPartitionReassignmentsResponseTopicPartition{
				Partition: int32(i), Replicas: nodes(p.Replicas), AddingReplicas: nodes(p.Adding()), RemovingReplicas: nodes(p.Removing()),
			})
		}
	}
	return moving
}

// reassignmentsDenied repeats the partitions of the request, as Kafka does.
func reassignmentsDenied(req *kmsg.ListPartitionReassignmentsRequest, err error) *kmsg.ListPartitionReassignmentsResponse {
	resp := &kmsg.ListPartitionReassignmentsResponse{ErrorCode: code(err), ErrorMessage: message(err)}
	for _, t := range req.Topics {
		out := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Topic}
		for _, n := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: n})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
