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

// Requester sends a request to another node; *peer.Client does. then releases the answer's memory, once.
type Requester interface {
	Ask(to ids.NodeID, req kmsg.Request, then func(resp kmsg.Response, in *peer.Memory, err error))
}

// FetchersConfig is what Fetchers need.
type FetchersConfig struct {
	FetcherConfig
	Requester   Requester
	BrokerEpoch func() int64 // of this broker's registration
	Logger      *slog.Logger
}

// Fetchers have the partitions that this broker follows be fetched from their leaders. Java: ReplicaFetcherManager.
//
// Goroutines: one for each leader, while something is followed from it. While answers follow each other it waits: each is carried out,
// and the next request made, on the goroutine that has taken it off the connection, so that none is woken for it.
type Fetchers struct {
	cfg    FetchersConfig
	ctx    context.Context
	cancel context.CancelFunc

	mu struct {
		sync.Mutex // -> leaderFetcher.mu
		leaders    map[ids.NodeID]*leaderFetcher
		following  map[PartitionKey]*leaderFetcher
		responded  map[PartitionKey]leaderAndEpoch // whose leader has answered; see Answers
		compared   map[PartitionKey]comparison     // see HasBatch
		stopped    bool
	}
	workers sync.WaitGroup // and answers that are being carried out
}

// leaderAndEpoch is one leader's epoch of a partition.
type leaderAndEpoch struct {
	leader ids.NodeID
	epoch  ids.LeaderEpoch
}

// leaderFetcher is what is followed from one leader.
type leaderFetcher struct {
	owner  *Fetchers
	leader ids.NodeID
	wake   chan struct{} // gets one token when something else is to be followed
	idle   chan struct{} // gets one token when no request follows the one that run has made

	mu struct {
		sync.Mutex // -> partition.Partition.mu
		fetcher    *Fetcher
		partitions map[PartitionKey]*partition.Partition
	}
	failing bool // the last request; of run, or of the answer that it waits for
}

// NewFetchers returns fetchers of nothing.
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
	return PartitionKey{p.TopicID(), p.TopicPartition().Partition}
}

// Follow has a partition fetched from its leader in an epoch, and from nobody else.
func (f *Fetchers) Follow(p *partition.Partition, leader ids.NodeID, epoch ids.LeaderEpoch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.stopped {
		return
	}
	key := keyOf(p)
	before, now := f.mu.following[key], f.leaderLocked(leader)
	if before != nil && before != now {
		before.unfollow(key)
	}
	f.mu.following[key] = now
	now.follow(key, p, epoch)
}

// Unfollow has a partition not fetched any more. An answer that is being carried out is carried out.
func (f *Fetchers) Unfollow(p *partition.Partition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := keyOf(p)
	if before := f.mu.following[key]; before != nil {
		delete(f.mu.following, key)
		before.unfollow(key)
	}
}

// LeaderResponds implements Followers. An answer counts once.
func (f *Fetchers) LeaderResponds(local *metadata.LocalPartition) bool {
	key, now := PartitionKey{local.TopicID, local.TP.Partition}, leaderAndEpoch{local.Leader, local.LeaderEpoch}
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

// epochRequest asks where a leader's epoch ends, which it alone answers, and in that epoch.
func epochRequest(node ids.NodeID, local *metadata.LocalPartition) *kmsg.OffsetForLeaderEpochRequest {
	p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = local.TP.Partition, int32(local.LeaderEpoch), int32(local.LeaderEpoch)
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Version, req.ReplicaID = 4, int32(node)
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: local.TP.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
	return req
}

// respondedAsLeader tells whether the leader of one partition has answered as such.
func respondedAsLeader(result *kmsg.OffsetForLeaderEpochResponse) bool {
	return len(result.Topics) == 1 && len(result.Topics[0].Partitions) == 1 && result.Topics[0].Partitions[0].ErrorCode == 0
}

// Stop ends all fetches and waits for what is being carried out.
func (f *Fetchers) Stop() {
	f.mu.Lock()
	f.mu.stopped = true
	f.mu.Unlock()
	f.cancel()
	f.workers.Wait()
}

// addWorker has Stop wait for workers.Done. It returns false after Stop.
func (f *Fetchers) addWorker() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.stopped {
		return false
	}
	f.workers.Add(1)
	return true
}

// leaderLocked returns what is followed from a leader, with its goroutine.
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

// run fetches until nothing is followed any more, or the end.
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

// handleResponse does what the leader's answer says, and makes the next request if there is one to make at once.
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
	if l.logOutcome(err); err != nil {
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

// retireIfEmpty ends the work of a leader from which nothing is followed.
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
			delete(l.mu.partitions, key) // until Follow says otherwise
		}
		return pos, ok
	})
}

