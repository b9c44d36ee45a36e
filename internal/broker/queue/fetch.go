package queue

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// FetchRequest is what a member asks of all partitions of its session together.
type FetchRequest struct {
	Records, Bytes int
	Exact          bool // see Limits
	Wait           time.Duration
	Principal      string // who is charged for downloads from the bucket
	// Allowed returns why the member may not read a partition. It is asked again after each wait.
	Allowed func(PartitionID) error
	// Park is called before the first wait, and returns a channel that ends it.
	Park func() <-chan struct{}
}

// Fetch acquires records. It returns once a partition has records or an error, or the wait is over.
// An error of the bucket does not end the wait, because clients ask again at once.
func (s *Session) Fetch(req *FetchRequest) []Delivery {
	f := &fetch{s: s, req: req, ids: s.rotated(), waiter: make(chan struct{}, 1)}
	f.visited = make([]*sharePartition, len(f.ids))
	defer f.leave()
	if got := f.round(); completes(got) || req.Wait <= 0 {
		return got
	}
	stop, timer := req.Park(), time.NewTimer(req.Wait)
	defer timer.Stop()
	f.watchLogs()
	for {
		got := f.round() // the first one finds what came before the watch
		if completes(got) {
			return got
		}
		select {
		case <-f.waiter:
		case <-f.watch.C:
		case <-timer.C:
			return got
		case <-stop:
			return nil
		case <-s.closed:
			return nil
		}
	}
}

// completes reports whether the result of a round ends the wait.
func completes(got []Delivery) bool {
	return slices.ContainsFunc(got, func(d Delivery) bool { return !remoteread.Failed(d.Err) })
}

// rotated returns the partitions of the session, beginning with another one each time.
func (s *Session) rotated() []PartitionID {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.mu.fetched
	if len(all) < 2 {
		return all
	}
	s.mu.turns = (s.mu.turns + 1) % len(all)
	return slices.Concat(all[s.mu.turns:], all[:s.mu.turns])
}

// fetch is one call of Session.Fetch.
type fetch struct {
	s       *Session
	req     *FetchRequest
	ids     []PartitionID
	visited []*sharePartition // of each of ids; nil until then
	waiter  chan struct{}     // gets a token when a share partition may have records
	watch   *partition.Watch  // gets one when a log has grown; nil until the fetch waits
	watched []*partition.Partition
}

// round tries each partition once, until the limits are reached.
func (f *fetch) round() (got []Delivery) {
	limits := Limits{Records: f.req.Records, Bytes: f.req.Bytes, Exact: f.req.Exact, AtLeastOne: true}
	for i, id := range f.ids {
		if limits.Records <= 0 || limits.Bytes <= 0 && !limits.AtLeastOne {
			break
		}
		if d := f.acquire(i, limits); d.Err != nil || len(d.Ranges) > 0 {
			d.ID = id
			got = append(got, d)
			limits.Records, limits.Bytes = limits.Records-d.records(), limits.Bytes-d.Bytes()
			limits.AtLeastOne = limits.AtLeastOne && d.Err != nil
		}
	}
	return got
}

func (f *fetch) acquire(i int, limits Limits) Delivery {
	if err := f.req.Allowed(f.ids[i]); err != nil {
		return Delivery{Err: err}
	}
	if p := f.visited[i]; p == nil || p.evicted() == errReload {
		var err error
		if f.visited[i], err = f.s.partition(f.ids[i]); err != nil {
			return Delivery{Err: err}
		}
	}
	d := f.visited[i].acquire(f.s, f.req.Principal, limits, f.waiter)
	if d.Err == errReload {
		wake(f.waiter)
		return Delivery{}
	}
	return d
}

func (f *fetch) watchLogs() {
	f.watch = partition.NewWatch()
	for _, p := range f.visited {
		if p != nil {
			p.log.Watch(f.watch, 0)
			f.watched = append(f.watched, p.log)
		}
	}
}

func (f *fetch) leave() {
	for _, log := range f.watched {
		log.Unwatch(f.watch, 0)
	}
	for _, p := range f.visited {
		if p != nil {
			p.leave(f.waiter)
		}
	}
}
