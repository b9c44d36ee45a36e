package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// Commit is the write that holds some acknowledgements. A nil Commit has succeeded.
type Commit struct {
	done chan struct{}
	err  error // set before done is closed
}

func newCommit() *Commit { return &Commit{done: make(chan struct{})} }

func (c *Commit) end(err error) {
	if c != nil {
		c.err = err
		close(c.done)
	}
}

// Wait returns nil once the acknowledgements are committed. After an error they may still take
// effect, or their records may be delivered again.
func (c *Commit) Wait(ctx context.Context) error {
	if c == nil {
		return nil
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return fmt.Errorf("the share coordinator has not stored the acknowledgements yet: %w", kerr.CoordinatorNotAvailable)
	}
}

// sync talks to the share coordinator, one request at a time, until there is nothing left to say.
func (p *sharePartition) sync() {
	for step := p.nextStep(); step != nil; step = p.nextStep() {
		switch err := step(); {
		case err == nil:
		case errors.Is(err, kerr.FencedStateEpoch):
			p.evict(errReload)
		case errors.Is(err, kerr.FencedLeaderEpoch):
			p.evict(fmt.Errorf("another broker leads the partition: %w", kerr.NotLeaderForPartition))
		case errors.Is(err, kerr.GroupIDNotFound):
			p.evict(fmt.Errorf("share group %q has not been assigned this partition: %w", p.key.Group, kerr.UnknownTopicOrPartition))
		default:
			p.evict(err)
		}
	}
}

func (p *sharePartition) nextStep() func() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.evicted() != nil:
		return nil
	case p.mu.core == nil:
		return p.load
	case p.mu.unverified:
		return p.verify
	case p.mu.core.Dirty():
		changes, incidents := p.mu.core.TakeWrite(time.Now()), p.mu.core.writing.incidents
		if p.mu.writing, p.mu.next = p.mu.next, nil; p.mu.writing == nil {
			p.mu.writing = newCommit()
		}
		return func() error { return p.write(changes, &incidents) }
	}
	p.mu.syncing = false
	p.settleLocked()
	return nil
}

func (p *sharePartition) ask(op share.Op, state share.State) (share.State, error) {
	state.StateEpoch, state.LeaderEpoch = p.stored.epoch, p.epoch
	return p.table.deps.State(p.ctx, &share.Request{Op: op, Key: p.key, State: state})
}

// load reads the stored state. If the group is new here, it stores where the group begins before
// anything is delivered: the next leader would choose a later offset.
func (p *sharePartition) load() error {
	state, err := p.ask(share.Read, share.State{})
	if err != nil {
		return err
	}
	p.stored.epoch = state.StateEpoch
	state, lost, err := p.followLog(state)
	if err != nil {
		return err
	}
	if state.Start == ids.NoOffset {
		if state.Start, err = p.firstOffset(); err != nil {
			return err
		}
		state.Report.Untouched = true
		if _, err := p.ask(share.Write, state); err != nil {
			return err
		}
	}
	if forgotten := state.Report.Incidents[wire.IncidentForgotten]; forgotten.Current(time.Now().UnixMilli()) {
		p.logIncidents(&wire.Incidents{wire.IncidentForgotten: forgotten})
	}
	p.noteStored(&state)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.core, p.mu.unverified = NewCore(p.currentPolicy(), state), false
	p.mu.core.stats.Missed[wire.IncidentTruncated] = lost
	p.settleLocked()
	return nil
}

const (
	// offsetRetryPause is how long a new leader is given to learn its high watermark.
	offsetRetryPause = 50 * time.Millisecond
	// remoteFailurePause delays an error of the bucket, after which clients ask again at once.
	remoteFailurePause = time.Second
)

// firstOffset applies share.auto.offset.reset.
func (p *sharePartition) firstOffset() (ids.Offset, error) {
	policy, timestamp := p.currentPolicy(), partition.TimestampLatest
	if policy.Reset.Earliest {
		timestamp = partition.TimestampEarliest
	} else if age := policy.Reset.Age; age > 0 {
		timestamp = max(0, time.Now().Add(-age).UnixMilli())
	}
	remote := partition.RemoteAccess{Reader: p.table.deps.Remote, Principal: ownWork}
	for {
		end := p.readableEnd(policy) // before the search, so that what arrives meanwhile is not skipped
		found, err := p.log.SearchOffset(p.ctx, remote, timestamp, p.epoch, policy.ReadCommitted)
		switch {
		case err == nil && found.Offset == ids.NoOffset:
			return end, nil
		case remoteread.Failed(err):
			return 0, cmp.Or(p.pause(remoteFailurePause), err)
		case !errors.Is(err, kerr.OffsetNotAvailable):
			return found.Offset, err
		}
		if err := p.pause(offsetRetryPause); err != nil {
			return 0, err
		}
	}
}

// pause waits for d. It returns an error if the share partition is evicted meanwhile.
func (p *sharePartition) pause(d time.Duration) error {
	select {
	case <-p.ctx.Done():
	case <-time.After(d):
	}
	return p.evicted()
}

// verify checks that the stored state is still the one that this share partition wrote. A group that
// was deleted and created again may have the same state epoch, and after a reset even the same start
// offset, but it has no batches.
func (p *sharePartition) verify() error {
	state, err := p.ask(share.Read, share.State{})
	switch {
	case err != nil:
		return err
	case state.StateEpoch != p.stored.epoch, state.Start != p.stored.start, len(state.Batches) == 0 && p.stored.end > p.stored.start:
		return errReload
	}
	p.update(func(*Core) { p.mu.unverified = false })
	return nil
}

func (p *sharePartition) noteStored(state *share.State) {
	p.stored.start, p.stored.end = state.Start, max(p.stored.end, state.End())
}

func (p *sharePartition) write(changes share.State, incidents *wire.Incidents) error {
	if _, err := p.ask(share.Write, changes); err != nil {
		return err
	}
	p.noteStored(&changes)
	p.logIncidents(incidents)
	p.update(func(c *Core) {
		c.Written(time.Now())
		p.mu.writing.end(nil)
		p.mu.writing = nil
	})
	return nil
}
