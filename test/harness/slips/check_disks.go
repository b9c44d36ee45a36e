package slips

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// presence is the best that can be said of the copies of a record.
type presence int

const (
	nowhere  presence = iota
	detached          // only on disks that are not mounted
	mounted
)

// copies has the records on all disks, by value.
type copies map[string]presence

// checkDisks fails if a node has founded another cluster, or the last copy of a record is gone.
func (o *operator) checkDisks() error {
	if err := o.checkClusterID(); err != nil {
		return err
	}
	found, err := o.survey()
	if err != nil {
		return err
	}
	if gone := o.ledger.gone(found); len(gone) > 0 {
		return fmt.Errorf("last copy deleted: no disk has %d acknowledged records, the first of them %v", len(gone), gone[0])
	}
	return nil
}

var clusterIDLine = regexp.MustCompile(`(?m)^cluster\.id=(.+)$`)

func (o *operator) checkClusterID() error {
	for _, d := range o.directories(o.layout.nodes()...) {
		path := filepath.Join(d.path, "meta.properties")
		files, err := readTree(o.disk(d), path, func(string) bool { return true })
		if err != nil {
			return err
		}
		if m := clusterIDLine.FindSubmatch(files[path]); m != nil && string(m[1]) != o.clusterID {
			return fmt.Errorf("second cluster: %s of node %d belongs to cluster %s, not to %s", d.path, d.node, m[1], o.clusterID)
		}
	}
	return nil
}

// survey finds the records on the brokers' disks. It looks twice, because one pass can miss a file
// that a running broker renames.
func (o *operator) survey() (copies, error) {
	found := make(copies)
	for range 2 {
		for _, id := range brokers {
			if err := found.addDisk(o.Disk(id)); err != nil {
				return nil, fmt.Errorf("reading the disk of node %d: %w", id, err)
			}
		}
	}
	return found, nil
}

func (c copies) addDisk(disk vfs.FS, root string) error {
	segments, err := readTree(disk, root, isKeptSegment)
	for path, content := range segments {
		c.addSegment(path, content)
	}
	return err
}

// isKeptSegment reports whether a file is a segment that is not waiting for its removal. One that
// compaction is swapping in counts.
func isKeptSegment(path string) bool {
	isSegment := strings.HasSuffix(path, ".log") || strings.HasSuffix(path, ".log.swap")
	return isSegment && !strings.HasSuffix(filepath.Dir(path), "-delete")
}

// addSegment adds the records before the first batch that is torn.
func (c copies) addSegment(path string, content []byte) {
	where := mounted
	if strings.Contains(path, detachedSuffix) {
		where = detached
	}
	for {
		batch, rest, err := record.First(content)
		if err != nil || !batch.CheckCRC() {
			return
		}
		for r, err := range batch.Records() {
			if err == nil {
				c[string(r.Value)] = max(c[string(r.Value)], where)
			}
		}
		content = rest
	}
}
