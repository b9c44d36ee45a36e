package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
)

// A Restore is a pending restart of a replica's log at the end of the remote log, or a download.
type Restore struct {
	Remote metadata.RemoteLog
	Leads  bool
	Reason string
}

// NeedsManifest reports whether the restore needs the bucket. If not, the remote log serves no
// records, and the log restarts at the log start offset.
func (r Restore) NeedsManifest() bool { return r.Remote.Start < r.Remote.ServedEnd() }

// Discarded describes the records that a restore has removed from a log.
type Discarded struct {
	From, To ids.Offset // equal if there were none
	Diverged bool       // some of them are not in the remote log
}

// ErrStaleRestore means that the replica or its remote log has changed, so that a Restore no longer
// applies.
var ErrStaleRestore = errors.New("the partition has changed during its restore")

// PendingRestore returns the restore that this replica waits for, or false if there is none. Until
// it is done, a leader serves nothing and a follower does not fetch.
func (p *Partition) PendingRestore() (Restore, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.restore.reason == "" || p.checkOpenLocked() != nil {
		return Restore{}, false
	}
	return Restore{
		Remote: *p.remote.Load(),
		Leads:  p.mu.core.IsLeader(),
		Reason: string(p.mu.restore.reason),
	}, true
}

// Restore empties the log, and restarts it at the end of r.Remote with the leader epochs and the
// producer snapshot of that manifest. Both are nil unless r.NeedsManifest.
func (p *Partition) Restore(r Restore, epochs []epoch.Entry, producers []byte) (Discarded, error) {
	p.transitions.Lock()
	defer p.transitions.Unlock()
	defer p.afterRemoteChange()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkRestoreLocked(r); err != nil {
		return Discarded{}, err
	}
	l := p.Log()
	discarded := Discarded{
		From:     firstLocalOffset(l),
		To:       l.EndOffset(),
		Diverged: r.NeedsManifest() && p.divergesFrom(epochs, r.Remote.End),
	}
	if p.mu.core.IsLeader() {
		p.lastRestart.Store(&restart{epoch: p.mu.core.state.LeaderEpoch, end: r.Remote.ServedEnd()})
	}
	var err error
	if r.NeedsManifest() {
		err = l.RestartAt(r.Remote.End, epochs, producers)
	} else {
		err = l.TruncateFullyAndStartAt(r.Remote.Start)
	}
	p.truncatedLocked()
	// A follower goes on even if more was uploaded meanwhile, or it might never begin to fetch.
	p.mu.restore = restoreState{copies: err == nil}
	p.reviewRemoteLocked()
	if err != nil {
		return discarded, fmt.Errorf("restart the log of %s: %w", p.TopicPartition(), err)
	}
	return discarded, nil
}

// restart is the offset at which a leader has restarted its log.
type restart struct {
	epoch ids.LeaderEpoch
	end   ids.Offset
}

// checkNotDiscarded returns an error for an append that preceded a restart of the log in the same
// epoch. The high watermark has passed its offset, but another record is there.
func (p *Partition) checkNotDiscarded(end ids.Offset, epoch ids.LeaderEpoch) error {
	if r := p.lastRestart.Load(); r != nil && r.epoch == epoch && end <= r.end {
		return fmt.Errorf("the leader was restored from tiered storage after the append: %w", kerr.KafkaStorageError)
	}
	return nil
}

// checkRestoreLocked checks that the log must still be restarted, and that r will do. A follower
// may use an older manifest, since it fetches the rest.
func (p *Partition) checkRestoreLocked(r Restore) error {
	if err := p.checkOpenLocked(); err != nil {
		return err
	}
	p.reviewRemoteLocked()
	if p.mu.restore.err != nil {
		return p.mu.restore.err
	}
	now := p.Log().Remote()
	end := r.Remote.ServedEnd()
	usable := end == now.End && r.NeedsManifest() == (now.Start < now.End)
	if !p.mu.core.IsLeader() {
		usable = r.NeedsManifest() && now.Start < end && end <= now.End && p.Log().EndOffset() <= end
	}
	if p.mu.restore.reason == "" || p.mu.restore.reason == restoreDownload || !usable {
		return ErrStaleRestore
	}
	return nil
}

// divergesFrom reports whether the log has records that a remote log with the given epochs and end
// does not have.
func (p *Partition) divergesFrom(epochs []epoch.Entry, end ids.Offset) bool {
	l := p.Log()
	last := l.EndOffset() - 1
	if last < firstLocalOffset(l) {
		return false
	}
	var remote epoch.Cache
	for _, e := range epochs {
		remote.Assign(e.Epoch, e.Start)
	}
	return last >= end || l.EpochAt(last) != remote.EpochAt(last)
}

// resumeLocked lets a suspended leader serve.
func (p *Partition) resumeLocked() {
	p.mu.core.Resume(time.Now())
	p.startLeadingLocked()
}

// CopyInstead lets an empty or downloading follower fetch the partition from the leader, after its
// restore has failed. It reports false for any other replica. If the leader no longer has all records on
// its disk, the follower will wait for a restore again.
func (p *Partition) CopyInstead() (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkOpenLocked() != nil || p.mu.core.IsLeader() {
		return false, nil
	}
	p.reviewRemoteLocked()
	if p.mu.restore.reason == restoreDownload {
		p.mu.restore = restoreState{copies: true}
		return true, nil
	}
	if p.mu.restore.reason != restoreEmpty {
		return false, nil
	}
	// A log without leader epochs may also lack the producer state at its end.
	l := p.Log()
	if start := l.Remote().Start; l.EndOffset() != start && l.LatestEpoch() == ids.NoLeaderEpoch {
		err := l.TruncateFullyAndStartAt(start)
		p.truncatedLocked()
		if err != nil {
			return false, fmt.Errorf("restart the log of %s: %w", p.TopicPartition(), err)
		}
	}
	p.mu.restore = restoreState{copies: true}
	return true, nil
}

// ErrNotUploaded means that a follower needs records that the leader has deleted from its disk,
// and that are not in the remote log either, as far as this broker's metadata shows.
var ErrNotUploaded = errors.New("the leader no longer has the records, and the remote log does not have them")

// MovedToTieredStorage makes a follower wait for a restore, after the leader has returned
// OFFSET_MOVED_TO_TIERED_STORAGE. epoch and from are those of that fetch. The log keeps its records
// until the manifest has been loaded.
func (p *Partition) MovedToTieredStorage(epoch ids.LeaderEpoch, from ids.Offset) error {
	defer p.notifyTiering()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkFollowerLocked(epoch, from); err != nil {
		return err
	}
	if r := p.Log().Remote(); r.Start >= r.End || from >= r.End {
		if s := &p.mu.restore; s.gapSince.IsZero() || s.gapAt != from {
			s.gapSince = time.Now()
			s.gapAt = from
		}
		return ErrNotUploaded
	}
	p.mu.restore.gapSince = time.Time{}
	p.mu.restore.moved = true
	p.reviewRemoteLocked()
	return nil
}

// gapPatience is how long ErrNotUploaded may be due to metadata that is behind the leader's.
const gapPatience = 5 * time.Second

// Gap returns an error if this replica is a follower that ErrNotUploaded has stopped.
func (p *Partition) Gap() error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	s := &p.mu.restore
	if s.gapSince.IsZero() || time.Since(s.gapSince) < gapPatience || s.gapAt != p.Log().EndOffset() {
		return nil
	}
	return fmt.Errorf("the follower does not replicate from offset %d on: %w; see the leader's problem in moldau doctor", s.gapAt, ErrNotUploaded)
}
