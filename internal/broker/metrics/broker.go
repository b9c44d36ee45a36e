package metrics

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/broker/link"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Broker is the parts of a node that serves clients.
type Broker struct {
	Image                        func() *metadata.Image
	Hosted                       func() *metadata.Hosted
	Table                        *replica.Table
	Server                       *server.Server
	Groups, Transactions, Shares *runtime.Runtime
	Queues                       *queue.Table
	Links                        *link.Service
	// Lease reports whether no other broker can lead what this one leads.
	Lease func() bool
	// ListOffsets asks a broker, which may be this one.
	ListOffsets func(context.Context, ids.NodeID, *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error)
	// QueueLag returns the lag of a share group that this broker coordinates, and its topics.
	QueueLag func(ctx context.Context, name string) (records int64, topics []string, known bool)
}

// WatchBroker adds connections, partitions, groups, transactions, queues and links.
func (r *Registry) WatchBroker(b Broker) {
	r.watch("connections", func(s *samples) { collectConnections(s, b.Server) })
	r.watch("partitions", (&partitions{broker: b, node: r.cfg.NodeID, cfg: r.cfg.HTTP}).collect)
	r.watch("groups", (&groups{broker: b, cfg: r.cfg.HTTP}).collect)
	r.watch("transactions", func(s *samples) { collectTransactions(s, b.Transactions) })
	r.watch("queues", func(s *samples) { collectQueues(s, b, r.cfg.HTTP.SeriesMax) })
	r.watch("links", func(s *samples) { collectLinks(s, b.Links.Stats(), r.cfg.HTTP.SeriesMax) })
}

// WatchAuthorizer adds how many operations the node has denied.
func (r *Registry) WatchAuthorizer(denials func() uint64) {
	r.watch("authorizer", func(s *samples) { s.add(authorizationDenials, float64(denials())) })
}

func collectTransactions(s *samples, coordinator *runtime.Runtime) {
	var stats txn.Stats
	now := time.Now()
	collectShards(s, "transaction", coordinator.Inspect(func(shard runtime.Shard) { shard.(*txn.Shard).AddTo(&stats, now) }))
	s.add(transactionalIDs, float64(stats.IDs))
	s.add(openTransactions, float64(stats.Ongoing), "ongoing")
	s.add(openTransactions, float64(stats.Prepared), "prepared")
	s.add(oldestOpen, stats.Oldest.Seconds())
}

func collectShards(s *samples, coordinator string, stats runtime.Stats) {
	s.add(coordinatorPartitions, float64(stats.Active), coordinator, "active")
	s.add(coordinatorPartitions, float64(stats.Loading), coordinator, "loading")
	s.add(coordinatorPartitions, float64(stats.Failed), coordinator, "failed")
	s.add(coordinatorLoad, stats.LongestLoad.Seconds(), coordinator)
}
