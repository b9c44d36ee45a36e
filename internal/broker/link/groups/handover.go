package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// holdMax is how long a consumer's request is held. Its heartbeats may wait behind it.
	holdMax = 3 * time.Second
	// patience is how long a group's consumers must ask again while the source fails, before they get what is stored.
	patience = 10 * time.Second
	// failureMemory is how long after its last failure a group's patience begins anew.
	failureMemory = time.Minute

	// A broker runs one batch at a time, and pauses after it for as long as it took, within these bounds.
	// That is all the load that clients can put on the source.
	batchPauseMin  = 100 * time.Millisecond
	batchPauseMax  = time.Second
	batchGroupsMax = 100
	// batchTimeout is above holdMax, because the source may be a copy too.
	batchTimeout = 5 * time.Second
)

// handovers has the groups whose consumers wait for their last offsets. The zero value has none.
type handovers struct {
	mu struct {
		sync.Mutex
		next      *batch // nil if nobody waits for one that has not begun
		running   bool
		notBefore time.Time
		failing   map[string]*failure
	}
}

// A batch is one pass. Its groups are owned by the goroutine that runs it, from its beginning until done is closed.
type batch struct {
	groups map[string]*group
	done   chan struct{}
}

type failure struct {
	since, last time.Time
	logged      bool
}

// HandOver stores the offsets that a group has on the source now, in those of the asked partitions in which it has
// none of its own. It returns the partitions for which the consumer must ask again. state is what the group has here.
func (f *Follower) HandOver(ctx context.Context, name string, state linkapi.GroupState, asked []linkapi.Place) (pending []linkapi.Place) {
	own, known := make(map[linkapi.Place]bool), false
	for _, o := range state.Offsets {
		own[o.Place] = o.Origin.Own()
		known = known || o.Origin == linkapi.Followed
	}
	pending = slices.DeleteFunc(slices.Clone(asked), func(at linkapi.Place) bool { return own[at] })
	if len(pending) == 0 || state.Share || !f.selected.Match(name) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, holdMax)
	defer cancel()
	backoff := kclient.Backoff{First: batchPauseMin, Max: batchPauseMax}
	for responded := false; ; {
		g, err := f.await(ctx, name, known, pending)
		switch {
		case errors.Is(err, errBatchFull), responded && ctx.Err() != nil:
		case err != nil && f.givesUp(name, err):
			return nil
		case err == nil:
			responded = true
			pending = slices.DeleteFunc(pending, func(at linkapi.Place) bool { return g.unsettled[at] == "" })
		}
		if len(pending) == 0 || !kclient.Sleep(ctx, backoff.Next()) {
			return pending
		}
	}
}

var (
	errBatchFull = errors.New("too many groups are waiting")
	errTooSlow   = errors.New("the source does not respond in time")
)

// await returns the result of a pass that begins after the call. known says that the source has had the group.
func (f *Follower) await(ctx context.Context, name string, known bool, asked []linkapi.Place) (*group, error) {
	b := f.enqueue(name, known, asked)
	if b == nil {
		return nil, errBatchFull
	}
	select {
	case <-b.done:
		return b.groups[name], b.groups[name].err
	case <-ctx.Done():
		return nil, errTooSlow
	}
}

// enqueue returns nil if the next batch is full.
func (f *Follower) enqueue(name string, known bool, asked []linkapi.Place) *batch {
	mu := &f.handovers.mu
	mu.Lock()
	defer mu.Unlock()
	if mu.next == nil {
		mu.next = &batch{groups: make(map[string]*group), done: make(chan struct{})}
	}
	g := mu.next.groups[name]
	if g == nil {
		if len(mu.next.groups) == batchGroupsMax {
			return nil
		}
		g = &group{name: name, listed: known, asked: make(map[linkapi.Place]bool)}
		mu.next.groups[name] = g
	}
	for _, at := range asked {
		g.asked[at] = true
	}
	if !mu.running {
		mu.running = true
		go f.runBatches(mu.notBefore)
	}
	return mu.next
}

func (f *Follower) runBatches(notBefore time.Time) {
	mu := &f.handovers.mu
	for more := true; more; {
		time.Sleep(time.Until(notBefore))
		mu.Lock()
		b := mu.next
		mu.next = nil
		mu.Unlock()

		began := time.Now()
		f.runBatch(slices.Collect(maps.Values(b.groups)))
		notBefore = time.Now().Add(min(max(time.Since(began), batchPauseMin), batchPauseMax))

		mu.Lock()
		maps.DeleteFunc(mu.failing, func(name string, failed *failure) bool {
			return time.Since(failed.last) > failureMemory || b.groups[name] != nil && b.groups[name].err == nil && time.Since(began) < holdMax
		})
		mu.notBefore = notBefore
		more = mu.next != nil
		mu.running = more
		mu.Unlock()
		close(b.done)
	}
}

// runBatch leaves out the groups that the source does not list. The clients would remember every name that
// somebody makes up.
func (f *Follower) runBatch(groups []*group) {
	ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
	defer cancel()
	err := f.pair.CheckSource(ctx)
	if err == nil && slices.ContainsFunc(groups, func(g *group) bool { return !g.listed }) {
		source, partial := list(ctx, f.pair.Source)
		for _, g := range groups {
			if _, listed := source[g.name]; listed {
				g.listed = true
			} else if !g.listed {
				g.err = partial
			}
		}
		groups = slices.DeleteFunc(groups, func(g *group) bool { return !g.listed })
	}
	if err == nil {
		err = newPass(f.pair).run(ctx, groups)
	}
	for _, g := range groups {
		g.err = cmp.Or(err, g.err)
	}
}

// givesUp notes a failure, and reports whether the group's consumers are to get the stored offsets.
func (f *Follower) givesUp(name string, cause error) bool {
	mu := &f.handovers.mu
	mu.Lock()
	defer mu.Unlock()
	if mu.failing == nil {
		mu.failing = make(map[string]*failure)
	}
	now := time.Now()
	failed := mu.failing[name]
	if failed == nil || now.Sub(failed.last) > failureMemory {
		failed = &failure{since: now}
		mu.failing[name] = failed
	}
	failed.last = now
	if now.Sub(failed.since) < patience && !errors.Is(cause, errForbidden) {
		return false
	}
	if !failed.logged {
		failed.logged = true
		f.pair.Logger.Warn("a group gets the offsets that the link copied earlier, so it may read records again", "group", name, "cause", cause)
	}
	return true
}
