package log

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A spaceError says that what remains of a group of segments does not fit on the disk.
type spaceError struct {
	needed, free int64      // bytes; it may need more
	sealedEnd    ids.Offset // of the log. Later segments may make more records obsolete.
}

func (e *spaceError) Error() string {
	return fmt.Sprintf("a compacted segment needs at least %d bytes of disk space, and %d are available", e.needed, e.free)
}

func (e *spaceError) Unwrap() error { return errDiskFull }

// CompactionErr returns why a compaction that is due has failed, or nil.
func (l *Log) CompactionErr() error {
	if err := l.cleaningErr.Load(); err != nil && l.config.Load().CompactPolicy {
		return *err
	}
	return nil
}

// recordCleaning keeps the result of a cleaning, unless it was only interrupted.
func (l *Log) recordCleaning(err error) {
	switch {
	case err == nil:
		l.cleaningErr.Store(nil)
	case !errors.Is(err, errCleaningStopped) && !errors.Is(err, segment.ErrRemoved):
		l.cleaningErr.Store(new(err))
	}
}

// checkDiskSpace fails before any key is read if the last cleaning ran out of space, and this one
// would too.
func (c *cleaner) checkDiskSpace() error {
	last, failed := errors.AsType[*spaceError](c.log.CompactionErr())
	if !failed || last.sealedEnd != c.log.SealedEnd() {
		return nil
	}
	return c.ensureDiskSpace(0, last.needed)
}

// ensureDiskSpace returns an error unless a cleaned segment that has written bytes may get more. If
// space is short, it first removes the replaced segments without waiting for file.delete.delay.ms.
// Otherwise the cleaning of a log that is larger than the free space would restart forever.
func (c *cleaner) ensureDiskSpace(written, more int64) error {
	if c.limits.freeBytes() >= more {
		return nil
	}
	if err := c.log.removeDroppedFor(0, time.Now()); err != nil {
		return err
	}
	if free := c.limits.freeBytes(); free < more {
		return &spaceError{needed: written + more, free: written + free, sealedEnd: c.log.SealedEnd()}
	}
	return nil
}

// freeForCleaning returns the number of bytes that a cleaning may write without making the directory
// full. In a full one it may use half of the released reserve, since nothing else may free space.
func (s *Store) freeForCleaning(l *Log) int64 {
	free, _, err := s.cfg.FS.Usage(l.root)
	if err != nil {
		return math.MaxInt64 // a disk fault will surface on the first write
	}
	reserved := max(0, s.cfg.ReservedBytes)
	kept := ResumeReserveFactor * reserved
	if l.Full() {
		kept = reserved / 2
	}
	return max(0, int64(min(free, math.MaxInt64))-kept)
}
