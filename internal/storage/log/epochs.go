package log

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/segment"
)

// StartEpoch notes that this replica leads in epoch e from the log's end on, before any
// batch says so. The next checkpoint has it once the log has a directory.
func (l *Log) StartEpoch(e ids.LeaderEpoch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e > l.mu.epochs.Latest() && l.mu.epochs.Assign(e, l.EndOffset()) {
		l.mu.epochsChanged = l.mu.born
		l.latestEpoch.Store(int32(e))
	}
}

// EpochAt returns the leader epoch in which offset o was or will be written,
// NoLeaderEpoch where the log cannot tell.
func (l *Log) EpochAt(o ids.Offset) ids.LeaderEpoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.EpochAt(o)
}

// loadEpochs reads the epoch checkpoint. What a crash has left past the recovery point is learnt from the batches.
func (ld *loader) loadEpochs() error {
	c, found, err := epoch.Read(ld.log.env.fs, ld.log.dir)
	if err != nil {
		return err
	}
	ld.epochsFound = c.Len() > 0
	ld.log.mu.epochsSaved = ld.epochsFound
	if !ld.opts.clean && c.TruncateFromEnd(ld.opts.recoveryPoint) {
		ld.log.mu.epochsChanged = true
	}
	ld.log.mu.epochs = c
	ld.epochsLost = !found && (ld.opts.clean || ld.opts.recoveryPoint > 0)
	return nil
}

// learnEpochs makes the epochs of a log without a checkpoint from the headers of all its batches. Without them a follower could not
// tell its leader which log it has, and would be taken for one that has the leader's.
func (ld *loader) learnEpochs() error {
	l := ld.log
	l.mu.epochs = epoch.Cache{}
	for _, s := range ld.segments {
		if pos, err := ld.learnEpochsOf(s); err != nil {
			return ld.damaged(s, pos, err)
		}
	}
	if l.mu.epochs.Latest() != ids.NoLeaderEpoch {
		l.env.logger.Warn("the checkpoint of a log's leader epochs is missing; they are read from its batches", "dir", l.dir, "epochs", l.mu.epochs.Len())
		l.mu.epochsChanged = true
	}
	return nil
}

func (ld *loader) learnEpochsOf(s *logSegment) (pos int64, err error) {
	size := s.Size()
	if size == 0 {
		return 0, nil
	}
	h, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	for pos < size {
		head, err := sc.Header(pos)
		if err != nil {
			return pos, err
		}
		ld.log.mu.epochs.Assign(head.LeaderEpoch, head.BaseOffset)
		pos += int64(head.SizeBytes)
	}
	return pos, nil
}
