package replica

import (
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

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
		saving     map[*partition.Partition]bool // see saveStartLocked
	}
	failing bool // the last request failed; owned by run, or by the response that run waits for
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
		if pos.SaveStart {
			l.saveStartLocked(p)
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
