package handler

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// WriteTxnMarkers: v1-v2
//
//	v2 transaction version (KIP-1228)
//
// Coordinators send it, and operators who abort a hanging transaction (KIP-664).
func init() {
	register(API{
		Key: kmsg.WriteTxnMarkers, Min: 1, Max: 2, serve: writeTxnMarkers,
		// A broker sends these for many producers over one connection.
		overlap: server.OverlapFromNodes,
		Remark:  "a request for more than 500,000 markers closes the connection; a client's request that names a linked topic fails with POLICY_VIOLATION",
		Rights:  "Alter or ClusterAction on the cluster; Describe on the transactional id of a producer whose transaction is running",
	})
}

// markersMax bounds the appends of one request. With the default max.message.bytes, a transaction
// has about a quarter as many partitions at most.
const markersMax = 500_000

// MarkerWriter appends a marker to partitions of this broker, and reports when it is committed.
type MarkerWriter interface {
	Write(m *runtime.Marker, partitions []ids.TopicPartition, done func(errs []error))
}

func writeTxnMarkers(h *Handlers, x *server.Exchange) {
	var req kmsg.WriteTxnMarkersRequest
	if !decode(x, &req) {
		return
	}
	if n := countMarkers(&req); n > markersMax {
		x.Close(fmt.Errorf("a WriteTxnMarkers request has %d markers, and the limit is %d", n, markersMax))
		return
	}
	var denied error
	a := h.access(x)
	if !a.allowsCluster(acl.Alter) {
		denied = a.checkCluster(acl.ClusterAction)
	}
	if denied == nil {
		denied = h.checkMarkedProducers(x, a, &req)
	}
	if _, node := x.Conn.Node(); denied == nil && !node {
		denied = h.checkLinkedMarkers(&req)
	}
	x.Defer()
	x.FreeBody()
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(req.Markers))
	all := newGather(len(req.Markers), func() { reply(x, resp) })
	for i := range req.Markers {
		m := &req.Markers[i]
		h.writeMarker(m, denied, func(errs []error) {
			resp.Markers[i] = markerResult(m, errs)
			all.end()
		})
	}
	all.end()
}

func countMarkers(req *kmsg.WriteTxnMarkersRequest) (n int) {
	for _, m := range req.Markers {
		for _, t := range m.Topics {
			n += len(t.Partitions)
		}
	}
	return n
}

func (h *Handlers) writeMarker(m *kmsg.WriteTxnMarkersRequestMarker, denied error, done func(errs []error)) {
	var partitions []ids.TopicPartition
	for _, t := range m.Topics {
		partitions = ids.AppendPartitions(partitions, t.Topic, t.Partitions)
	}
	switch {
	case denied != nil:
		done(slices.Repeat([]error{denied}, len(partitions)))
	case !h.PendingImage().HasTransactions():
		done(slices.Repeat([]error{errTransactionsOff}, len(partitions)))
	case m.ProducerID < 0 || m.ProducerEpoch < 0:
		done(slices.Repeat([]error{kerr.InvalidRequest}, len(partitions)))
	default:
		h.Markers.Write(&runtime.Marker{
			EndTxnMarker: record.EndTxnMarker{
				ProducerID: ids.ProducerID(m.ProducerID), ProducerEpoch: ids.ProducerEpoch(m.ProducerEpoch),
				Commit: m.Committed, CoordinatorEpoch: m.CoordinatorEpoch,
			},
			EpochPerTxn: int16(m.TransactionVersion) >= metadata.EpochPerTxnLevel,
		}, partitions, done)
	}
}

// markerResult pairs errs with the partitions of m, in the order of the request.
func markerResult(m *kmsg.WriteTxnMarkersRequestMarker, errs []error) kmsg.WriteTxnMarkersResponseMarker {
	out := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
	for _, t := range m.Topics {
		topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
		for i, n := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: n, ErrorCode: code(errs[i])})
		}
		errs = errs[len(t.Partitions):]
		out.Topics = append(out.Topics, topic)
	}
	return out
}
