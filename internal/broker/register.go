package broker

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// register makes the node a broker of the cluster, fenced.
func (b *brokerRole) register(ctx context.Context) error {
	to := *b.forward
	if to.seen = nil; b.nodes != nil {
		to.ask = b.nodes.heartbeats.Request
	}
	b.lifecycle = &lifecycle{
		to:         &to,
		node:       b.cfg.NodeID,
		every:      b.cfg.HeartbeatInterval,
		session:    b.cfg.SessionTimeout,
		offset:     func() ids.Offset { return b.metadata.Image().Offset },
		position:   func() metadata.Position { return b.metadata.Image().Position() },
		rolledBack: b.rolledBack(),
		atWork:     b.metadata.atWork,
		controller: to.leader,
		now:        b.deps.LeaseClock,
		known:      b.quorum.ReadIndex,
		dirs:       b.troubledDirs,
		usage:      usageReporter{measure: b.measureUsage, keeper: b.diskKeeper},
		aside:      func() int { return len(b.store.Aside()) },
		stamps:     b.durableStamps,
		lostCopies: b.lostCopies.Load,
		news:       b.news,
		silent:     b.silent,
		lost:       b.fail,
		logger:     b.deps.Logger,
	}
	report := b.assess() // first: it may find that a directory has failed
	req := b.registration()
	custody.ReportField.Set(&req.UnknownTags, report)
	custody.PositionField.Set(&req.UnknownTags, b.lifecycle.position())
	if err := b.lifecycle.register(ctx, req); err != nil {
		return err
	}
	if err := b.waitRegistered(ctx); err != nil {
		return fmt.Errorf("broker %d was waiting for its registration: %w", b.cfg.NodeID, err)
	}
	if b.rollbackUnrecorded.Load() {
		b.deps.Logger.Error("the active controller runs an earlier release and has not recorded the rollback, so only this process has paused retention and compaction. " +
			"Upgrade the controllers, run moldau config set cluster " + wire.RollbackConfig + "=true, and unset it once you have checked the configs")
	}
	if slices.Contains(b.metadata.Image().Balancer().Draining, b.cfg.NodeID) {
		b.deps.Logger.Warn(fmt.Sprintf("this broker was drained or removed, and gets no replicas; to use it again, run moldau cluster drain %d --cancel, and then moldau cluster balance", b.cfg.NodeID))
	}
	if slices.Contains(b.metadata.Image().Maintenance().ByOperator, b.cfg.NodeID) {
		b.deps.Logger.Warn(fmt.Sprintf("this broker is in maintenance mode; to let it lead again, run moldau cluster maintenance off %d", b.cfg.NodeID))
	}
	b.store.SetBrokerEpoch(b.lifecycle.epoch)
	return b.store.SetClusterID(b.metadata.Image().ClusterID())
}

// waitRegistered returns once this node's own image has its registration: then it has opened its partitions.
func (b *brokerRole) waitRegistered(ctx context.Context) error {
	for !b.metadata.registered(b.metadata.Image()) {
		if err := b.quorum.ReadIndex(ctx); err != nil {
			return err
		}
		if err := b.metadata.displaced(b.lifecycle.epoch); err != nil {
			return err
		}
	}
	return nil
}

// registration is what this process tells of itself.
func (b *brokerRole) registration() *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version = 4
	req.BrokerID = int32(b.cfg.NodeID)
	req.IncarnationID = b.metadata.incarnation
	req.ClusterID = b.store.ClusterID()
	req.Rack = optional(b.cfg.Rack)
	for _, e := range b.endpoints() {
		req.Listeners = append(req.Listeners, kmsg.BrokerRegistrationRequestListener{Name: e.Listener, Host: e.Host, Port: e.Port, SecurityProtocol: e.Protocol})
	}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	for _, d := range b.store.Dirs() {
		if d.Err == nil {
			req.LogDirs = append(req.LogDirs, d.ID)
		}
	}
	if b.store.AnyOffline() {
		controller.SetOfflineLogDir(req)
	}
	req.PreviousBrokerEpoch = b.store.PreviousBrokerEpoch()
	return req
}

// unfence has the controller send clients to this node, and keeps it so.
func (b *brokerRole) unfence(ctx context.Context) error {
	if err := b.lifecycle.start(ctx); err != nil {
		return err
	}
	b.onStop(func(context.Context) error { b.lifecycle.stop(); return nil })
	return nil
}

// enableControlledShutdown has Stop begin by handing over leaderships, while clients are still
// served. Without it the broker keeps its leaderships until the controller fences it.
func (b *brokerRole) enableControlledShutdown(context.Context) error {
	if b.cfg.ControlledShutdown && !b.cfg.Lone() {
		b.onStop(func(ctx context.Context) error {
			b.announceStop()
			b.lifecycle.stop()
			b.lifecycle.handOver(ctx)
			return nil
		})
	}
	return nil
}

// endpoints is what clients are told to connect to: the port that was really taken
// where the configuration leaves it to the system.
func (b *brokerRole) endpoints() []metadata.Endpoint {
	var out []metadata.Endpoint
	for _, a := range b.cfg.Advertised {
		i := slices.IndexFunc(b.cfg.Listeners, func(l config.Listener) bool { return l.Name == a.Name })
		if a.Port == 0 {
			a.Port = b.cfg.Listeners[i].Port
		}
		if a.Port == 0 && i < len(b.listeners) {
			if tcp, ok := b.listeners[i].Addr().(*net.TCPAddr); ok {
				a.Port = int32(tcp.Port)
			}
		}
		if a.Host == "" {
			a.Host = b.hostname()
		}
		out = append(out, metadata.Endpoint{Listener: a.Name, Host: a.Host, Port: uint16(a.Port), Protocol: protocolNumber(b.cfg.Protocol(a.Name))})
	}
	return out
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
