package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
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

// leaderAndEpoch identifies one term of a partition's leader.
type leaderAndEpoch struct {
	leader ids.NodeID
	epoch  ids.LeaderEpoch
}

// A leaderFetcher runs the Fetcher for one leader: it sends the requests, and applies the responses
// to the partitions.
//
// Its goroutine sends only the first request of a run. Each response is applied, and the next
// request sent, on the goroutine that read the response from the connection, so steady replication
// needs no handoff between goroutines. The leaderFetcher's goroutine takes over again after a
// failure, or when there is nothing to fetch.
type leaderFetcher struct {
	owner  *Fetchers
	leader ids.NodeID
	wake   chan struct{} // signaled when the set of partitions changes
	idle   chan struct{} // signaled when a response is not followed by another request

	mu struct {
		sync.Mutex // taken before partition.Partition.mu
		fetcher    *Fetcher
		partitions map[PartitionKey]*partition.Partition
	}
	failing bool // the last request failed; owned by run, or by the response that run waits for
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
	now := f.leaderLocked(leader)
	if before != nil && before != now {
		before.unfollow(key)
	}
	f.mu.following[key] = now
	now.follow(key, p, epoch)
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

// LeaderResponds implements Followers. Each response is reported only once.
func (f *Fetchers) LeaderResponds(local *metadata.LocalPartition) bool {
	key := PartitionKey{Topic: local.TopicID, Partition: local.TP.Partition}
	now := leaderAndEpoch{leader: local.Leader, epoch: local.LeaderEpoch}
	f.mu.Lock()
	last, ok := f.mu.responded[key]
	delete(f.mu.responded, key)
	f.mu.Unlock()
	if ok && last == now {
		return true
	}
	f.cfg.Requester.Ask(now.leader, epochRequest(f.cfg.Node, local), func(resp kmsg.Response, in *peer.Memory, err error) {
		defer in.Release()
		if result, ok := resp.(*kmsg.OffsetForLeaderEpochResponse); err == nil && ok && respondedAsLeader(result) {
			f.mu.Lock()
			f.mu.responded[key] = now
			f.mu.Unlock()
		}
	})
	return false
}

// epochRequest builds a request for the end offset of the current leader epoch. It succeeds only on
// the leader, and only in that epoch.
func epochRequest(node ids.NodeID, local *metadata.LocalPartition) *kmsg.OffsetForLeaderEpochRequest {
	p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	p.Partition = local.TP.Partition
	p.CurrentLeaderEpoch = int32(local.LeaderEpoch)
	p.LeaderEpoch = int32(local.LeaderEpoch)
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Version = 4
	req.ReplicaID = int32(node)
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic:      local.TP.Topic,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p},
	}}
	return req
}

// respondedAsLeader reports whether the response to an epochRequest is a success.
func respondedAsLeader(result *kmsg.OffsetForLeaderEpochResponse) bool {
	return len(result.Topics) == 1 && len(result.Topics[0].Partitions) == 1 && result.Topics[0].Partitions[0].ErrorCode == 0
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
		f.mu.leaders[leader] = l
		f.workers.Go(l.run)
	}
	return l
}

func (l *leaderFetcher) follow(key PartitionKey, p *partition.Partition, epoch ids.LeaderEpoch) {
	l.mu.Lock()
	l.mu.partitions[key] = p
	l.mu.fetcher.Follow(key, epoch)
	l.mu.Unlock()
	l.notify()
}

func (l *leaderFetcher) unfollow(key PartitionKey) {
	l.mu.Lock()
	delete(l.mu.partitions, key)
	l.mu.fetcher.Unfollow(key)
	l.mu.Unlock()
	l.notify()
}

func (l *leaderFetcher) notify() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// run fetches until no partitions are left, or until Stop.
func (l *leaderFetcher) run() {
	f := l.owner
	for f.ctx.Err() == nil && !l.retireIfEmpty() {
		req, wait := l.request()
		if req == nil {
			l.sleep(wait)
			continue
		}
		l.send(req)
		select {
		case <-l.idle:
		case <-f.ctx.Done():
		}
	}
}

func (l *leaderFetcher) send(req *kmsg.FetchRequest) {
	l.owner.cfg.Requester.Ask(l.leader, req, l.handleResponse)
}

