package log

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// checkOwners rejects directories that belong to another node or cluster, or that are copies of
// each other, and determines the cluster id. It writes nothing.
func (s *Store) checkOwners() error {
	cluster, clusterFrom := s.cfg.ClusterID, "this node's configuration or metadata"
	seen := make(map[ids.DirectoryID]string)
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		if err := d.checkOwner(); err != nil {
			return err
		}
		if c := d.meta.ClusterID; c != "" && cluster != "" && c != cluster {
			return fmt.Errorf("data directory %s belongs to cluster %s, but %s says cluster %s: give this node directories of one cluster",
				d.path, c, clusterFrom, cluster)
		} else if c != "" && cluster == "" {
			cluster = c
			clusterFrom = filepath.Join(d.path, metaPropertiesFile)
		}
		if id := d.meta.DirectoryID; !id.IsZero() {
			if other, twice := seen[id]; twice {
				return fmt.Errorf("data directories %s and %s have the same directory.id %s: one is a copy of the other; remove the copy from log.dirs",
					other, d.path, id)
			}
			seen[id] = d.path
		}
	}
	s.mu.Lock()
	s.mu.clusterID = cluster
	s.mu.Unlock()
	return nil
}

func (d *dataDir) checkOwner() error {
	switch {
	case !d.metaFound:
		return d.checkFormattable()
	case d.meta.NodeID != d.store.cfg.NodeID:
		return fmt.Errorf("data directory %s belongs to node %d, this is node %d: correct node.id, or give this node a directory of its own",
			d.path, d.meta.NodeID, d.store.cfg.NodeID)
	case d.meta.Format == 0 && d.has(metadataLogName):
		return fmt.Errorf("data directory %s holds the cluster metadata of Apache Kafka (%s), which Moldau cannot take over: "+
			"use an empty directory. For a single-node cluster, copy the partition directories there, without %s and %s, and register them with 'moldau topic adopt'; "+
			"for a multi-node cluster, use MirrorMaker 2",
			d.path, metadataLogName, metadataLogName, metaPropertiesFile)
	}
	return nil
}

// checkFormattable returns an error if an unformatted directory appears to hold unrelated data, or
// is a data directory that has lost its meta.properties.
func (d *dataDir) checkFormattable() error {
	if d.has(metadataLogName) {
		return fmt.Errorf("data directory %s holds a cluster's metadata (%s) but no %s: restore that file from a backup (docs/operate/backup.md#damaged-files), or use an empty directory",
			d.path, metadataLogName, metaPropertiesFile)
	}
	dirs := slices.DeleteFunc(slices.Clone(d.foreign), func(name string) bool { return !d.suggestsWrongPath(name) })
	if len(dirs) == 0 {
		return nil
	}
	if len(dirs) > 3 {
		dirs = append(dirs[:3], "...")
	}
	return fmt.Errorf("%s is not a data directory and holds other directories (%s): set log.dirs to an empty directory", d.path, strings.Join(dirs, ", "))
}

// suggestsWrongPath reports whether a foreign entry of an unformatted directory is a sign that
// log.dirs names the wrong place, such as a home directory. Files, hidden directories, those that
// systems put on a new volume, and names that resemble a log's are not.
func (d *dataDir) suggestsWrongPath(name string) bool {
	if strings.ContainsAny(name[:1], ".$@#") || name == "System Volume Information" || logLikeName.MatchString(name) {
		return false
	}
	info, err := d.env.fs.Stat(filepath.Join(d.path, name))
	return err == nil && info.IsDir()
}

var logLikeName = regexp.MustCompile(`(-[0-9]+|` + deleteSuffix + `|` + straySuffix + `|` + futureSuffix + `)$`)

// writeMeta brings meta.properties up to date with this node's id, a directory id and the cluster
// id. format is moldauFormat, or 0 while the directory holds logs from Apache Kafka that have not
// been taken over.
func (d *dataDir) writeMeta(format int) error {
	want := d.meta
	switch {
	case d.metaFound:
	case d.holdsLogs():
		d.store.cfg.Logger.Warn("data directory holds partitions but no "+metaPropertiesFile+"; creating one for this node", "dir", d.path)
	default:
		d.store.cfg.Logger.Info("formatted empty data directory; if you expected data here, check that its disk is mounted", "dir", d.path)
	}
	want.NodeID = d.store.cfg.NodeID
	want.Format = format
	if want.DirectoryID.IsZero() {
		want.DirectoryID = ids.NewUUID()
	}
	if cluster := d.store.ClusterID(); cluster != "" {
		want.ClusterID = cluster
	}
	d.id = want.DirectoryID
	if d.metaFound && want.ClusterID == d.meta.ClusterID && want.DirectoryID == d.meta.DirectoryID && want.Format == d.meta.Format {
		return nil
	}
	if err := writeMetaProperties(d.env.fs, d.path, want); err != nil {
		return err
	}
	d.meta = want
	d.metaFound = true
	return nil
}

func (d *dataDir) setClusterID(id string) error {
	if d.meta.ClusterID == id {
		return nil
	}
	if d.meta.ClusterID != "" {
		return fmt.Errorf("data directory %s belongs to cluster %s, not to %s", d.path, d.meta.ClusterID, id)
	}
	want := d.meta
	want.ClusterID = id
	if err := writeMetaProperties(d.env.fs, d.path, want); err != nil {
		return d.handleWriteError(err)
	}
	d.meta = want
	return nil
}

// SetClusterID writes the cluster id to every online directory that has none yet. It returns an
// error if a directory belongs to another cluster.
func (s *Store) SetClusterID(id string) error {
	for _, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		if err := d.setClusterID(id); err != nil {
			return err
		}
	}
	s.mu.Lock()
	s.mu.clusterID = id
	s.mu.Unlock()
	return nil
}
