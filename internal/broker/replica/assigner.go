package replica

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// AssignController sends AssignReplicasToDirs requests to the active controller, wherever it is.
type AssignController interface {
	AssignReplicasToDirs(ctx context.Context, req *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error)
}

// AssignerConfig configures an Assigner.
type AssignerConfig struct {
	Node        ids.NodeID
	BrokerEpoch func() int64
	Controller  AssignController
	Ready       func() bool // the cluster tracks directories, and this broker is registered
	TopicName   func(ids.TopicID) string
	Logger      *slog.Logger
}

const (
	// assignTimeout is the timeout of one request.
	assignTimeout = 5 * time.Second
	// assignBackoff is the delay after a failed request, and between checks of Ready.
	assignBackoff = 500 * time.Millisecond
	// assignBatchMax bounds the partitions of one request (Java: AssignReplicasToDirsRequestBuilder has 2250).
	assignBatchMax = 2000
)

// An Assigner reports to the controller which data directory holds each of this broker's replicas
// (KIP-858), and retries until the controller has responded. Only the latest assignment of a
// replica is sent. It runs one goroutine from Start to Stop. Java: AssignmentsManager.
type Assigner struct {
	cfg    AssignerConfig
	cancel context.CancelFunc
	done   chan struct{}
	wake   chan struct{} // signaled when there are pending assignments
	// leaderless holds the pending assignments that the controller will accept only once the
	// partition has a leader. It is owned by the goroutine.
	leaderless map[PartitionKey]bool

	mu struct {
		sync.Mutex // leaf
		pending    map[PartitionKey]ids.DirectoryID
	}
}

// Ready implements DirAssigner.
func (a *Assigner) Ready() bool { return a.cfg.Ready() }

// NewAssigner returns an Assigner with no pending assignments.
func NewAssigner(cfg AssignerConfig) *Assigner {
	a := &Assigner{
		cfg:        cfg,
		done:       make(chan struct{}),
		wake:       make(chan struct{}, 1),
		leaderless: make(map[PartitionKey]bool),
	}
	a.mu.pending = make(map[PartitionKey]ids.DirectoryID)
	return a
}

// Start starts the goroutine.
func (a *Assigner) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	a.cancel = cancel
	go a.run(ctx)
}

// Stop stops the goroutine. Pending assignments are reported after the broker's next start.
func (a *Assigner) Stop() {
	a.cancel()
	<-a.done
}

// Assign queues a replica's directory for the controller. It does not block.
func (a *Assigner) Assign(key PartitionKey, dir ids.DirectoryID) {
	a.mu.Lock()
	a.mu.pending[key] = dir
	a.mu.Unlock()
	a.notify()
}

func (a *Assigner) notify() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

func (a *Assigner) run(ctx context.Context) {
	defer close(a.done)
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
		}
		for a.hasPending() && !(a.cfg.Ready() && a.send(ctx)) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(assignBackoff):
			}
		}
	}
}

func (a *Assigner) hasPending() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.mu.pending) > 0
}

// send sends one batch of assignments. It returns false if the caller should back off and retry.
func (a *Assigner) send(ctx context.Context) bool {
	batch := a.batch()
	ctx, cancel := context.WithTimeout(ctx, assignTimeout)
	defer cancel()
	resp, err := a.cfg.Controller.AssignReplicasToDirs(ctx, AssignRequest(a.cfg.Node, a.cfg.BrokerEpoch(), batch))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		a.cfg.Logger.Debug("failed to report replica directories to the controller; retrying", "cause", err)
		return false
	}
	return a.handleResponse(batch, AssignErrors(resp))
}

func (a *Assigner) batch() map[PartitionKey]ids.DirectoryID {
	a.mu.Lock()
	defer a.mu.Unlock()
	batch := make(map[PartitionKey]ids.DirectoryID)
	for key, dir := range a.mu.pending {
		if len(batch) == assignBatchMax {
			break
		}
		batch[key] = dir
	}
	return batch
}

// handleResponse removes the assignments in batch from the pending ones, unless they have changed
// since. Most rejections are final: the partition was deleted or reassigned, as the metadata will
// soon show. But the controller accepts an empty replica only once its partition has a leader. Such
// assignments stay pending, and handleResponse returns false.
func (a *Assigner) handleResponse(batch map[PartitionKey]ids.DirectoryID, rejected map[PartitionKey]error) bool {
	for key := range batch {
		a.handleResult(key, rejected[key])
	}
	a.mu.Lock()
	maps.DeleteFunc(a.mu.pending, func(key PartitionKey, dir ids.DirectoryID) bool {
		sent, ok := batch[key]
		return ok && sent == dir && !a.leaderless[key]
	})
	more := len(a.mu.pending) > 0
	a.mu.Unlock()
	if len(a.leaderless) > 0 {
		return false
	}
	if more {
		a.notify()
	}
	return true
}

// handleResult processes the controller's result for one replica. A partition may stay leaderless
// until an operator acts, so that is logged only once.
func (a *Assigner) handleResult(key PartitionKey, rejection error) {
	switch {
	case !errors.Is(rejection, kerr.LeaderNotAvailable):
		delete(a.leaderless, key)
		if rejection != nil {
			a.cfg.Logger.Debug("the controller rejected a directory assignment",
				"topic", key.Topic.String(), "partition", key.Partition, "cause", rejection)
		}
	case !a.leaderless[key]:
		a.leaderless[key] = true
		a.cfg.Logger.Warn("partition has no leader: the local replica is lost or corrupt, and other replicas may still have records. "+
			"Start their brokers, repair or replace their disks, and unregister brokers that will not return; if there is still no leader, an unclean election decides which records remain",
			"partition", ids.TopicPartition{Topic: a.cfg.TopicName(key.Topic), Partition: key.Partition}.String())
	}
}

// AssignRequest builds the request for the given assignments, grouped by directory and topic.
func AssignRequest(node ids.NodeID, brokerEpoch int64, places map[PartitionKey]ids.DirectoryID) *kmsg.AssignReplicasToDirsRequest {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID = int32(node)
	req.BrokerEpoch = brokerEpoch
	dirs := make(map[ids.DirectoryID]int)
	topics := make(map[ids.DirectoryID]map[ids.TopicID]int)
	for key, id := range places {
		at, ok := dirs[id]
		if !ok {
			dir := kmsg.NewAssignReplicasToDirsRequestDirectory()
			dir.ID = id
			at = len(req.Directories)
			dirs[id] = at
			topics[id] = make(map[ids.TopicID]int)
			req.Directories = append(req.Directories, dir)
		}
		dir := &req.Directories[at]
		in, ok := topics[id][key.Topic]
		if !ok {
			t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
			t.TopicID = key.Topic
			in = len(dir.Topics)
			topics[id][key.Topic] = in
			dir.Topics = append(dir.Topics, t)
		}
		p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
		p.Partition = key.Partition
		dir.Topics[in].Partitions = append(dir.Topics[in].Partitions, p)
	}
	return req
}

// AssignErrors returns the errors of the assignments that the controller rejected.
func AssignErrors(resp *kmsg.AssignReplicasToDirsResponse) map[PartitionKey]error {
	rejected := make(map[PartitionKey]error)
	for i := range resp.Directories {
		for j := range resp.Directories[i].Topics {
			t := &resp.Directories[i].Topics[j]
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					rejected[PartitionKey{Topic: t.TopicID, Partition: p.Partition}] = err
				}
			}
		}
	}
	return rejected
}
