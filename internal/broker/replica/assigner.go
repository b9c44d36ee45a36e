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

// AssignController notes in which directories brokers have replicas; who leads the quorum is its business to find.
type AssignController interface {
	AssignReplicasToDirs(ctx context.Context, req *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error)
}

// AssignerConfig is what an Assigner needs.
type AssignerConfig struct {
	Node        ids.NodeID
	BrokerEpoch func() int64
	Controller  AssignController
	Ready       func() bool // the cluster wants to know, and this broker is registered
	TopicName   func(ids.TopicID) string
	Logger      *slog.Logger
}

const (
	// assignTimeout is how long one request is waited for.
	assignTimeout = 5 * time.Second
	// assignBackoff lies between a request that was not answered and the next, and between looks whether the cluster wants to know.
	assignBackoff = 500 * time.Millisecond
	// assignBatchMax bounds the partitions of one request (Java: AssignReplicasToDirsRequestBuilder has 2250).
	assignBatchMax = 2000
)

// Assigner tells the controller in which of its directories this broker has which replica, until the controller has it (KIP-858). Java:
// AssignmentsManager.
//
// Goroutines: one, from Start to Stop.
type Assigner struct {
	cfg    AssignerConfig
	cancel context.CancelFunc
	done   chan struct{}
	wake   chan struct{} // gets one token when there is something to tell
	// leaderless are those of wanted that the controller takes once their partitions have a leader. The goroutine's.
	leaderless map[PartitionKey]bool

	mu struct {
		sync.Mutex // leaf
		pending    map[PartitionKey]ids.DirectoryID
	}
}

// Ready implements Places.
func (a *Assigner) Ready() bool { return a.cfg.Ready() }

// NewAssigner returns an assigner that has nothing to tell.
func NewAssigner(cfg AssignerConfig) *Assigner {
	a := &Assigner{cfg: cfg, done: make(chan struct{}), wake: make(chan struct{}, 1), leaderless: make(map[PartitionKey]bool)}
	a.mu.pending = make(map[PartitionKey]ids.DirectoryID)
	return a
}

// Start begins to tell.
func (a *Assigner) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	a.cancel = cancel
	go a.run(ctx)
}

// Stop ends it; the next start of the broker tells what is not told by then.
func (a *Assigner) Stop() {
	a.cancel()
	<-a.done
}

// Assign has the controller told where a replica is. It does not block.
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

// send tells what there is, and returns false where the controller is to be told again after a pause.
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

// handleResponse forgets what the controller has judged, unless there is other news by now. What it refuses is of partitions that it does not
// have, or has elsewhere: the metadata is about to say so. An empty replica it wants to know of once the partition has a leader: then answered
// returns false.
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

// handleResult notes what the controller says of one replica. That its partition has no leader may last until somebody does something about it, who is told once.
func (a *Assigner) handleResult(key PartitionKey, rejection error) {
	switch {
	case !errors.Is(rejection, kerr.LeaderNotAvailable):
		delete(a.leaderless, key)
		if rejection != nil {
			a.cfg.Logger.Debug("the controller rejected a directory assignment", "topic", key.Topic.String(), "partition", key.Partition, "cause", rejection)
		}
	case !a.leaderless[key]:
		a.leaderless[key] = true
		a.cfg.Logger.Warn("partition has no leader: the local replica is lost or corrupt, and other replicas may still have records. "+
			"Start their brokers, repair or replace their disks, and unregister brokers that will not return; if there is still no leader, an unclean election decides which records remain",
			"partition", ids.TopicPartition{Topic: a.cfg.TopicName(key.Topic), Partition: key.Partition}.String())
	}
}

// AssignRequest says where replicas are, those of a directory and of a topic together.
func AssignRequest(node ids.NodeID, brokerEpoch int64, places map[PartitionKey]ids.DirectoryID) *kmsg.AssignReplicasToDirsRequest {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = int32(node), brokerEpoch
	dirs := make(map[ids.DirectoryID]int)
	topics := make(map[ids.DirectoryID]map[ids.TopicID]int)
	for key, id := range places {
		at, ok := dirs[id]
		if !ok {
			dir := kmsg.NewAssignReplicasToDirsRequestDirectory()
			dir.ID = id
			at = len(req.Directories)
			dirs[id], topics[id] = at, make(map[ids.TopicID]int)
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

// AssignErrors returns what the controller does not agree to.
func AssignErrors(resp *kmsg.AssignReplicasToDirsResponse) map[PartitionKey]error {
	rejected := make(map[PartitionKey]error)
	for i := range resp.Directories {
		for j := range resp.Directories[i].Topics {
			t := &resp.Directories[i].Topics[j]
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					rejected[PartitionKey{t.TopicID, p.Partition}] = err
				}
			}
		}
	}
	return rejected
}