// sleep waits until a time, the zero time for none, or until something else is to be followed.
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

// logOutcome tells once of a leader that cannot be asked.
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
	// truncationsMax is how many logs are cut at the same time.
	truncationsMax = 16
	// startRaisesMax is how many log starts are raised at the same time. Those of a directory share the writes that make them durable.
	startRaisesMax = 256
)

// partitionUpdate is an answer and the partition that it is for.
type partitionUpdate struct {
	PartitionResponse
	p           *partition.Partition
	raisesStart bool // the log start, which the next request promises to be durable
	unsynced    bool // a sync has to end before the next request
}

// truncates tells whether the log gets shorter.
func (t partitionUpdate) truncates() bool { return t.Err == nil && (t.Restart || t.Diverging != nil) }

// onlyRaisesStart tells whether the log start is raised and nothing is cut.
func (t partitionUpdate) onlyRaisesStart() bool { return t.raisesStart && !t.truncates() }

// applyFate does what the leader's answer says. Before the next request it waits for the syncs that this is to promise.
func (l *leaderFetcher) applyResponse(resp *kmsg.FetchResponse, sums *checksum.Sums) {
	var todo []partitionUpdate
	l.mu.Lock()
	for _, a := range l.mu.fetcher.Response(time.Now(), resp) {
		if p := l.mu.partitions[a.Key]; p != nil {
			a.Sums = sums
			todo = append(todo, partitionUpdate{PartitionResponse: a, p: p, raisesStart: a.LogStart > p.Log().StartOffset()})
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

// applyConcurrently follows the answers of a kind, so many at the same time. Each of them waits for the disk, and everything that is followed
// from the leader waits for all. After a fail-over half of the partitions may be cut; many segments expire at the same time.
func (l *leaderFetcher) applyConcurrently(todo []partitionUpdate, kind func(partitionUpdate) bool, most int) {
	if !slices.ContainsFunc(todo, kind) {
		return
	}
	var all sync.WaitGroup
	places := make(chan struct{}, most)
	for i := range todo {
		t := &todo[i]
		if !kind(*t) {
			continue
		}
		places <- struct{}{}
		all.Go(func() {
			l.applyPartition(t)
			<-places
		})
	}
	all.Wait()
}

// applyPartition does what one answer says.
func (l *leaderFetcher) applyPartition(t *partitionUpdate) {
	if err := l.updateLog(t); err != nil {
		l.backOff(t, err)
		return
	}
	pos, ok := t.p.Position(t.Epoch)
	// The sync has been asked for. That of a whole copy may take seconds, for which the other
	// partitions of this leader must not wait.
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

// truncate gives up what the leader's log does not have.
func (l *leaderFetcher) truncate(t *partitionUpdate) (err error) {
	logger, lost := l.logger(t), false
	if t.Refetch {
		logger.Warn("the leader has compacted away tombstones or transaction markers that this replica may have missed; fetching the partition anew", "offset", t.From, "logStart", t.LogStart)
		return t.p.RefetchAsFollower(t.Epoch, t.From, t.LogStart)
	}
	if t.Restart {
		logger.Info("the fetch offset is outside the leader's log; restarting the replica from an empty log", "offset", t.From, "logStart", t.LogStart)
		lost, err = t.p.RestartAsFollower(t.Epoch, t.From, t.LogStart)
	} else if lost, err = t.p.TruncateAsFollower(t.Epoch, t.From, *t.Diverging); err == nil {
		logger.Info("the log diverged from the leader's and was truncated", "offset", t.From, "end", t.p.Log().EndOffset())
	}
	if errors.Is(err, partition.ErrLeaderMissingRecords) {
		logger.Error("the replica does not follow its leader, and will be set aside and fetched anew", "cause", err)
		return nil
	}
	if lost {
		logger.Warn("committed records were truncated because the leader does not have them", "end", t.p.Log().EndOffset(), "previous_end", t.From)
	}
	return err
}

func (l *leaderFetcher) logger(t *partitionUpdate) *slog.Logger {
	return l.owner.cfg.Logger.With("partition", t.p.TopicPartition().String(), "leader", l.leader, "epoch", t.Epoch)
}

func (l *leaderFetcher) backOff(t *partitionUpdate, err error) {
	l.mu.Lock()
	first := l.mu.fetcher.Backoff(t.Key, time.Now())
	l.mu.Unlock()
	level := slog.LevelDebug
	if first {
		level = slog.LevelError
	}
	l.owner.cfg.Logger.Log(context.Background(), level, "cannot apply the leader's fetch response; retrying", "partition", t.p.TopicPartition().String(), "leader", l.leader, "cause", err)
}