// handleResponse applies a response, and sends the next request if one is ready.
func (l *leaderFetcher) handleResponse(resp kmsg.Response, in *peer.Memory, err error) {
	defer in.Release()
	if !l.owner.addWorker() {
		return
	}
	defer l.owner.workers.Done()
	result, ok := resp.(*kmsg.FetchResponse)
	if err == nil && !ok {
		err = fmt.Errorf("unexpected response of type %T to a fetch", resp)
	}
	l.logOutcome(err)
	if err != nil {
		l.mu.Lock()
		l.mu.fetcher.Failed(time.Now())
		l.mu.Unlock()
	} else {
		l.applyResponse(result, in.Sums())
		if req, _ := l.request(); req != nil {
			l.send(req)
			return
		}
	}
	l.idle <- struct{}{}
}

// retireIfEmpty removes the fetcher from its owner if it has no partitions, and reports whether it
// did.
func (l *leaderFetcher) retireIfEmpty() bool {
	f := l.owner
	f.mu.Lock()
	defer f.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.partitions) > 0 {
		return false
	}
	delete(f.mu.leaders, l.leader)
	return true
}

func (l *leaderFetcher) request() (*kmsg.FetchRequest, time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.fetcher.Request(time.Now(), l.owner.cfg.BrokerEpoch(), func(key PartitionKey, epoch ids.LeaderEpoch) (partition.Position, bool) {
		p := l.mu.partitions[key]
		if p == nil {
			return partition.Position{}, false
		}
		pos, ok := p.Position(epoch)
		if !ok {
			delete(l.mu.partitions, key) // until the next Follow
		}
		return pos, ok
	})
}

// sleep waits until the given time, or until the set of partitions changes. The zero time means no
// deadline.
func (l *leaderFetcher) sleep(until time.Time) {
	var due <-chan time.Time
	if !until.IsZero() {
		t := time.NewTimer(time.Until(until))
		defer t.Stop()
		due = t.C
	}
	select {
	case <-due:
	case <-l.wake:
	case <-l.owner.ctx.Done():
	}
}

// logOutcome logs when requests to the leader start and stop failing.
func (l *leaderFetcher) logOutcome(err error) {
	logger := l.owner.cfg.Logger
	switch {
	case err != nil && !l.failing:
		logger.Warn("cannot fetch from the leader; retrying", "leader", l.leader, "cause", err)
	case err == nil && l.failing:
		logger.Info("fetching from the leader has resumed", "leader", l.leader)
	}
	l.failing = err != nil
}

const (
	// truncationsMax is the number of logs that are truncated concurrently.
	truncationsMax = 16
	// startRaisesMax is the number of log start offsets that are raised concurrently. Logs in the
	// same directory share the checkpoint writes.
	startRaisesMax = 256
)

// partitionUpdate is one partition of a response, with the replica that it applies to.
type partitionUpdate struct {
	PartitionResponse
	p           *partition.Partition
	raisesStart bool // the log start offset advances, and must be durable before the next request
	unsynced    bool // an fsync must complete before the next request
}

// truncates reports whether the update truncates the log.
func (t partitionUpdate) truncates() bool { return t.Err == nil && (t.Restart || t.Diverging != nil) }

// onlyRaisesStart reports whether the update raises the log start offset without truncating.
func (t partitionUpdate) onlyRaisesStart() bool { return t.raisesStart && !t.truncates() }

// applyResponse applies a response to its partitions. It then waits for the fsyncs that the next
// request will acknowledge.
func (l *leaderFetcher) applyResponse(resp *kmsg.FetchResponse, sums *checksum.Sums) {
	var todo []partitionUpdate
	l.mu.Lock()
	for _, a := range l.mu.fetcher.Response(time.Now(), resp) {
		if p := l.mu.partitions[a.Key]; p != nil {
			a.Sums = sums
			todo = append(todo, partitionUpdate{
				PartitionResponse: a,
				p:                 p,
				raisesStart:       a.LogStart > p.Log().StartOffset(),
			})
		}
	}
	l.mu.Unlock()
	l.applyConcurrently(todo, partitionUpdate.truncates, truncationsMax)
	for i := range todo {
		if t := &todo[i]; !t.truncates() && !t.raisesStart {
			l.applyPartition(t)
		}
	}
	l.applyConcurrently(todo, partitionUpdate.onlyRaisesStart, startRaisesMax)
	for i := range todo {
		t := &todo[i]
		if !t.unsynced {
			continue
		}
		if err := t.p.Log().Sync(); err != nil {
			l.backOff(t, err)
		}
	}
}

