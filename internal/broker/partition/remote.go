package partition

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// OnTieringChange sets the function that is called after the state, config, remote log or log of a
// partition has been replaced, and after Close, if the partition is tiered or has a remote log. It
// is called on any goroutine, without mu, and must not block. OnTieringChange
// must be called before the partition is used.
func (p *Partition) OnTieringChange(changed func(*Partition)) { p.tieringChanged = changed }

func (p *Partition) notifyTiering() {
	if p.tieringChanged != nil && (p.remote.Load() != nil || p.Log().Config().Tiered) {
		p.tieringChanged(p)
	}
}

// SetRemote applies the metadata of the partition's remote log. If a change of the metadata also
// has a new state, SetRemote must be called first: a new leader is compared with the remote log
// before it serves anything.
func (p *Partition) SetRemote(r metadata.RemoteLog) {
	p.transitions.Lock()
	defer p.transitions.Unlock()
	if p.setRemote(r) {
		p.afterRemoteChange()
	}
}

func (p *Partition) setRemote(r metadata.RemoteLog) (accepted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closedErr != nil {
		return false
	}
	// Readers that find an offset below the log's remote end must find it in Remote too.
	p.remote.Store(&r)
	remote := log.Remote{
		Attached:  !r.Detached,
		Start:     r.Start,
		End:       r.ServedEnd(),
		LastEpoch: r.LastEpoch,
		Compacted: r.CompactedEnd(),
		Purged:    r.Purged,
		Held:      r.Held,
	}
	if r.Download {
		remote.Held = true
		remote.Compacted = 0 // the log is a copy of the remote log
		remote.Purged = 0    // a partial log must keep its tombstones
	}
	if r.HasLoss() {
		remote.LostEnd = r.LostEnd
	}
	p.Log().SetRemote(remote)
	p.reviewRemoteLocked()
	return true
}

// afterRemoteChange notifies the requests that the result of reviewRemoteLocked may concern. The
// caller holds transitions.
func (p *Partition) afterRemoteChange() {
	p.advanceAfterReview()
	p.mu.RLock()
	err := p.checkRestoredLocked()
	p.mu.RUnlock()
	if err != nil {
		p.commitWaiters.Fail(err)
	}
	p.syncIfNeeded()
	p.confirmMove()
	p.wakeFetches()
	p.logStarts.notify()
	p.notifyTiering()
}

// Remote returns the metadata of the partition's remote log, or false if it has never been
// attached. It takes no lock.
func (p *Partition) Remote() (metadata.RemoteLog, bool) {
	if r := p.remote.Load(); r != nil {
		return *r, true
	}
	return metadata.RemoteLog{}, false
}

// Uploadable returns the log and the leader epoch. ok is false unless this replica is the leader,
// is online, and is not waiting for a restore.
func (p *Partition) Uploadable() (l *log.Log, epoch ids.LeaderEpoch, ok bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.Log(), p.mu.core.state.LeaderEpoch, p.checkLeaderLocked(ids.NoLeaderEpoch) == nil
}

// firstLocalOffset returns the first offset that is neither deleted nor only in the bucket. All
// records below it are committed.
func firstLocalOffset(l *log.Log) ids.Offset { return max(l.StartOffset(), l.LocalStartOffset()) }
