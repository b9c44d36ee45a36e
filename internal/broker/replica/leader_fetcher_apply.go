package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/broker/partition"
)

const (
	// truncationsMax is the number of logs that are truncated concurrently.
	truncationsMax = 16
	// startRaisesMax is the number of log start offsets that are raised concurrently. Logs in the
	// same directory share the checkpoint writes.
	startRaisesMax = 256
	// notUploadedFailures is the number of fetches in a row after which missing records are logged.
	notUploadedFailures = 12
)

// partitionUpdate is one partition of a response, with the replica that it applies to.
type partitionUpdate struct {
	PartitionResponse
	p           *partition.Partition
	raisesStart bool // the log start offset advances, and must be durable before the next request
	unsynced    bool // an fsync must complete before the next request
}

// truncates reports whether the update truncates the log.
func (t partitionUpdate) truncates() bool { return t.Err == nil && (t.Restart || t.Diverging != nil) }

// onlyRaisesStart reports whether the update raises the log start offset without truncating.
func (t partitionUpdate) onlyRaisesStart() bool { return t.raisesStart && !t.truncates() }

// applyResponse applies a response to its partitions. It then waits for the fsyncs that the next
// request will acknowledge.
func (l *leaderFetcher) applyResponse(resp *kmsg.FetchResponse, sums *checksum.Sums) {
	var todo []partitionUpdate
	l.mu.Lock()
	for _, a := range l.mu.fetcher.Response(time.Now(), resp) {
		if p := l.mu.partitions[a.Key]; p != nil {
			a.Sums = sums
			raises := a.LogStart > p.Log().StartOffset()
			a.DeferStart = raises && a.LogStart < a.From && p.MayDeferStart()
			todo = append(todo, partitionUpdate{
				PartitionResponse: a,
				p:                 p,
				raisesStart:       raises && !a.DeferStart,
			})
		}
	}
	l.mu.Unlock()
	l.applyConcurrently(todo, partitionUpdate.truncates, truncationsMax)
	for i := range todo {
		if t := &todo[i]; !t.truncates() && !t.raisesStart {
			l.applyPartition(t)
		}
	}
	l.applyConcurrently(todo, partitionUpdate.onlyRaisesStart, startRaisesMax)
	for i := range todo {
		t := &todo[i]
		if !t.unsynced {
			continue
		}
		if err := t.p.Log().Sync(); err != nil {
			l.backOff(t, err)
		}
	}
}

// applyConcurrently applies the updates that match, up to limit at a time. Each waits for the disk,
// and all partitions of this leader wait for the slowest. They come in bursts: half of the
// partitions may be truncated after a failover, and many segments expire at the same time.
func (l *leaderFetcher) applyConcurrently(todo []partitionUpdate, match func(partitionUpdate) bool, limit int) {
	if !slices.ContainsFunc(todo, match) {
		return
	}
	var all sync.WaitGroup
	slots := make(chan struct{}, limit)
	for i := range todo {
		t := &todo[i]
		if !match(*t) {
			continue
		}
		slots <- struct{}{}
		all.Go(func() {
			l.applyPartition(t)
			<-slots
		})
	}
	all.Wait()
}

// applyPartition applies one update, and backs the partition off if that fails.
func (l *leaderFetcher) applyPartition(t *partitionUpdate) {
	if err := l.updateLog(t); err != nil {
		l.backOff(t, err)
		return
	}
	pos, ok := t.p.Position(t.Epoch)
	// Position has requested the fsync. Do not wait for that of a newly copied replica: it may take
	// seconds, and would delay the other partitions of this leader.
	t.unsynced = ok && !pos.Ready && !pos.Adding
}

