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
	"github.com/moldau/moldau/internal/broker/telemetry"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/control/quota"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/debugapi"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// Partitions looks up this broker's replicas. A failed lookup returns a Kafka error: the partition
// is unknown, has no replica here or is offline, or the topic id is unknown.
type Partitions interface {
	ByName(topic []byte, partition int32) (*partition.Partition, error)
	ByID(topic ids.TopicID, partition int32) (*partition.Partition, error)
	// LastBecameLeader returns when this broker last became the leader of a partition. next is
	// closed the next time that happens.
	LastBecameLeader() (began time.Time, next <-chan struct{})
}

// Deps holds the dependencies of the handlers.
type Deps struct {
	Node  ids.NodeID
	Image func() *metadata.Image
	// PendingImage returns the image that is being applied, which the coordinators use. Unlike
	// Image, it includes new topics whose partitions are still being opened. It defaults to Image.
	PendingImage func() *metadata.Image
	Partitions   Partitions
	LogDirs      LogDirs
	// RemoteReader reads the records that are only in the bucket; nil on a controller-only node.
	RemoteReader *remoteread.Reader
	// Faults returns the problems that keep replicas from being fully served. It may be nil.
	Faults func() []aside.Fault
	// DirReports says how the data directories grow, and what moves between them.
	DirReports func(context.Context, balance.DirsQuery) []balance.DirReport
	// MoveReplica starts moving a replica to a data directory, unless it is already there.
	MoveReplica func(tp ids.TopicPartition, dir string) error
	// AlterAside restores or discards a set-aside replica, and returns what is left for the operator to do.
	AlterAside func(context.Context, aside.Command) (advice string, err error)
	// ClaimBucket previews or makes a claim on the broker's bucket. It is nil if there is no bucket.
	ClaimBucket func(context.Context, bucketclaim.Command) (bucketclaim.Preview, error)
	// BackupPeer answers the request of another broker for the backup, and reports whether the tags have one.
	BackupPeer func(ctx context.Context, in, out *kmsg.Tags) bool
	// Backup carries out a command whose rights have been checked. It sets no error in the outcome.
	Backup func(context.Context, backupapi.Command) (backupapi.Outcome, error)
	Links  Links // nil on a controller alone
	// Telemetry takes the metrics of clients, and ClientConns returns their connections. Both are nil
	// on a controller-only node.
	Telemetry   *telemetry.Receiver
	ClientConns func() []*server.Conn
	// Diagnose collects a part of a debug bundle, from this node or through it, for a request whose rights
	// have been checked. It is nil without debug.bundle.enable.
	Diagnose func(context.Context, debugapi.Request) (debugapi.Response, error)
	// DiskReport returns what the broker knows about its data beyond LogDirs.
	DiskReport func() wire.DiskReport
	// TieringReport returns the state of tiered storage for the partitions in asked, or for all if
	// that is nil.
	TieringReport func(ctx context.Context, query wire.TieringQuery, asked map[ids.TopicPartition]bool) wire.TieringReport
	// Controller sends a request to the active controller, on this node or another. LocalController
	// is this node's own.
	Controller      Controller
	LocalController Controller
	Groups          Coordinator
	Transactions    Coordinator
	Markers         MarkerWriter
	Queues          *queue.Table
	ShareStates     *share.Client
	// ToLeader is like ToBroker, but uses separate connections, for requests that may take long.
	ToLeader func(context.Context, ids.NodeID, kmsg.Request) (kmsg.Response, error)
	// ToBroker sends a request to another broker; nil in a single-node cluster.
	ToBroker func(context.Context, ids.NodeID, kmsg.Request) (kmsg.Response, error)
	// HasValidLease reports whether the broker's session with the controller is valid. See
	// partition.Lease.
	HasValidLease func() bool
	// CaughtUp waits until Image includes every change that was committed before the call. It is
	// nil in a single-node cluster.
	CaughtUp func(context.Context) error
	Quorum   Quorum
	// Process identifies this run of the node. ControllerProcesses asks controllers for theirs, and is
	// nil in a single-node cluster.
	Process             maintenance.Process
	ControllerProcesses func(context.Context, []int32) map[int32]maintenance.Process
	// MetadataLog is served on controller listeners; nil on a broker-only node.
	MetadataLog ReadableLog
	// ChangeVoters changes the voters through this node's quorum member; nil on a broker-only node.
	ChangeVoters func(context.Context, quorum.Change) error
	// ToController forwards a request unchanged to the active controller on another node.
	ToController func(context.Context, controller.Caller, kmsg.Request) (kmsg.Response, error)
	Config       func() *config.Broker // the current configs, including dynamic ones
	Audit        *audit.Log
	Quotas       *quota.Accounts
	History      History           // nil on a node that keeps none
	Contracts    *contract.Checker // nil without a schema registry
	Logger       *slog.Logger
	LogLevel     *slog.LevelVar // the minimum level of Logger; may be nil
}

// Handlers holds the state that the API handlers of one node share. It is safe for concurrent use.
// BrokerListener and ControllerListener return its server.Handler for each kind of listener.
type Handlers struct {
	Deps
	sessions        *fetchSessions
	creator         *topicCreator
	produceCalls    produceCallPool
	producerIDs     *producerIDs
	apiVersions     apiVersionsCache
	topicLists      topicLists
	rejectedBatches rejectedByConn
	writes          recentWrites
	rejected        rejectedFetches
	starts          readerStarts
	logLimiter      server.LogLimiter
	authorizer      *acl.Policy // nil if every client may do everything
	denials         atomic.Uint64
}

// New returns the handlers of one node. The caller must call Stop after the servers have stopped.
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

// Stop stops the background work: automatic topic creation, and the suspension of idle fetch
// sessions.
func (h *Handlers) Stop() {
	h.creator.stop()
	h.sessions.stop()
}

// allocateProducerIDs gets this broker's next block of producer ids.
func (h *Handlers) allocateProducerIDs(ctx context.Context) (ids.ProducerID, int32, error) {
	b, ok := h.Image().Broker(h.Node)
	if !ok {
		return ids.NoProducerID, 0, fmt.Errorf("broker %d has not registered yet: %w",
			h.Node, kerr.CoordinatorNotAvailable)
	}
	req := &kmsg.AllocateProducerIDsRequest{BrokerID: int32(h.Node), BrokerEpoch: b.Epoch}
	resp := h.Controller.Do(ctx, controller.Caller{Broker: h.Node}, req).(*kmsg.AllocateProducerIDsResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return ids.NoProducerID, 0, err
	}
	return ids.ProducerID(resp.ProducerIDStart), resp.ProducerIDLen, nil
}

// createTopics sends a request for automatic topic creation to the controller.
func (h *Handlers) createTopics(ctx context.Context, caller controller.Caller, req *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse {
	return h.Controller.Do(ctx, caller, req).(*kmsg.CreateTopicsResponse)
}

// controllerRequestTimeout bounds the wait for the controller, whatever the request's own timeout.
// It equals request.timeout.ms in most clients. See also broker.forwardMax.
const controllerRequestTimeout = 30 * time.Second

// requestContext returns a context with the request's timeout, capped at controllerRequestTimeout.
// A timeout of 0 gets the cap: old clients that send it, including librdkafka, take
// REQUEST_TIMED_OUT to mean that the change is in progress.
func requestContext(x *server.Exchange, timeoutMs int32) (context.Context, context.CancelFunc) {
	timeout := controllerRequestTimeout
	if timeoutMs > 0 {
		timeout = min(timeout, time.Duration(timeoutMs)*time.Millisecond)
	}
	return context.WithTimeout(x.Context(), timeout)
}
