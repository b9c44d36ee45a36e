package log

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// A log's manifest lists segments that a crash cannot take away, so a listed segment without a file is lost.
// A segment is listed after its name and first records are durable, and is unlisted durably before its file
// goes. The manifest may lack segments. Log.checkpointing is held while it is written.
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

// checkManifest reads the manifest, and refuses a log that lacks a segment of it. names are those in its directory.
func (l *Log) checkManifest(names []string, opts openOptions) error {
	if !slices.Contains(names, manifestFile) {
		return nil
	}
	if opts.foreign { // Apache Kafka has not kept it up to date
		return l.removeManifest()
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

// listable returns the segments to list once they are synced. An empty active segment is not one of
// them, because a roll may drop it. Nor is a log's only segment: the recovery point vouches for that.
func (l *Log) listable() segmentList {
	segs := *l.segments.Load()
	if len(segs) < 2 || l.env.keepManifests == nil || !l.env.keepManifests() {
		return nil
	}
	if segs[len(segs)-1].Size() == 0 {
		return segs[:len(segs)-1]
	}
	return segs
}

// basesToList needs Log.checkpointing.
func basesToList(segs segmentList) (bases []ids.Offset) {
	for _, s := range segs {
		if !s.unlisted {
			bases = append(bases, s.Base())
		}
	}
	return bases
}

// listRound lists the segments of a sync round that has made them durable.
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
	l.listed = bases // a write that fails may have changed the file
	if err := l.writeManifest(bases); !exhausted(err) {
		return err
	}
	return nil // records do not wait for the manifest
}

// updateManifest has the next sync list the segments that no roll has listed, and asks for it.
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

// unlist takes segments out of the manifest, durably, and keeps them out. It must precede the removal of their files.
func (l *Log) unlist(segs segmentList) error {
	if len(segs) == 0 {
		return nil
	}
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	if err := l.Err(); err != nil {
		return err // the directory's name may be another log's by now
	}
	return l.unlistLocked(segs)
}

// unlistLocked is unlist for consecutive segments, with Log.checkpointing held or before the log is in use.
func (l *Log) unlistLocked(segs segmentList) error {
	if len(segs) == 0 {
		return nil
	}
	for _, s := range segs {
		s.unlisted = true
	}
	from, to := segs[0].Base(), segs[len(segs)-1].Base()
	if all := *l.segments.Load(); len(all) > 0 && from <= all[0].Base() {
		from = 0 // a sync may have listed a cleaned segment just before retention dropped it
	}
	kept := slices.DeleteFunc(slices.Clone(l.listed), func(base ids.Offset) bool { return from <= base && base <= to })
	if len(kept) == len(l.listed) {
		return nil
	}
	err := l.writeManifest(kept)
	if exhausted(err) { // deleting records must not need disk space
		kept, err = nil, l.removeManifest()
	}
	if err == nil {
		l.listed = kept
	}
	return err
}

// unlistFailed judges an error of unlist. The error of a log that is offline says nothing about its disk.
func (l *Log) unlistFailed(doing string, err error) error {
	if offline := l.Err(); offline != nil {
		return offline
	}
	return l.ioError(doing, err)
}

// relist lets the next sync list a segment that was unlisted and has stayed.
func (l *Log) relist(s *logSegment) {
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	s.unlisted = false
}

func (l *Log) removeManifest() error {
	if err := l.removeIfThere(filepath.Join(l.dir, manifestFile)); err != nil {
		return err
	}
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}
