package log

import (
	"fmt"
	"path/filepath"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// checkDuplicates returns an error if two directories hold the same partition and neither
// resolveDuplicate nor resolveByLedgers can choose between them.
func (s *Store) checkDuplicates() error {
	in := make(map[string]*dataDir)
	for _, d := range s.dirs {
		for _, name := range d.names {
			if _, ok := parsePartitionDir(name); !ok || name == metadataLogName {
				continue
			}
			other, twice := in[name]
			in[name] = d
			if !twice {
				continue
			}
			resolved, err := resolveDuplicate(other, d, name)
			if err != nil {
				return fmt.Errorf("partition %s is in two data directories, %s and %s, and the one to keep cannot be determined: %w", name, other.path, d.path, err)
			}
			if !resolved && !s.resolveByLedgers(other, d, name) {
				return fmt.Errorf("partition %s is in two data directories, %s and %s: move the unwanted copy out of its data directory", name, other.path, d.path)
			}
		}
	}
	return nil
}

// resolveDuplicate reports whether there is an explanation for two data directories holding the
// same partition. Either a crash prevented the deletion of a move's source, or a topic was deleted
// and recreated while a disk was offline.
func resolveDuplicate(a, b *dataDir, name string) (bool, error) {
	for _, move := range [][2]*dataDir{{a, b}, {b, a}} {
		to, err := readMoveTarget(move[0].env.fs, filepath.Join(move[0].path, name))
		if err != nil {
			return false, err
		}
		if !to.IsZero() && to == move[1].meta.DirectoryID {
			return true, nil
		}
	}
	return resolveByTopicID(a, b, name)
}

// resolveByTopicID reports whether the two directories of a partition have different topic ids. It
// is not known yet which topic was deleted, so the one in b is recorded as a duplicate.
func resolveByTopicID(a, b *dataDir, name string) (bool, error) {
	aID, _, err := readPartitionMetadata(a.env.fs, filepath.Join(a.path, name))
	if err != nil {
		return false, err
	}
	bID, _, err := readPartitionMetadata(b.env.fs, filepath.Join(b.path, name))
	if err != nil || aID == bID || aID.IsZero() || bID.IsZero() {
		return false, err
	}
	if b.duplicates == nil {
		b.duplicates = make(map[string]ids.TopicID)
	}
	b.duplicates[name] = bID
	return true, nil
}

// resolveByLedgers chooses between two data directories that hold the same partition, and reports
// whether it could. If one of them was missing at an earlier start, the broker has recreated the
// replica in the other. Open then sets the older copy aside.
func (s *Store) resolveByLedgers(a, b *dataDir, name string) bool {
	for _, pair := range [][2]*dataDir{{a, b}, {b, a}} {
		later, laterErr := pair[0].readLedger()
		earlier, earlierErr := pair[1].readLedger()
		if laterErr == nil && earlierErr == nil && s.cfg.Outdates != nil && s.cfg.Outdates(later, earlier) {
			pair[1].outdated = append(pair[1].outdated, name)
			return true
		}
	}
	return false
}

// registerDuplicate records, without opening it, a partition directory that another data directory
// also has with a different topic id.
func (d *dataDir) registerDuplicate(tp ids.TopicPartition, twin unopenedDir) {
	s := d.store
	s.cfg.Logger.Warn("partition is also in another data directory, with a different topic id; this copy is used if the other belongs to a deleted topic",
		"dir", filepath.Join(d.path, tp.String()), "topicID", twin.id.String())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.duplicates[tp] = twin
}
