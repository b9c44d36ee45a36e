package log

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// A log's manifest lists segments that a crash cannot lose, so a listed segment without a file is
// damage. A segment is listed after its name and first records are durable, and is durably unlisted
// before its file is removed. The manifest may omit segments. Log.checkpointing is held while it is
// written.
const (
	manifestFile    = "segment-manifest" // in a partition's directory
	manifestVersion = 1
)

type manifest struct {
	Version  int          `json:"version"`
	Segments []ids.Offset `json:"segments"` // base offsets, ascending
}

// decodeManifest returns no segments for content that it does not understand.
func decodeManifest(content []byte) []ids.Offset {
	var m manifest
	if json.Unmarshal(content, &m) != nil || m.Version != manifestVersion || !slices.IsSorted(m.Segments) {
		return nil
	}
	return m.Segments
}

func (l *Log) writeManifest(bases []ids.Offset) error {
	content, _ := json.Marshal(manifest{Version: manifestVersion, Segments: bases}) // no field can fail
	return vfs.ReplaceFile(l.env.fs, l.dir, manifestFile, content)
}

// checkManifest reads the manifest, and returns an error if a listed segment is missing. names
// lists the log's directory.
func (l *Log) checkManifest(names []string, opts openOptions) error {
	if !slices.Contains(names, manifestFile) {
		return nil
	}
	if opts.foreign { // Apache Kafka does not update it
		return l.removeDurably(manifestFile)
	}
	content, err := fileio.ReadPartitionFile(l.env.fs, l.dir, manifestFile, checkpointBytesMax)
	if err != nil && !fileio.IsContentLost(err) {
		return err
	}
	listed := decodeManifest(content)
	present := make(map[string]bool, len(names))
	for _, name := range names {
		present[name] = true
	}
	for i, base := range listed {
		switch {
		case present[segment.FileName(base, segment.LogSuffix)]:
			l.listed = append(l.listed, base)
		case i+1 == len(listed) || listed[i+1] > opts.logStart: // otherwise its records are deleted
			return missingSegment(base, opts)
		}
	}
	return nil
}

func missingSegment(base ids.Offset, opts openOptions) error {
	loss := "its records"
	if !opts.clean && base >= opts.recoveryPoint { // recovery ends the log at the gap
		loss = "its records and all later ones"
	}
	return fmt.Errorf("%w: segment %s is missing; restore it, or accept the loss of %s by removing the file %s beside it",
		ErrCorruptBelowRecovery, segment.FileName(base, segment.LogSuffix), loss, manifestFile)
}

// listable returns the segments that may be listed once they are synced. That excludes an empty
// active segment, which a roll may drop, and a log's only segment, whose loss the recovery point
// reveals.
func (l *Log) listable() segmentList {
	segs := *l.segments.Load()
	if len(segs) < 2 || !l.env.keepsManifests() {
		return nil
	}
	if segs[len(segs)-1].Size() == 0 {
		return segs[:len(segs)-1]
	}
	return segs
}

// basesToList returns the base offsets of the segments that are not unlisted. The caller holds
// Log.checkpointing.
func basesToList(segs segmentList) (bases []ids.Offset) {
	for _, s := range segs {
		if !s.unlisted {
			bases = append(bases, s.Base())
		}
	}
	return bases
}

// listRound writes the manifest for the segments that the current sync round has made durable.
func (l *Log) listRound() error {
	if len(l.syncing.listable) == 0 {
		return nil
	}
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	bases := basesToList(l.syncing.listable)
	if slices.Equal(bases, l.listed) {
		return nil
	}
	l.listed = bases // even a failed write may have changed the file
	if err := l.writeManifest(bases); !isExhausted(err) {
		return err
	}
	return nil // a full disk must not block the sync of records
}

// updateManifest requests a sync that rewrites the manifest, if it lacks segments that no roll has
// listed.
func (l *Log) updateManifest() {
	segs := l.listable()
	if len(segs) == 0 || l.Err() != nil {
		return
	}
	l.checkpointing.Lock()
	current := slices.Equal(basesToList(segs), l.listed)
	l.checkpointing.Unlock()
	if current {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.namesDirty = true
	l.RequestSync()
}

// unlist durably removes segments from the manifest, and keeps later syncs from listing them. It
// must be called before their files are removed.
func (l *Log) unlist(segs segmentList) error {
	if len(segs) == 0 {
		return nil
	}
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	if err := l.Err(); err != nil {
		return err // the directory may belong to another log by now
	}
	return l.unlistLocked(segs)
}

// unlistLocked is unlist for consecutive segments. The caller holds Log.checkpointing, or the log
// is not in use yet.
func (l *Log) unlistLocked(segs segmentList) error {
	if len(segs) == 0 {
		return nil
	}
	for _, s := range segs {
		s.unlisted = true
	}
	from := segs[0].Base()
	to := segs[len(segs)-1].Base()
	if all := *l.segments.Load(); len(all) > 0 && from <= all[0].Base() {
		from = 0 // a sync may have listed a cleaned segment just before retention dropped it
	}
	kept := slices.DeleteFunc(slices.Clone(l.listed), func(base ids.Offset) bool { return from <= base && base <= to })
	if len(kept) == len(l.listed) {
		return nil
	}
	err := l.writeManifest(kept)
	if isExhausted(err) { // deleting records must not need disk space
		kept = nil
		err = l.removeDurably(manifestFile)
	}
	if err == nil {
		l.listed = kept
	}
	return err
}

// unlistFailed handles an error from unlist. If the log is offline, the error says nothing about
// its disk.
func (l *Log) unlistFailed(doing string, err error) error {
	if offline := l.Err(); offline != nil {
		return offline
	}
	return l.ioError(doing, err)
}

// relist lets the next sync list a segment that was unlisted but has not been removed.
func (l *Log) relist(s *logSegment) {
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	s.unlisted = false
}
