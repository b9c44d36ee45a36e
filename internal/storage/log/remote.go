package log

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// Remote is what the cluster metadata says about a partition's remote log. A log stores none of it:
// its owner calls SetRemote after every open.
type Remote struct {
	Attached  bool            // only the metadata raises the log start offset
	Start     ids.Offset      // the log start offset
	End       ids.Offset      // the end of what the remote log serves
	LastEpoch ids.LeaderEpoch // of the batch that ends at End
	Compacted ids.Offset      // the remote log is compacted below it; see StaleBelow
	Purged    ids.Offset      // tombstones and markers below it may be purged
	Held      bool            // local segments stay, because the remote log may have lost their records
	LostEnd   ids.Offset      // they also stay while the log has records below it, some of which are lost
}

func (r Remote) hasData() bool { return r.Start < r.End }

// remoteState is a Remote as the log holds it. A published value is never modified.
type remoteState struct {
	Remote
	// advanced is a log start offset that AdvanceStart has set since. A follower hears of a new
	// start from its leader before its own metadata has it.
	advanced ids.Offset
}

// SetRemote tells the log what is in the remote log. It does no I/O and does not wait for any. The
// store's housekeeping then deletes the segments that are no longer needed.
func (l *Log) SetRemote(r Remote) {
	var state *remoteState
	if r != (Remote{}) {
		state = &remoteState{Remote: r}
	}
	l.purge.mu.Lock() // so that no cleaning is published under the old limits afterwards
	old := l.remote.Swap(state)
	l.purge.mu.Unlock()
	if old != nil || state != nil {
		l.requestTrim()
	}
}

// Remote returns the argument of the last SetRemote.
func (l *Log) Remote() Remote {
	if r := l.remote.Load(); r != nil {
		return r.Remote
	}
	return Remote{}
}

// isTiered reports whether the log's records are, or will be, uploaded. They must then neither be
// deleted by retention nor compacted before that.
func (l *Log) isTiered() bool { return l.config.Load().Tiered || l.Remote().Attached }

// StaleBelow returns the offset below which the log may have records that compaction has removed from
// the remote log, or 0 if it has none. Consumers must not get them: they may read on in the remote log,
// which keeps their tombstones and markers only for delete.retention.ms after its own cleaning.
func (l *Log) StaleBelow() ids.Offset {
	if end := l.Remote().Compacted; max(l.CleanedOffset(), l.LocalStartOffset(), l.StartOffset()) < end {
		return end
	}
	return 0
}

// advanceRemoteStart raises the log start offset above the remote log's until the next SetRemote.
func (l *Log) advanceRemoteStart(o ids.Offset) {
	for {
		r := l.remote.Load()
		if r == nil || !r.hasData() || o <= r.advanced {
			return
		}
		if l.remote.CompareAndSwap(r, &remoteState{Remote: r.Remote, advanced: o}) {
			return
		}
	}
}

// ContinuesRemote reports whether the log reaches the end of the remote log and has the same records
// there, as far as it can tell. It reads a batch header only if the leader epochs disagree.
func (l *Log) ContinuesRemote() (bool, error) { return l.continues(l.Remote()) }

func (l *Log) continues(r Remote) (bool, error) {
	if l.EndOffset() < r.End {
		return false, nil
	}
	if !r.hasData() || r.LastEpoch < 0 {
		return true, nil
	}
	last := r.End - 1
	e := l.EpochAt(last)
	if e == r.LastEpoch || e == ids.NoLeaderEpoch {
		return true, nil
	}
	header, err := l.BatchHeader(last)
	if err != nil {
		return false, err
	}
	b := record.Batch(header)
	if header != nil && b.BaseOffset() <= last {
		return b.LeaderEpoch() == r.LastEpoch, nil
	}
	// A copy of a compacted log lacks the epochs whose batches were all removed. But epochs never fall,
	// so an older one after the gap belongs to another history.
	return e < r.LastEpoch && (header == nil || b.LeaderEpoch() >= r.LastEpoch), nil
}

// DiskShort reports whether the log's disk is so nearly full that records should be uploaded without
// delay.
func (l *Log) DiskShort() bool { return l.env.short.Load() }
