package log

import "github.com/moldau/moldau/internal/kafka/ids"

// StartEpoch notes that this replica leads in epoch e from the log's end on, before any
// batch says so. The next checkpoint has it once the log has a directory.
func (l *Log) StartEpoch(e ids.LeaderEpoch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e > l.mu.epochs.latest() && l.mu.epochs.assign(e, l.EndOffset()) {
		l.mu.epochsChanged = l.mu.born
		l.latestEpoch.Store(int32(e))
	}
}

// EpochAt returns the leader epoch in which offset o was or will be written,
// NoLeaderEpoch where the log cannot tell.
func (l *Log) EpochAt(o ids.Offset) ids.LeaderEpoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.epochs.epochAt(o)
}

// loadEpochs reads the epoch checkpoint. What a crash has left past the recovery point is learnt from the batches.
func (ld *loader) loadEpochs() error {
	c, found, err := readEpochCache(ld.log.env.fs, ld.log.dir)
	if err != nil {
		return err
	}
	ld.epochsFound = len(c.entries) > 0
	ld.log.mu.epochsSaved = ld.epochsFound
	if !ld.opts.clean && c.truncateFromEnd(ld.opts.recoveryPoint) {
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
	l.mu.epochs = epochCache{}
	for _, s := range ld.segments {
		if pos, err := ld.learnEpochsOf(s); err != nil {
			return ld.damaged(s, pos, err)
		}
	}
	if l.mu.epochs.latest() != ids.NoLeaderEpoch {
		l.env.logger.Warn("the checkpoint of a log's leader epochs is missing; they are read from its batches", "dir", l.dir, "epochs", len(l.mu.epochs.entries))
		l.mu.epochsChanged = true
	}
	return nil
}

func (ld *loader) learnEpochsOf(s *segment) (pos int64, err error) {
	size := s.sizeBytes.Load()
	if size == 0 {
		return 0, nil
	}
	h, err := s.open(ld.log.env.files)
	if err != nil {
		return 0, err
	}
	defer h.release()
	sc := newHeaderScan(h, size)
	defer sc.free()
	for pos < size {
		head, err := sc.header(pos)
		if err != nil {
			return pos, err
		}
		ld.log.mu.epochs.assign(head.LeaderEpoch, head.BaseOffset)
		pos += int64(head.SizeBytes)
	}
	return pos, nil
}