// applyConcurrently applies the updates that match, up to limit at a time. Each waits for the disk,
// and all partitions of this leader wait for the slowest. They come in bursts: half of the
// partitions may be truncated after a failover, and many segments expire at the same time.
func (l *leaderFetcher) applyConcurrently(todo []partitionUpdate, match func(partitionUpdate) bool, limit int) {
	if !slices.ContainsFunc(todo, match) {
		return
	}
	var all sync.WaitGroup
	slots := make(chan struct{}, limit)
	for i := range todo {
		t := &todo[i]
		if !match(*t) {
			continue
		}
		slots <- struct{}{}
		all.Go(func() {
			l.applyPartition(t)
			<-slots
		})
	}
	all.Wait()
}

// applyPartition applies one update, and backs the partition off if that fails.
func (l *leaderFetcher) applyPartition(t *partitionUpdate) {
	if err := l.updateLog(t); err != nil {
		l.backOff(t, err)
		return
	}
	pos, ok := t.p.Position(t.Epoch)
	// Position has requested the fsync. Do not wait for that of a newly copied replica: it may take
	// seconds, and would delay the other partitions of this leader.
	t.unsynced = ok && !pos.Ready && !pos.Adding
}

func (l *leaderFetcher) updateLog(t *partitionUpdate) error {
	var err error
	switch {
	case t.Err != nil:
		l.logger(t).Debug("the leader rejected a fetch", "offset", t.From, "cause", t.Err)
	case t.truncates():
		err = l.truncate(t)
	default:
		err = t.p.AppendAsFollower(&t.FetchedRecords)
	}
	if errors.Is(err, partition.ErrStaleResponse) {
		return nil
	}
	return err
}

// truncate removes the records that the leader's log does not have.
func (l *leaderFetcher) truncate(t *partitionUpdate) (err error) {
	logger := l.logger(t)
	lost := false
	if t.Refetch {
		logger.Warn("the leader has compacted away tombstones or transaction markers that this replica may have missed; fetching the partition anew",
			"offset", t.From, "logStart", t.LogStart)
		return t.p.RefetchAsFollower(t.Epoch, t.From, t.LogStart)
	}
	if t.Restart {
		logger.Info("the fetch offset is outside the leader's log; restarting the replica from an empty log",
			"offset", t.From, "logStart", t.LogStart)
		lost, err = t.p.RestartAsFollower(t.Epoch, t.From, t.LogStart)
	} else {
		lost, err = t.p.TruncateAsFollower(t.Epoch, t.From, *t.Diverging)
		if err == nil {
			logger.Info("the log diverged from the leader's and was truncated",
				"offset", t.From, "end", t.p.Log().EndOffset())
		}
	}
	if errors.Is(err, partition.ErrLeaderMissingRecords) {
		logger.Error("the replica does not follow its leader, and will be set aside and fetched anew",
			"cause", err)
		return nil
	}
	if lost {
		logger.Warn("committed records were truncated because the leader does not have them",
			"end", t.p.Log().EndOffset(), "previous_end", t.From)
	}
	return err
}

func (l *leaderFetcher) logger(t *partitionUpdate) *slog.Logger {
	return l.owner.cfg.Logger.With("partition",
		t.p.TopicPartition().String(), "leader", l.leader, "epoch", t.Epoch)
}

func (l *leaderFetcher) backOff(t *partitionUpdate, err error) {
	l.mu.Lock()
	first := l.mu.fetcher.Backoff(t.Key, time.Now())
	l.mu.Unlock()
	level := slog.LevelDebug
	if first {
		level = slog.LevelError
	}
	l.owner.cfg.Logger.Log(context.Background(), level, "cannot apply the leader's fetch response; retrying",
		"partition", t.p.TopicPartition().String(), "leader", l.leader, "cause", err)
}
