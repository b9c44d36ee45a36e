package partition

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// restoreReason says why a replica waits for its log to be restarted at the end of the remote log.
// It is empty if the replica does not wait.
type restoreReason string

const (
	restoreBelowStart restoreReason = "its log ends below the log start offset"
	restoreEmpty      restoreReason = "its log is empty"
	restoreBehind     restoreReason = "its log ends below the end of the remote log"
	restoreDiverged   restoreReason = "its log has other records than the remote log"
	restoreMoved      restoreReason = "the records that it needs next are only in the bucket"
	restoreDownload   restoreReason = "its topic was restored from a backup"
	restoreUnknown    restoreReason = "its log cannot be compared with the remote log"
)

// restoreState is the result of comparing a replica's log with the remote log.
type restoreState struct {
	reason restoreReason
	err    error // the cause of restoreUnknown

	// The remaining fields apply to a follower, for one leader epoch.

	moved    bool // the leader has returned OFFSET_MOVED_TO_TIERED_STORAGE
	copies   bool // the log is empty or partly downloaded, and is filled from the leader instead
	diverged bool // the log reaches the end of the remote log, and has other records there

	// gapSince is when a fetch at gapAt first ended with ErrNotUploaded, or zero.
	gapSince time.Time
	gapAt    ids.Offset
}

// reviewRemoteLocked decides whether this replica must wait for a restore. It suspends or resumes a
// leader accordingly. It must be called, with mu held exclusively, after every change of the state
// or the remote log, and after every truncation.
func (p *Partition) reviewRemoteLocked() {
	if p.remote.Load() == nil {
		return
	}
	c := &p.mu.core
	c.remoteInDoubt = p.remote.Load().InDoubt()
	c.downloadEnd = downloadEnd(*p.remote.Load())
	c.Appended(p.Log().EndOffset())
	if !c.IsLeader() {
		p.reviewFollowerLocked()
		return
	}
	reason, err := p.leaderRestoreReasonLocked()
	p.mu.restore = restoreState{reason: reason, err: err}
	if reason != "" {
		c.Suspend()
		return
	}
	if c.Suspended() {
		p.resumeLocked()
	}
	// Whatever was uploaded is committed, even if too few replicas are in sync to show it.
	p.Log().SetHighWatermark(c.Committed(p.Log().Remote().End))
}

func (p *Partition) leaderRestoreReasonLocked() (restoreReason, error) {
	l := p.Log()
	r := l.Remote()
	switch {
	case p.mu.core.downloadEnd > 0:
		return p.downloadReasonLocked(), nil
	case r.Start >= r.End && l.EndOffset() < r.Start:
		return restoreBelowStart, nil
	case r.Start >= r.End:
		return "", nil
	case l.NeedsRemoteState():
		return restoreEmpty, nil
	case l.EndOffset() < r.End:
		return restoreBehind, nil
	}
	switch continues, err := l.ContinuesRemote(); {
	case err != nil:
		return restoreUnknown, err
	case !continues:
		return restoreDiverged, nil
	}
	return "", nil
}

// reviewFollowerLocked never makes a follower wait that has records beyond the remote log, since it
// may have acknowledged them.
func (p *Partition) reviewFollowerLocked() {
	l := p.Log()
	r := l.Remote()
	s := &p.mu.restore
	if p.mu.core.downloadEnd > 0 {
		s.reason = p.downloadReasonLocked()
		return
	}
	served := r.Start < r.End
	s.moved = s.moved && served && l.EndOffset() < r.End
	s.copies = s.copies && l.EndOffset() <= firstLocalOffset(l)
	if served && !s.diverged && l.EndOffset() >= r.End {
		// After an error, the next commit repeats the comparison.
		continues, err := l.ContinuesRemote()
		s.diverged = err == nil && !continues
	}
	switch {
	case p.mu.core.state.Leader == ids.NoNode:
		s.reason = ""
	case s.moved:
		s.reason = restoreMoved
	case !s.copies && l.NeedsRemoteState():
		s.reason = restoreEmpty
	default:
		s.reason = ""
	}
}

// checkRestoredLocked returns an error if this replica is a leader that waits for a restore. All
// clients retry after KAFKA_STORAGE_ERROR, whatever the request.
func (p *Partition) checkRestoredLocked() error {
	if !p.mu.core.Suspended() {
		return nil
	}
	if p.mu.restore.reason == restoreDownload {
		return fmt.Errorf("the leader is downloading the restored records, and has reached offset %d of %d: %w",
			p.Log().EndOffset(), p.mu.core.downloadEnd, kerr.KafkaStorageError)
	}
	return fmt.Errorf("the leader is being restored from tiered storage, because %s: %w",
		p.mu.restore.reason, kerr.KafkaStorageError)
}
