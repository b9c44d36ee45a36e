package log

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ErrSyncWaits means that a sync cannot begin until there is a file descriptor, or disk space for a
// file that it writes first. No appended data is lost, and the sync is retried automatically.
var ErrSyncWaits = errors.New("sync is waiting for disk space or file descriptors")

// OnDurable sets a callback that receives the durable end after each successful sync. It runs on
// the syncing goroutine, with no lock of the log held. A sync that is just finishing may miss it.
func (l *Log) OnDurable(f func(end ids.Offset)) { l.onDurable.Store(&f) }

// RequestSync asks the group commit to sync what has been appended. It does not wait.
func (l *Log) RequestSync() { l.env.sync.request(l) }

// SyncHere is RequestSync, except that it syncs on the caller's goroutine if this log is not being
// synced and no other log is queued. Otherwise it does not wait.
func (l *Log) SyncHere() {
	if !l.env.sync.here(l) {
		l.RequestSync()
	}
}

// setSyncBlocked records why a sync could not begin, or nil if it could, and wakes the waiters.
func (l *Log) setSyncBlocked(err error) {
	l.waiting.Lock()
	if l.waiting.blocked == nil {
		l.waiting.since = time.Now()
	}
	l.waiting.blocked = err
	l.waiting.Unlock()
	if err != nil {
		l.wakeSyncWaiters()
	}
}

// syncBlocked reports whether syncs are blocked. It also returns an error once that has lasted for
// syncBlockedTimeout.
func (l *Log) syncBlocked() (bool, error) {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	if err := l.waiting.blocked; err != nil && time.Since(l.waiting.since) >= syncBlockedTimeout {
		return true, fmt.Errorf("%s: %w: %w", l.tp, ErrSyncWaits, err)
	}
	return l.waiting.blocked != nil, nil
}

// Sync waits until everything that was appended before the call is durable. It returns ErrSyncWaits
// if syncs stay blocked. The caller must not hold a lock that the OnDurable callback takes.
func (l *Log) Sync() error { return l.syncUntil(context.Background()) }

// syncUntil is Sync with a context that ends the wait.
func (l *Log) syncUntil(ctx context.Context) error {
	target, generation := l.syncTarget()
	for {
		moved := l.durableMoves() // before the checks, so that no wakeup is missed
		if err := l.Err(); err != nil {
			return err
		}
		if _, now := l.syncTarget(); now != generation || l.DurableEnd() >= target {
			return nil // it is synced, or a truncation has removed it
		}
		blocked, err := l.syncBlocked()
		if err != nil {
			return err
		}
		if !blocked { // a blocked sync already has a retry scheduled
			l.RequestSync()
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (l *Log) syncTarget() (end ids.Offset, generation uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.EndOffset(), l.truncations.Load()
}

// durableMoves returns a channel that is closed when the durable end next advances, a sync is
// blocked, or the log goes offline.
func (l *Log) durableMoves() <-chan struct{} {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	if l.waiting.moved == nil {
		l.waiting.moved = make(chan struct{})
	}
	return l.waiting.moved
}

func (l *Log) wakeSyncWaiters() {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	if l.waiting.moved != nil {
		close(l.waiting.moved)
		l.waiting.moved = nil
	}
}

// unsyncedMax limits how much of a log stays unsynced if no one requests a sync. Recovery has to
// read that much after a crash.
const unsyncedMax = 64 << 20

// unsyncedBytes returns the number of bytes in the active segment that no sync has covered.
func (l *Log) unsyncedBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.active()
	if a == nil || !a.dirty {
		return 0
	}
	return a.Size() - a.syncedBytes
}

// flushDue reports whether flush.ms requires a sync now.
func (l *Log) flushDue(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	since := l.mu.unflushedSince
	return since != 0 && now.UnixMilli()-since >= l.config.Load().FlushMs
}
