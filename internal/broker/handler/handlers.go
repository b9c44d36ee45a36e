package handler

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/contract"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/control/quota"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Partitions finds the partitions that this broker has. The error is the Kafka error
// of a partition that it has not: unknown, known but led elsewhere, or another topic id.
type Partitions interface {
	ByName(topic []byte, partition int32) (*partition.Partition, error)
	ByID(topic ids.TopicID, partition int32) (*partition.Partition, error)
	// LastBecameLeader tells when this broker last began to lead a partition; next is closed when it begins to lead another one.
	LastBecameLeader() (began time.Time, next <-chan struct{})
}

// Deps is what the handlers need of the broker.
type Deps struct {
	Node  ids.NodeID
	Image func() *metadata.Image
	// PendingImage is what coordinators go by, nil for Image: it knows of new topics while their partitions are still being opened.
	PendingImage func() *metadata.Image
	Partitions   Partitions
	LogDirs      LogDirs
	// Faults returns what keeps replicas from being served whole; nil reports none.
	Faults func() []aside.Fault
	// MoveReplica begins to move a replica to a data directory, or finds that there is nothing to do.
	MoveReplica func(tp ids.TopicPartition, dir string) error
	// AlterAside restores or discards a set-aside replica, and returns what is left for the operator to do.
	AlterAside func(context.Context, aside.Command) (advice string, err error)
	// DiskReport says what the broker knows about its data beyond LogDirs.
	DiskReport func() wire.DiskReport
	// Controller decides, or asks the node that does. LocalController is this node's own.
	Controller      Controller
	LocalController Controller
	Groups          Coordinator
	Transactions    Coordinator
	Markers         MarkerWriter
	Queues          *queue.Table
	ShareStates     *share.Client
	// ToLeader is like ToBroker, over other connections: for requests that may take long.
	ToLeader func(context.Context, ids.NodeID, kmsg.Request) (kmsg.Response, error)
	// ToBroker sends a request to another broker; nil in a single-node cluster.
	ToBroker      func(context.Context, ids.NodeID, kmsg.Request) (kmsg.Response, error)
	HasValidLease func() bool // whether no others can lead yet what this broker leads
	// CaughtUp returns once Image has everything that had been decided anywhere when it was called; nil where nobody else decides.
	CaughtUp func(context.Context) error
	Quorum   Quorum
	// MetadataLog is served on controller listeners; nil on a broker-only node.
	MetadataLog ReadableLog
	// ChangeVoters is that of this node's member of the quorum; nil on a broker-only node.
	ChangeVoters func(context.Context, quorum.Change) error
	// ToController has the active controller, which is another node, answer a request as it is.
	ToController func(context.Context, controller.Caller, kmsg.Request) (kmsg.Response, error)
	Config       func() *config.Broker // of now, dynamic configs included
	Audit        *audit.Log
	Quotas       *quota.Accounts
	History      History           // nil on a node that keeps none
	Contracts    *contract.Checker // nil without a schema registry
	Logger       *slog.Logger
	LogLevel     *slog.LevelVar // the least that Logger logs; nil: one that nothing heeds
}

// Handlers answers every API of the registry.
type Handlers struct {
	Deps
	sessions        *fetchSessions
	creator         *topicCreator
	produceCalls    produceCallPool
	producerIDs     *producerIDs
	apiVersions     apiVersionsCache
	rejectedBatches rejectedByConn
	writes          recentWrites
	rejected        rejectedFetches
	starts          readerStarts
	logLimiter      server.LogLimiter
	authorizer      *acl.Policy // nil if every client may do everything
	denials         atomic.Uint64
}

// New returns the handlers of one broker. They are stopped once nothing asks them any more.
func New(deps Deps) *Handlers {
	if deps.PendingImage == nil {
		deps.PendingImage = deps.Image
	}
	if deps.LogLevel == nil {
		deps.LogLevel = new(slog.LevelVar)
	}
	h := &Handlers{Deps: deps, sessions: newFetchSessions(int(deps.Config().FetchSessionSlots))}
	h.authorizer = deps.Config().Authorizer
	h.creator = newTopicCreator(h.createTopics, deps.Logger)
	h.producerIDs = newProducerIDs(h.allocateProducerIDs)
	return h
}

// Stop ends what goes on behind answers.
func (h *Handlers) Stop() {
	h.creator.stop()
	h.sessions.stop()
}

// allocateProducerIDs gets this broker's next block of producer ids.
func (h *Handlers) allocateProducerIDs(ctx context.Context) (ids.ProducerID, int32, error) {
	b, ok := h.Image().Broker(h.Node)
	if !ok {
		return ids.NoProducerID, 0, fmt.Errorf("broker %d has not registered yet: %w", h.Node, kerr.CoordinatorNotAvailable)
	}
	req := &kmsg.AllocateProducerIDsRequest{BrokerID: int32(h.Node), BrokerEpoch: b.Epoch}
	resp := h.Controller.Do(ctx, controller.Caller{Broker: h.Node}, req).(*kmsg.AllocateProducerIDsResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return ids.NoProducerID, 0, err
	}
	return ids.ProducerID(resp.ProducerIDStart), resp.ProducerIDLen, nil
}

// createTopics creates topics on demand.
func (h *Handlers) createTopics(ctx context.Context, caller controller.Caller, req *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
	return h.Controller.Do(ctx, caller, req).(*kmsg.CreateTopicsResponse)
}

// controllerRequestTimeout is how long the controller has for what clients ask for: request.timeout.ms of most. A broker does not ask it for longer,
// whatever the time-out of the request (broker.forwardMax).
const controllerRequestTimeout = 30 * time.Second

// requestContext returns a context that ends when the request's own time-out does, if that is not longer than controllerRequestTimeout. 0 is for none: old
// clients that say so, librdkafka's among them, take REQUEST_TIMED_OUT for a change that is under way.
func requestContext(x *server.Exchange, timeoutMs int32) (context.Context, context.CancelFunc) {
	timeout := controllerRequestTimeout
	if timeoutMs > 0 {
		timeout = min(timeout, time.Duration(timeoutMs)*time.Millisecond)
	}
	return context.WithTimeout(x.Context(), timeout)
}
