package log

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// finishSwaps completes or discards the cleanings that a crash of this broker or of Apache Kafka
// interrupted. It returns the names in the directory afterwards.
func (l *Log) finishSwaps(names []string) ([]string, error) {
	minCleaned := ids.Offset(-1)
	found := false
	var swaps []string
	for _, name := range names {
		base, _, ok := segment.ParseFileName(name)
		switch {
		case !ok:
		case strings.HasSuffix(name, segment.CleanedSuffix):
			if !found || base < minCleaned {
				minCleaned = base
			}
			found = true
		case strings.HasSuffix(name, segment.SwapSuffix):
			swaps = append(swaps, name)
		}
	}
	if !found && len(swaps) == 0 {
		return names, nil
	}
	// A cleaning that still has .cleaned files has not replaced anything. Kafka can split one
	// segment into several, and renames those from the last to the first.
	unfinished := func(name string) bool {
		base, _, ok := segment.ParseFileName(name)
		return ok && (strings.HasSuffix(name, segment.CleanedSuffix) ||
			found && base >= minCleaned && strings.HasSuffix(name, segment.SwapSuffix))
	}
	if err := l.removeNames(names, unfinished); err != nil {
		return nil, err
	}
	if err := l.completeSwaps(names, slices.DeleteFunc(swaps, unfinished)); err != nil {
		return nil, err
	}
	return l.env.fs.List(l.dir)
}

// removeNames durably removes the files for which chosen returns true.
func (l *Log) removeNames(names []string, chosen func(string) bool) error {
	removed := false
	for _, name := range names {
		if !chosen(name) {
			continue
		}
		removed = true
		if err := l.removeIfExists(filepath.Join(l.dir, name)); err != nil {
			return err
		}
	}
	if !removed {
		return nil
	}
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}

// completeSwaps removes the segments that were about to be replaced, and gives the new ones their
// final names.
func (l *Log) completeSwaps(names, swaps []string) error {
	if len(swaps) == 0 {
		return nil
	}
	from := ids.Offset(-1)
	to := ids.Offset(-1)
	for _, name := range swaps {
		base, suffix, _ := segment.ParseFileName(name)
		if suffix != segment.LogSuffix+segment.SwapSuffix {
			continue
		}
		l.env.logger.Info("finishing a compaction that a crash interrupted", "segment", filepath.Join(l.dir, name))
		end, err := l.endOfSwap(base)
		if err != nil {
			return err
		}
		if from < 0 || base < from {
			from = base
		}
		to = max(to, end)
	}
	hasLogFile := func(base ids.Offset, stageSuffix string) bool {
		return slices.Contains(names, segment.FileName(base, segment.LogSuffix+stageSuffix))
	}
	// If a new log file already has its final name, its indexes may have theirs too, and the old
	// segments are already gone.
	replaced := func(name string) bool {
		base, suffix, ok := segment.ParseFileName(name)
		return ok && slices.Contains(segment.Suffixes, suffix) && base >= from && base < to &&
			(hasLogFile(base, "") || !hasLogFile(base, segment.SwapSuffix))
	}
	if err := l.removeNames(names, replaced); err != nil {
		return err
	}
	for _, name := range swaps {
		path := filepath.Join(l.dir, name)
		base, _, _ := segment.ParseFileName(name)
		if !hasLogFile(base, segment.SwapSuffix) {
			// Its log file is no longer a .swap, so the segment of that name may be the new or the
			// old one.
			if err := l.removeIfExists(path); err != nil {
				return err
			}
		} else if err := l.env.fs.Rename(path, strings.TrimSuffix(path, segment.SwapSuffix)); err != nil {
			return fmt.Errorf("finishing a compaction: %w", err)
		}
	}
	// Recovery may create .cleaned files next. A .swap name that came back beside them would be
	// discarded as unfinished.
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}

// endOfSwap returns the offset after the last batch of a .swap segment.
func (l *Log) endOfSwap(base ids.Offset) (ids.Offset, error) {
	s := l.newSegment(base)
	s.SetStage(segment.StageSwap)
	h, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer s.CloseFiles()
	defer h.Release()
	size, err := h.Size()
	if err != nil {
		return 0, err
	}
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	end := base
	for pos := int64(0); pos < size; {
		head, err := sc.Header(pos)
		if err != nil {
			return 0, fmt.Errorf("segment %s: %w", s.Path(segment.LogSuffix), err)
		}
		end = head.NextOffset()
		pos += int64(head.SizeBytes)
	}
	return end, nil
}
