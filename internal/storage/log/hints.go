package log

import (
	"encoding/json"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Two files mean something by their absence: a segment without a transaction index has no aborts,
// and a log without a checkpointed start offset begins with its first segment. A log's hint file
// repeats those facts, so that the loss of either file is noticed and repaired. A log that has
// neither aborts nor deleted records in its first segment has no hint file.
const (
	hintsFile    = "log-hints" // in a partition's directory
	hintsVersion = 1

	// hintsUnknown stands for the content of a hint file that is unreadable, or whose write failed.
	hintsUnknown = "?"
)

type hints struct {
	Version int `json:"version"`
	// Start is the log start offset if that is inside a segment, and otherwise 0. It may lag behind
	// the checkpoint, but must not stay above it, because it deletes records.
	Start ids.Offset `json:"start_offset,omitempty"`
	// Aborts is the number of entries in each transaction index, by base offset. A count that is
	// too high only costs a scan of the segment.
	Aborts map[ids.Offset]int64 `json:"aborts,omitempty"`
}

// savedHints is what a log knows about its hint file.
type savedHints struct {
	content string     // empty if there is no file
	start   ids.Offset // an upper bound of the file's start offset
}

// decodeHints returns no hints for content that it does not understand.
func decodeHints(content []byte) hints {
	var h hints
	if json.Unmarshal(content, &h) != nil || h.Version != hintsVersion || h.Start < 0 {
		return hints{}
	}
	return h
}

// encode returns the content of the hint file, which is empty if no file is needed.
func (h hints) encode() string {
	if h.Start == 0 && len(h.Aborts) == 0 {
		return ""
	}
	content, _ := json.Marshal(h) // no field can fail
	return string(content)
}

// applyHints reads the hint file into opts. names lists the log's directory.
func (l *Log) applyHints(names []string, opts *openOptions) error {
	if !slices.Contains(names, hintsFile) {
		return nil
	}
	if opts.foreign { // Apache Kafka does not update it
		return l.removeDurably(hintsFile)
	}
	content, err := fileio.ReadPartitionFile(l.env.fs, l.dir, hintsFile, checkpointBytesMax)
	if err != nil && !fileio.IsContentLost(err) {
		return err
	}
	h := decodeHints(content)
	l.hinted = savedHints{content: h.encode(), start: h.Start}
	if l.hinted.content == "" {
		l.hinted.content = hintsUnknown
	}
	opts.aborts = h.Aborts
	if h.Start > opts.logStart {
		l.env.logger.Warn("the log start offset is missing from "+logStartCheckpoint+"; restoring it from the partition's directory",
			"dir", l.dir, "start_offset", h.Start, "checkpointed", opts.logStart)
		opts.logStart = h.Start
	}
	return nil
}

func (l *Log) currentHints() hints {
	h := hints{Version: hintsVersion, Aborts: make(map[ids.Offset]int64)}
	segs := *l.segments.Load()
	start := l.durableStart()
	if i := segs.floor(start); i >= 0 && segs[i].Base() < start {
		h.Start = start
	}
	for _, s := range segs {
		if n := s.AbortedCount(); n > 0 {
			h.Aborts[s.Base()] = n
		}
	}
	return h
}

// saveHints brings the hint file up to date.
func (l *Log) saveHints() error {
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	return l.saveHintsLocked()
}

// saveHintsLocked is saveHints for a caller that holds Log.checkpointing. If disk space or file
// descriptors are exhausted, it leaves the write to the next call, unless the start offset has
// decreased.
func (l *Log) saveHintsLocked() error {
	if l.Err() != nil { // the directory may belong to another log by now
		return nil
	}
	if l.hinted.content == "" && !l.env.keepsManifests() {
		return nil
	}
	h := l.currentHints()
	content := h.encode()
	if content == l.hinted.content {
		return nil
	}
	var err error
	if content == "" {
		err = l.removeDurably(hintsFile)
	} else {
		err = vfs.ReplaceFile(l.env.fs, l.dir, hintsFile, []byte(content))
	}
	if err == nil {
		l.hinted = savedHints{content: content, start: h.Start}
		return nil
	}
	l.hinted = savedHints{content: hintsUnknown, start: max(l.hinted.start, h.Start)}
	if isExhausted(err) && l.hinted.start <= l.storedStart() {
		return nil
	}
	return err
}