func (l *leaderFetcher) updateLog(t *partitionUpdate) error {
	var err error
	switch {
	case errors.Is(t.Err, kerr.OffsetMovedToTieredStorage):
		err = l.awaitRestore(t)
	case t.Err != nil:
		l.logger(t).Debug("the leader rejected a fetch", "offset", t.From, "cause", t.Err)
	case t.truncates():
		err = l.truncate(t)
	default:
		err = t.p.AppendAsFollower(&t.FetchedRecords)
	}
	if errors.Is(err, partition.ErrDivergedFromRemote) {
		l.logger(t).Warn("the log has other records than the remote log; fetching the partition anew", "offset", t.From)
		err = t.p.DiscardAsFollower(t.Epoch, t.From)
	}
	if errors.Is(err, partition.ErrLeaderMissingRecords) {
		l.logger(t).Error("the replica does not follow its leader, and will be set aside and fetched anew",
			"cause", err)
		return nil
	}
	if errors.Is(err, partition.ErrStaleResponse) {
		return nil
	}
	return err
}

// awaitRestore handles OFFSET_MOVED_TO_TIERED_STORAGE. The Fetcher has already delayed the
// partition. This broker's metadata may be behind the leader's, so ErrNotUploaded is only logged
// once it has lasted for some seconds.
func (l *leaderFetcher) awaitRestore(t *partitionUpdate) error {
	err := t.p.MovedToTieredStorage(t.Epoch, t.From)
	if !errors.Is(err, partition.ErrNotUploaded) {
		return err
	}
	if t.Failures == notUploadedFailures {
		l.logger(t).Error("the replica cannot follow its leader; run moldau cluster health", "offset", t.From, "cause", err)
	}
	return nil
}

// truncate removes the records that the leader's log does not have.
func (l *leaderFetcher) truncate(t *partitionUpdate) (err error) {
	logger := l.logger(t)
	lost := false
	if t.Refetch {
		why := "the leader has compacted away tombstones or transaction markers that this replica may have missed"
		if r, _ := t.p.Remote(); r.Detached && t.LogStart < t.p.Log().StartOffset() {
			why = "tiering was turned off, and this replica lacks records that the leader has"
		}
		logger.Warn(why+"; fetching the partition anew", "offset", t.From, "logStart", t.LogStart)
		if r := t.p.Log().Remote(); r.Start < r.End {
			// It restarts from the manifest, and is rejected again until that has passed the purge.
			l.mu.Lock()
			l.mu.fetcher.Backoff(t.Key, time.Now())
			l.mu.Unlock()
		}
		return t.p.RefetchAsFollower(t.Epoch, t.From, t.LogStart)
	}
	if t.Restart {
		logger.Info("the fetch offset is outside the leader's log; restarting the replica from an empty log",
			"offset", t.From, "logStart", t.LogStart)
		lost, err = t.p.RestartAsFollower(t.Epoch, t.From, t.LogStart)
	} else {
		lost, err = t.p.TruncateAsFollower(t.Epoch, t.From, *t.Diverging)
		if err == nil {
			logger.Info("the log diverged from the leader's and was truncated",
				"offset", t.From, "end", t.p.Log().EndOffset())
		}
	}
	if lost {
		logger.Warn("committed records were truncated because the leader does not have them",
			"end", t.p.Log().EndOffset(), "previous_end", t.From)
	}
	return err
}

func (l *leaderFetcher) logger(t *partitionUpdate) *slog.Logger {
	return l.owner.cfg.Logger.With(
		"partition", t.p.TopicPartition().String(), "leader", l.leader, "epoch", t.Epoch)
}

func (l *leaderFetcher) backOff(t *partitionUpdate, err error) {
	l.mu.Lock()
	first := l.mu.fetcher.Backoff(t.Key, time.Now())
	l.mu.Unlock()
	level := slog.LevelDebug
	if first {
		level = slog.LevelError
	}
	l.owner.cfg.Logger.Log(context.Background(), level, "cannot apply the leader's fetch response; retrying",
		"partition", t.p.TopicPartition().String(), "leader", l.leader, "cause", err)
}
