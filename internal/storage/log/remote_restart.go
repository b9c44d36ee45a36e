package log

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/producer"
)

// NeedsRemoteState reports whether the log holds no records and must be given to RestartAt before it
// can continue the remote log.
//
// A log that ends above the remote log never does: its offsets have been used, and must not be
// assigned again.
func (l *Log) NeedsRemoteState() bool {
	r := l.Remote()
	end := l.EndOffset()
	if !r.hasData() || end > r.End || l.LocalStartOffset() < end {
		return false
	}
	if end < r.End {
		return true
	}
	return l.StartOffset() < end && r.LastEpoch >= 0 && l.EpochAt(end-1) != r.LastEpoch
}

// RestartAt removes every record and restarts the log at end, with the leader epochs and the producer
// snapshot that the remote log has for that offset. producers may be nil. A leader must call
// StartEpoch again. The caller must prevent concurrent appends.
//
// The result is durable when it returns. After a crash or an error the log is complete, unchanged,
// or ends below end, or NeedsRemoteState is true: the epoch at end-1 is installed last.
func (l *Log) RestartAt(end ids.Offset, epochs []epoch.Entry, producers []byte) error {
	if err := l.Err(); err != nil {
		return err
	}
	if end <= 0 {
		return fmt.Errorf("restarting %s at offset %d, which is not positive", l.tp, end)
	}
	if producers != nil {
		if err := new(producer.State).Decode(producers, end); err != nil {
			return fmt.Errorf("restarting %s at offset %d: %w", l.tp, end, err)
		}
	}
	// Emptying the log saves its new start first. A crash right after that must not leave records
	// or epochs that seem to continue the remote log.
	if l.EndOffset() >= end && l.SizeBytes() > 0 {
		if err := l.TruncateTo(end - 1); err != nil {
			return err
		}
	}
	defer l.pauseCleaning()()
	if err := l.truncateFully(end); err != nil {
		return err
	}
	l.syncing.Lock() // keeps a deletion of the log out
	defer l.syncing.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	if err := l.installRemoteState(end, l.restartEpochs(end, epochs), producers); err != nil {
		l.forgetEpochs()
		return l.ioError("restarting", err)
	}
	return nil
}

// restartEpochs returns the epochs of a log that restarts at end. They include the remote log's last
// epoch even if entries lacks it, or NeedsRemoteState would stay true.
func (l *Log) restartEpochs(end ids.Offset, entries []epoch.Entry) epoch.Cache {
	var c epoch.Cache
	for _, e := range entries {
		if e.Start >= 0 && e.Start < end {
			c.Assign(e.Epoch, e.Start)
		}
	}
	if r := l.Remote(); r.hasData() && r.End == end {
		c.Assign(r.LastEpoch, end-1)
	}
	return c
}

// installRemoteState gives an emptied log its producers and then its epochs. Recovery keeps only the
// epochs below the recovery point, so that is checkpointed too.
func (l *Log) installRemoteState(end ids.Offset, epochs epoch.Cache, producers []byte) error {
	if producers != nil {
		if err := l.installProducers(producer.Snapshot{Offset: end, Content: producers}); err != nil {
			return err
		}
	}
	if err := l.installEpochs(end, epochs); err != nil || l.env.checkpointRecovery == nil {
		return err
	}
	return l.env.checkpointRecovery(l)
}

// installProducers durably sets the producer state of a log that is empty at the snapshot's offset.
func (l *Log) installProducers(s producer.Snapshot) error {
	if err := s.Write(l.env.fs, l.dir); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	damaged, _, err := l.mu.producers.Load(l.env.fs, l.dir, s.Offset, s.Offset, time.Now().UnixMilli(), l.config.Load().ProducerExpirationMs)
	if err == nil && len(damaged) > 0 {
		err = damaged[0]
	}
	l.updateUnstableLocked()
	return err
}

// installEpochs writes the epochs of an empty log, and moves the recovery point to its end.
func (l *Log) installEpochs(end ids.Offset, epochs epoch.Cache) error {
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	err := epochs.Write(l.env.fs, l.dir)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.epochsSaved = true
	if err != nil {
		return err
	}
	l.mu.epochs = epochs
	l.mu.epochsChanged = false
	l.mu.recovery = end
	l.latestEpoch.Store(int32(epochs.Latest()))
	return nil
}

// forgetEpochs makes NeedsRemoteState true again after a restart has failed.
func (l *Log) forgetEpochs() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.epochs = epoch.Cache{}
	l.mu.epochsChanged = true
	l.latestEpoch.Store(int32(ids.NoLeaderEpoch))
}
