package log

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// recordIfMissing records a partition as missing if it has no directory although the checkpoints
// show that it had synced records. Its checkpoint entries stay until dropMissing, so a start that
// fails does not lose the evidence.
func (d *dataDir) recordIfMissing(tp ids.TopicPartition, opts openOptions, renamed []renamedDir) {
	s := d.store
	name := tp.String()
	if !opts.needsSyncedData() || d.fromKafka || slices.ContainsFunc(s.dirs, func(o *dataDir) bool { return o.has(name) }) {
		return
	}
	// The broker may have crashed between renaming the directory and the next checkpoint.
	if d.shutdownEpoch == nil && slices.ContainsFunc(renamed, func(r renamedDir) bool { return r.mayBelongTo(tp) }) {
		return
	}
	s.cfg.Logger.Warn("the directory of a partition is missing, although records were synced to it",
		"dir", filepath.Join(d.path, name), "start_offset", opts.logStart, "synced_to", opts.recoveryPoint)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.missing[tp] = unopenedDir{dir: d, offsets: opts}
}

// renamedDir is the directory of a deleted, set-aside or future log.
type renamedDir struct {
	tp        ids.TopicPartition
	truncated bool // tp.Topic may be only a prefix of the topic name
}

func (r renamedDir) mayBelongTo(tp ids.TopicPartition) bool {
	return r.tp == tp || r.truncated && r.tp.Partition == tp.Partition && strings.HasPrefix(tp.Topic, r.tp.Topic)
}

func (d *dataDir) renamedDirs() (all []renamedDir) {
	for _, name := range d.names {
		if tp, ok := parseSuffixedDir(name); ok {
			all = append(all, renamedDir{tp: tp, truncated: len(name) == nameBytesMax})
		}
	}
	return all
}

// Missing returns the partitions that had synced records but whose directories Open did not find,
// with the data directory of each. The result is empty once a log has been created or Start has
// been called.
func (s *Store) Missing() map[ids.TopicPartition]ids.DirectoryID {
	s.mu.RLock()
	defer s.mu.RUnlock()
	missing := make(map[ids.TopicPartition]ids.DirectoryID)
	for tp, m := range s.mu.missing {
		missing[tp] = m.dir.id
	}
	return missing
}

// dropMissing lets the checkpoints drop the missing partitions, which have been reported to the
// controller by now.
func (s *Store) dropMissing() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tp, m := range s.mu.missing {
		s.markStaleLocked(tp, m.dir)
	}
	clear(s.mu.missing)
}
