package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/redact"
	"github.com/moldau/moldau/internal/broker/diagnostics"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/debugapi"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// newDiagnostics returns what serves moldau debug bundle.
func (b *Broker) newDiagnostics() *diagnostics.Service {
	started := time.Now().UTC()
	n := diagnostics.Node{
		Config:   b.current.Load,
		Status:   func() debugapi.Status { return b.debugStatus(started) },
		Log:      b.recent,
		Profiles: b.deps.OwnsProcess,
		Relay:    b.relayDiagnostics,
	}
	if r := b.monitor.registry; r != nil {
		n.Metrics = r.WriteText
	}
	return diagnostics.NewService(n)
}

// debugStatus waits neither for the quorum nor for a disk.
func (b *Broker) debugStatus(started time.Time) debugapi.Status {
	img, q, ready := b.metadata.Image(), b.quorum.Status(), b.readiness(true)
	s := debugapi.Status{
		Node:           int32(b.cfg.NodeID),
		Cluster:        img.ClusterID(),
		Roles:          b.cfg.Roles.String(),
		Version:        b.deps.Version,
		Runtime:        fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH),
		CPUs:           runtime.GOMAXPROCS(0),
		Started:        started,
		Time:           time.Now().UTC(),
		Readiness:      ready.Status + ": " + ready.Message,
		RequestMetrics: b.monitor.hooks.Request != nil,
		QuorumLeader:   int32(q.Leader),
		QuorumEpoch:    int32(q.Epoch),
		QuorumLogEnd:   int64(q.LogEnd),
		MetadataOffset: int64(img.Offset),
		Features:       img.Features(),
	}
	for _, warning := range b.cfg.Warnings {
		s.Warnings = append(s.Warnings, redact.Message(warning))
	}
	for broker := range img.Brokers() {
		s.Nodes = append(s.Nodes, int32(broker.ID))
	}
	if b.nodes != nil {
		for _, id := range b.nodes.book.voters() {
			s.Nodes = append(s.Nodes, int32(id))
		}
	}
	if q.Leader != ids.NoNode {
		s.Nodes = append(s.Nodes, int32(q.Leader))
	}
	slices.Sort(s.Nodes)
	s.Nodes = slices.Compact(s.Nodes)
	return s
}

// relayDiagnostics passes a request on, over a connection of its own so that a profile holds up nothing.
// It prefers the controller listener, which is open while a node still waits for the quorum.
func (b *Broker) relayDiagnostics(ctx context.Context, req debugapi.Request) (debugapi.Response, error) {
	if b.nodes == nil {
		return debugapi.Response{}, errors.New("this node is a single-node cluster")
	}
	to := ids.NodeID(req.Node)
	cfg := peer.ClientConfig{
		Local: b.identity, Dial: b.nodes.dial, Logger: slog.New(slog.DiscardHandler),
		RequestsMax: requestsMax, QueueBytesMax: requestBytesMax, ResponseBytesMax: responseBytesMax,
	}
	if _, registered := b.metadata.Image().Broker(to); registered && b.brokerRole != nil && len(b.nodes.book.candidates(to)) == 0 {
		cfg.Dial = b.brokerRole.dialBroker
	}
	client := peer.NewClient(cfg)
	defer client.Close()
	resp, err := client.Request(ctx, to, req.Wrap())
	if errors.Is(err, peer.ErrUnanswered) {
		err = fmt.Errorf("node %d closed the connection, as a controller of Moldau 0.2.0 or earlier does; copy its log from its machine", to)
	}
	if err != nil {
		return debugapi.Response{}, err
	}
	return debugapi.Unwrap(resp)
}
