package replica

import (
	"context"
	"log/slog"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Requester sends a request to another node, and is implemented by *peer.Client. The callback must
// release the response's memory exactly once.
type Requester interface {
	Ask(to ids.NodeID, req kmsg.Request, then func(resp kmsg.Response, in *peer.Memory, err error))
}

// FetchersConfig configures Fetchers.
type FetchersConfig struct {
	FetcherConfig
	Requester   Requester
	BrokerEpoch func() int64 // of this broker's registration
	Logger      *slog.Logger
}

// Fetchers replicates the partitions that this broker follows. Table calls Follow and Unfollow as
// leaders change. Each partition is assigned to at most one leaderFetcher, which exists for as long
// as any partition is fetched from its leader.
//
// A response can still arrive for a partition that has since changed leaders. That is harmless: the
// partition checks the epoch and offset of each response before it applies it.
//
// Java: ReplicaFetcherManager.
type Fetchers struct {
	cfg    FetchersConfig
	ctx    context.Context
	cancel context.CancelFunc

	mu struct {
		sync.Mutex // taken before leaderFetcher.mu
		leaders    map[ids.NodeID]*leaderFetcher
		following  map[PartitionKey]*leaderFetcher
		responded  map[PartitionKey]leaderAndEpoch // see LeaderResponds
		compared   map[PartitionKey]comparison     // see HasBatch
		stopped    bool
	}
	workers sync.WaitGroup // the fetchers' goroutines, and responses that are being applied
}

// NewFetchers returns a Fetchers with no partitions.
func NewFetchers(cfg FetchersConfig) *Fetchers {
	f := &Fetchers{cfg: cfg}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.mu.leaders = make(map[ids.NodeID]*leaderFetcher)
	f.mu.following = make(map[PartitionKey]*leaderFetcher)
	f.mu.responded = make(map[PartitionKey]leaderAndEpoch)
	f.mu.compared = make(map[PartitionKey]comparison)
	return f
}

func keyOf(p *partition.Partition) PartitionKey {
	return PartitionKey{Topic: p.TopicID(), Partition: p.TopicPartition().Partition}
}

// Follow starts fetching a partition from the given leader and epoch, and stops fetching it from
// any other leader.
func (f *Fetchers) Follow(p *partition.Partition, leader ids.NodeID, epoch ids.LeaderEpoch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.stopped {
		return
	}
	key := keyOf(p)
	before := f.mu.following[key]
	next := f.leaderLocked(leader)
	if before != nil && before != next {
		before.unfollow(key)
	}
	f.mu.following[key] = next
	next.follow(key, p, epoch)
}

// Unfollow stops fetching a partition. A response that is already being applied is not interrupted.
func (f *Fetchers) Unfollow(p *partition.Partition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := keyOf(p)
	if before := f.mu.following[key]; before != nil {
		delete(f.mu.following, key)
		before.unfollow(key)
	}
}

// Stop stops all fetching, and waits for the responses that are being applied.
func (f *Fetchers) Stop() {
	f.mu.Lock()
	f.mu.stopped = true
	f.mu.Unlock()
	f.cancel()
	f.workers.Wait()
}

// addWorker registers work that Stop waits for, until workers.Done is called. It returns false
// after Stop.
func (f *Fetchers) addWorker() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.stopped {
		return false
	}
	f.workers.Add(1)
	return true
}

// leaderLocked returns the fetcher for a leader, and starts it if there is none.
func (f *Fetchers) leaderLocked(leader ids.NodeID) *leaderFetcher {
	l := f.mu.leaders[leader]
	if l == nil {
		l = &leaderFetcher{owner: f, leader: leader, wake: make(chan struct{}, 1), idle: make(chan struct{}, 1)}
		l.mu.fetcher = NewFetcher(f.cfg.FetcherConfig)
		l.mu.partitions = make(map[PartitionKey]*partition.Partition)
		l.mu.saving = make(map[*partition.Partition]bool)
		f.mu.leaders[leader] = l
		f.workers.Go(l.run)
	}
	return l
}
