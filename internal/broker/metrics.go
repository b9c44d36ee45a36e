package broker

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/metrics"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/log"
)

// monitor is what a node keeps for its HTTP listener and for debug bundles.
type monitor struct {
	registry *metrics.Registry // nil if neither can read it
	hooks    metrics.Hooks     // zero without a registry
	history  *metrics.History  // nil without http.listener, and on a controller-only node
	url      string

	phase    atomic.Int32
	progress log.Progress
}

// newMetrics is called by New, before the logger and the disks are in use.
func (b *Broker) newMetrics() {
	listens := b.cfg.HTTP.Address != ""
	bundles := b.deps.OwnsProcess && b.cfg.DebugBundle()
	if !listens && !bundles {
		return
	}
	r := metrics.New(b.cfg, b.deps.Logger)
	b.monitor.registry, b.deps.Logger = r, r.Logger()
	r.WatchHealth(b.health)
	if !listens {
		r.Hooks.Request = nil // it would slow down every request for a rare reader
	}
	b.monitor.hooks = r.Hooks
	if listens && b.cfg.Roles.Broker {
		b.monitor.history = metrics.NewHistory()
	}
	r.WatchSyncs(b.disks)
}

func (b *Broker) health() metrics.Health {
	opening, r := phase(b.monitor.phase.Load()) == phaseOpening, b.readiness(false)
	h := metrics.Health{Ready: r.Status == statusReady, DiskStalled: b.stalled.Load(), Recovered: 1}
	if opening {
		h.Recovered = float64(r.LogsOpened) / float64(max(1, r.LogsTotal))
	}
	return h
}

// exportNode is the step of Start after the node has begun to follow the metadata.
func (b *Broker) exportNode(context.Context) error {
	if r := b.monitor.registry; r != nil {
		m := metrics.Metadata{Image: b.metadata.Image, Status: b.quorum.Status}
		if c := b.controllerRole; c != nil {
			m.Active, m.LastElection = c.controller.Active, c.voter.LastElection
		}
		r.WatchMetadata(m)
		r.WatchStore(b.store)
		r.WatchQuotas(b.quotas)
	}
	return nil
}

// exportBroker is the step of Start after a broker has begun to serve clients.
func (b *brokerRole) exportBroker(context.Context) error {
	remote := b.newBrokerClient() // its own, because a leader may read from disk before it responds
	b.onStop(func(context.Context) error { remote.Close(); return nil })
	listOffsets := func(ctx context.Context, leader ids.NodeID, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
		if leader == b.cfg.NodeID {
			return b.handlers.ListOffsetsForNode(req), nil
		}
		resp, err := remote.Request(ctx, leader, req)
		if err != nil {
			return nil, err
		}
		return resp.(*kmsg.ListOffsetsResponse), nil
	}
	parts := metrics.Broker{
		Image: b.metadata.Image, Hosted: b.metadata.hosted.Load, Table: b.table, Server: b.server.Load(), Groups: b.coordinators.groups,
		Transactions: b.coordinators.transactions, Shares: b.coordinators.shares.Local, Queues: b.coordinators.queues,
		Lease: b.hasValidLease, ListOffsets: listOffsets, QueueLag: b.handlers.QueueLag, Links: b.links,
	}
	b.measure(func(ctx context.Context) { metrics.WatchGaps(ctx, parts) })
	b.measure(b.telemetry.Export)
	if r := b.monitor.registry; r != nil {
		r.WatchBroker(parts)
		r.WatchDirs(func() []balance.DirReport { return b.diskKeeper.Report(context.Background(), balance.DirsQuery{}) })
		r.WatchBackup(b.backup)
		r.WatchTelemetry(b.telemetry)
		r.WatchTiering(metrics.Tiering{
			Report: func() wire.TieringReport {
				return b.ownTieringReport(context.Background(), wire.TieringQuery{Survey: true}, nil)
			},
			Tasks:  b.remote.tasks,
			Reader: b.remote.reader,
			Store:  b.remote.store,
		})
		if history := b.monitor.history; history != nil {
			b.measure(func(ctx context.Context) { r.RecordHistory(ctx, history, parts) })
		}
	}
	return nil
}

// measure runs a loop on a goroutine of its own until the broker stops.
func (b *brokerRole) measure(loop func(context.Context)) {
	running, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		loop(running)
	}()
	b.onStop(func(ctx context.Context) error {
		cancel()
		select {
		case <-done:
		case <-ctx.Done(): // it waits for a coordinator whose disk hangs
		}
		return nil
	})
}
