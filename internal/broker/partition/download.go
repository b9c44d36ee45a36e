package partition

import (
	"fmt"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// A restored partition that is not tiered is attached with RemoteLog.Download set (ADR 0066). Each
// replica then appends the remote records to its log. Its progress is the log's end, so it resumes after
// a crash. Until that end is durable, a leader serves nothing and a follower does not report it. So a
// fetch at or beyond the end of the remote log proves that the follower no longer needs the bucket.

// downloadEnd returns the offset up to which replicas must download, or 0 if they need not.
func downloadEnd(r metadata.RemoteLog) ids.Offset {
	if !r.Download || r.Start >= r.ServedEnd() {
		return 0
	}
	return r.End
}

// Downloads reports whether the replica must get all remote records, instead of restarting at their end.
func (r Restore) Downloads() bool { return downloadEnd(r.Remote) > 0 }

// downloadReasonLocked is the review of a replica whose partition has records to download.
func (p *Partition) downloadReasonLocked() restoreReason {
	c := &p.mu.core
	if p.Log().DurableEnd() >= c.downloadEnd || c.state.Leader == ids.NoNode || !c.IsLeader() && p.mu.restore.copies {
		return ""
	}
	return restoreDownload
}

// AwaitsRecords reports whether the log lacks committed records that it is yet to get from the bucket.
func (p *Partition) AwaitsRecords() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.restore.reason != "" || p.Log().DurableEnd() < p.mu.core.downloadEnd
}

// AppendDownloaded appends whole batches of the remote log to a log that ends at from. The first must be
// the one that follows the log's records, or else the first of the remote log.
func (p *Partition) AppendDownloaded(from ids.Offset, batches []byte) error {
	p.transitions.Lock()
	defer p.transitions.Unlock()
	if err := p.beginDownload(from, record.Batch(batches).BaseOffset()); err != nil {
		return err
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkDownloadingLocked(); err != nil {
		return err
	}
	l := p.Log()
	_, err := l.AppendAsFollower(batches, nil) // after an error, some may be appended
	p.progress.Lock()
	defer p.progress.Unlock()
	p.mu.core.Appended(l.EndOffset())
	l.SetHighWatermark(p.mu.core.Committed(l.EndOffset())) // which also ends the log's transactions
	return err
}

// beginDownload restarts a log that has none of the retained records, so that a batch at base fits.
func (p *Partition) beginDownload(from, base ids.Offset) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkDownloadingLocked(); err != nil {
		return err
	}
	l := p.Log()
	if l.EndOffset() != from {
		return ErrStaleRestore
	}
	start := l.Remote().Start
	if from > start || from == min(base, start) && l.SizeBytes() == 0 {
		return nil
	}
	err := l.TruncateFullyAndStartAt(min(base, start))
	p.truncatedLocked()
	if err != nil {
		return fmt.Errorf("restart the log of %s: %w", p.TopicPartition(), err)
	}
	return nil
}

func (p *Partition) checkDownloadingLocked() error {
	if err := p.checkOpenLocked(); err != nil {
		return err
	}
	if p.mu.restore.reason != restoreDownload {
		return ErrStaleRestore
	}
	return nil
}

// FinishDownload makes the downloaded records durable, and ends the replica's wait if it has them all.
func (p *Partition) FinishDownload() error {
	if err := p.Log().Sync(); err != nil {
		return err
	}
	p.transitions.Lock()
	defer p.transitions.Unlock()
	defer p.afterRemoteChange()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkOpenLocked(); err != nil {
		return err
	}
	p.reviewRemoteLocked()
	if p.mu.restore.reason == restoreDownload {
		return ErrStaleRestore
	}
	return nil
}

// Downloaded reports whether this replica leads, and it and every replica that can be elected durably
// have all remote records. If the leader has them, lacking names the others that do not.
func (p *Partition) Downloaded() (all bool, lacking []ids.NodeID) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.checkLeaderLocked(ids.NoLeaderEpoch) != nil {
		return false, nil
	}
	p.progress.Lock()
	defer p.progress.Unlock()
	c := &p.mu.core
	for _, f := range c.leader.followers {
		if c.downloadEnd > 0 && f.end < c.downloadEnd && c.electable(f.node) {
			lacking = append(lacking, f.node)
		}
	}
	return lacking == nil, lacking
}

// endsDownload reports whether a follower's fetch is its first at or beyond the end of the download.
func (c *Core) endsDownload(fetch FollowerFetch) bool {
	if c.downloadEnd == 0 {
		return false
	}
	f := c.follower(fetch.Node)
	return f != nil && f.end < c.downloadEnd && fetch.From >= c.downloadEnd
}
