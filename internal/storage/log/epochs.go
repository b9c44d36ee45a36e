package log

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
)

// A log that was just opened cannot know whether a remote log holds the records below its first
// segment, so its cache may have epochs below the log start offset. The lookups ignore them.

// trimEpochsLocked drops the epochs below the log start offset.
func (l *Log) trimEpochsLocked() {
	if l.mu.epochs.TruncateFromStart(l.StartOffset()) {
		l.mu.epochsChanged = true
	}
}

// Epochs returns the leader epochs of the offsets [from, to). The first one starts no earlier than
// from and the log start offset.
func (l *Log) Epochs(from, to ids.Offset) []epoch.Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.Range(max(from, l.StartOffset()), to)
}

// TieredElsewhere returns the offsets below the first segment that the leader epochs still cover. In
// a log that was copied from another broker, they are a sign of records in that broker's tiered
// storage, because deleting records removes their epochs.
func (l *Log) TieredElsewhere() (gap Gap, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := *l.segments.Load()
	if len(segs) == 0 {
		return Gap{}, false
	}
	below := l.mu.epochs.Range(0, segs[0].Base())
	if len(below) == 0 {
		return Gap{}, false
	}
	return Gap{From: below[0].Start, To: segs[0].Base()}, true
}

// StartEpoch records that this replica is the leader in epoch e from the log end offset on, before
// the epoch has a batch. The next checkpoint saves it, once the log has a directory.
func (l *Log) StartEpoch(e ids.LeaderEpoch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e > l.mu.epochs.Latest() && l.mu.epochs.Assign(e, l.EndOffset()) {
		l.mu.epochsChanged = l.mu.dirExists
		l.latestEpoch.Store(int32(e))
	}
}

// EpochAt returns the leader epoch in which offset o was or will be written, or NoLeaderEpoch if
// that is unknown.
func (l *Log) EpochAt(o ids.Offset) ids.LeaderEpoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o < l.StartOffset() {
		return ids.NoLeaderEpoch
	}
	return l.mu.epochs.EpochAt(o)
}

// LatestEpoch returns the newest leader epoch, whether it came from a batch or from StartEpoch. It
// returns NoLeaderEpoch if there is none.
func (l *Log) LatestEpoch() ids.LeaderEpoch { return ids.LeaderEpoch(l.latestEpoch.Load()) }

// EndOffsetForEpoch returns the largest epoch of the log that is at most e, and its end offset. It
// returns (-1, -1) if the log has no information about e. The caller must prevent concurrent
// truncations.
func (l *Log) EndOffsetForEpoch(e ids.LeaderEpoch) (ids.LeaderEpoch, ids.Offset) {
	// Followers usually ask for the latest epoch, and should not wait for an append that holds the
	// lock. The end offset is read first, so that it cannot include batches of a later epoch.
	if end := l.EndOffset(); e >= 0 && e == l.LatestEpoch() {
		return e, end
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	found, end := l.mu.epochs.EndOffsetFor(e, l.EndOffset())
	if start := l.StartOffset(); found != ids.NoLeaderEpoch && end <= start {
		return e, start
	}
	// A copy of a compacted log may lack the remote log's last epoch. A follower that has restarted
	// there must not be told that it diverges, because it would only restart again.
	if r := l.Remote(); r.hasData() && found >= 0 && found < r.LastEpoch && r.LastEpoch <= e && end >= r.End {
		return r.LastEpoch, end
	}
	return found, end
}
