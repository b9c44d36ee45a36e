package log

import (
	"errors"
	"io/fs"
	"time"

	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// droppedFiles is a segment that has left the log. Its files have been renamed, and are removed
// once file.delete.delay.ms has passed and no reader holds them.
type droppedFiles struct {
	*logSegment
	sinceMs int64
}

// dropLocked renames the files of segments that have left the list, and queues them for removal.
// After an error some files keep their names, and the next open would load them as part of the log.
func (l *Log) dropLocked(segs segmentList, nowMs int64) error {
	var err error
	for _, s := range segs {
		s.MarkRemoved()
		for _, suffix := range segment.Suffixes {
			err = errors.Join(err, l.renameDeleted(s.Path(suffix)))
		}
		l.mu.dropped = append(l.mu.dropped, &droppedFiles{logSegment: s, sinceMs: nowMs})
		l.droppedBytes.Add(s.Size())
	}
	l.mu.namesDirty = l.mu.namesDirty || len(segs) > 0
	return err
}

// DroppedBytes returns the size of the segments that have left the log, but not yet the disk.
func (l *Log) DroppedBytes() int64 { return l.droppedBytes.Load() }

// renameDeleted adds the .deleted suffix to a file if it exists. If that fails, for example because
// the directory has no space for the longer name, it removes the file.
func (l *Log) renameDeleted(name string) error {
	if err := l.env.fs.Rename(name, name+segment.DeletedSuffix); err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return l.removeIfExists(name)
}

// removeDropped removes the files of dropped segments once file.delete.delay.ms has passed and no
// reader holds them. It ignores the delay if the disk is full, or short for a tiered log. It also
// removes the producer snapshots below the first remaining segment.
func (l *Log) removeDropped(now time.Time) error {
	delayMs := l.config.Load().FileDeleteDelayMs
	if l.Full() || l.DiskShort() && l.isTiered() {
		delayMs = 0
	}
	return l.removeDroppedFor(delayMs, now)
}

// removeDroppedFor is removeDropped with an explicit delay.
func (l *Log) removeDroppedFor(delayMs int64, now time.Time) error {
	due := l.takeDropped(now.UnixMilli(), delayMs)
	if len(due) == 0 {
		return nil
	}
	defer l.env.removing.take()()
	for i, d := range due {
		if err := l.removeFiles(d); err != nil {
			l.mu.Lock()
			l.mu.dropped = append(l.mu.dropped, due[i:]...)
			l.mu.Unlock()
			return l.ioError("removing old segments", err)
		}
		l.droppedBytes.Add(-d.Size())
	}
	if segs := *l.segments.Load(); len(segs) > 0 {
		if err := producer.RemoveSnapshots(l.env.fs, l.dir, 0, segs[0].Base()); err != nil {
			return l.ioError("removing old segments", err)
		}
	}
	return nil
}

func (l *Log) removeFiles(d *droppedFiles) error {
	d.CloseFiles()
	for _, suffix := range segment.Suffixes {
		if err := l.removeIfExists(d.Path(suffix) + segment.DeletedSuffix); err != nil {
			return err
		}
	}
	return nil
}

// takeDropped dequeues the segments that were dropped at least delayMs ago and have no readers.
func (l *Log) takeDropped(nowMs, delayMs int64) (due []*droppedFiles) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var wait []*droppedFiles
	for _, d := range l.mu.dropped {
		d.sinceMs = min(d.sinceMs, nowMs) // the clock may have been set back
		if nowMs-d.sinceMs >= delayMs && !d.InUse() {
			due = append(due, d)
		} else {
			wait = append(wait, d)
		}
	}
	l.mu.dropped = wait
	return due
}
