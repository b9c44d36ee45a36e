package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// People and other programs keep files in data directories too. The store changes an entry only if
// its name, its type and its contents show that a broker, Moldau or Apache Kafka, created it.
// Every other entry is foreign: it is logged, and never written to, renamed or removed.

var (
	// TOPIC-PARTITION, with the characters that a topic name may have.
	partitionDirPattern = regexp.MustCompile(`^([a-zA-Z0-9._-]+)-(0|[1-9][0-9]*)$`)
	// TOPIC-PARTITION.UNIQUE-SUFFIX, as made by suffixedDirName and by Kafka's
	// LocalLog.logDirNameWithSuffix.
	suffixedDirPattern = regexp.MustCompile(`^(.+)\.[0-9a-f]{32}(?:` + deleteSuffix + `|` + straySuffix + `|` + futureSuffix + `|` + retainedSuffix + `)$`)
)

// ReplayFile is the name of a node's Kerberos replay cache.
const ReplayFile = "kerberos-replay-cache"

// errNameTaken reports that a foreign entry has the name that a partition's directory needs.
var errNameTaken = errors.New("exists and is not a partition directory; move it out of the data directory")

// parsePartitionDir parses TOPIC-PARTITION.
func parsePartitionDir(name string) (tp ids.TopicPartition, ok bool) {
	m := partitionDirPattern.FindStringSubmatch(name)
	if m == nil {
		return tp, false
	}
	n, err := strconv.ParseInt(m[2], 10, 32)
	return ids.TopicPartition{Topic: m[1], Partition: int32(n)}, err == nil
}

// parseSuffixedDir parses the name of a deleted, stray, retained or future log. The topic may be truncated.
func parseSuffixedDir(name string) (tp ids.TopicPartition, ok bool) {
	m := suffixedDirPattern.FindStringSubmatch(name)
	if m == nil {
		return tp, false
	}
	return parsePartitionDir(m[1])
}

// isDataDirFile reports whether a broker keeps a file of this name in a data directory.
func isDataDirFile(name string) bool {
	switch strings.TrimSuffix(name, tmpSuffix) {
	case lockFile, cleanShutdownFile, reserveFile, metaPropertiesFile, QuorumFile, ReplayFile, ledgerFile, segmentListFile, "bootstrap.checkpoint",
		recoveryPointCheckpoint, logStartCheckpoint, highWatermarkCheckpoint, cleanedCheckpoint:
		return true
	}
	return false
}

// IsSegmentFile reports whether name is that of a segment, an index or a producer snapshot, at any
// stage of being written, compacted or deleted.
func IsSegmentFile(name string) bool {
	_, _, ok := segment.ParseFileName(name)
	return ok
}

// provesLog reports whether a file of this name shows that its directory holds a log.
func provesLog(name string) bool {
	base := strings.TrimSuffix(name, tmpSuffix)
	return base == partitionMetadataFile || base == epoch.CheckpointFile || IsSegmentFile(name)
}

// isForeignFile reports whether no broker keeps a file of this name in a partition's directory.
func isForeignFile(name string) bool {
	switch strings.TrimSuffix(name, tmpSuffix) {
	case moveTargetFile, movedFile, assignmentPendingFile, asideFile, missingFile, manifestFile, hintsFile:
		return false
	}
	return !provesLog(name)
}

// isForeignDir reports whether path, which is named like the directory of a log, is something else.
// An empty directory is a log, because a crash can leave one. After a disk error it returns false,
// so that the next operation on the path hits the error and handles it.
func isForeignDir(fsys vfs.FS, path string) bool {
	info, err := fsys.Stat(path)
	if err != nil {
		return false
	}
	if !info.IsDir() {
		return true
	}
	if _, err := fsys.Stat(filepath.Join(path, partitionMetadataFile)); err == nil {
		return false // the usual case, which needs no listing
	}
	names, err := fsys.List(path)
	if err != nil {
		return errors.Is(err, fs.ErrPermission)
	}
	return !slices.ContainsFunc(names, provesLog) && slices.ContainsFunc(names, isForeignFile)
}

// checkNameFree returns errNameTaken if a foreign entry is at the path of a log's directory.
func checkNameFree(fsys vfs.FS, path string) error {
	if isForeignDir(fsys, path) {
		return fmt.Errorf("%s %w", path, errNameTaken)
	}
	return nil
}

// TablesDir is where moldau dev keeps Iceberg tables in its data directory. The store leaves it alone.
const TablesDir = "tables"

// classify splits the sorted entries of the data directory into d.names and d.foreign.
func (d *dataDir) classify(entries []string) {
	foreign := make([]bool, len(entries))
	inParallel(d.store.cfg.RecoveryThreads, len(entries), func(i int) { foreign[i] = d.isForeign(entries[i]) })
	for i, name := range entries {
		switch {
		case name == "lost+found": // expected at the root of a file system
		case name == RemoteCacheDir, name == TablesDir, strings.TrimSuffix(name, tmpSuffix) == RestoreFile:
		case foreign[i]:
			d.foreign = append(d.foreign, name)
		default:
			d.names = append(d.names, name)
		}
	}
}

func (d *dataDir) isForeign(name string) bool {
	if isDataDirFile(name) || name == metadataLogName {
		return false
	}
	path := filepath.Join(d.path, name)
	if tp, ok := parsePartitionDir(name); ok {
		return (isForeignDir(d.env.fs, path) || d.isCopy(tp)) && !d.isCheckpointed(tp)
	}
	_, ok := parseSuffixedDir(name)
	return !ok || isForeignDir(d.env.fs, path)
}

// datesFrom is far above the partitions of any topic, and below every date of eight digits.
const datesFrom = 10_000_000

var partitionNumberPattern = regexp.MustCompile(`-[0-9]+`)

// isCopy reports whether a directory is somebody's copy of a log, under a name that only reads as
// that of another topic's partition. Either it ends in a date, as orders-0-20260131 does, or it
// extends the name of a log with the same topic id, as orders-0.old-2 does.
func (d *dataDir) isCopy(tp ids.TopicPartition) bool {
	if tp.Partition >= datesFrom {
		return true
	}
	for _, number := range partitionNumberPattern.FindAllStringIndex(tp.Topic, -1) {
		original := d.readableTopicID(tp.Topic[:number[1]])
		if !original.IsZero() && original == d.readableTopicID(tp.String()) {
			return true
		}
	}
	return false
}

// readableTopicID returns zero after any error, which opening the log reports.
func (d *dataDir) readableTopicID(name string) ids.TopicID {
	id, _, _ := readPartitionMetadata(d.env.fs, filepath.Join(d.path, name))
	return id
}

// isCheckpointed reports whether the data directory has a recovery point for a partition. Its
// directory is then a log even if it is unreadable or has lost its files, and must be reported.
func (d *dataDir) isCheckpointed(tp ids.TopicPartition) bool {
	points, _ := readOffsetCheckpoint(d.env.fs, d.path, recoveryPointCheckpoint) // open reports an error
	return points[tp] > 0
}

// checkNameFree returns errNameTaken while a foreign entry that was found at startup still has the
// name of a partition's directory.
func (d *dataDir) checkNameFree(tp ids.TopicPartition) error {
	if _, found := slices.BinarySearch(d.foreign, tp.String()); !found || d.err() != nil {
		return nil
	}
	return checkNameFree(d.env.fs, filepath.Join(d.path, tp.String()))
}

// removeLogDir removes the directory of a deleted or future log. If it holds foreign entries, only
// the files of the log are removed.
func (d *dataDir) removeLogDir(path string) error {
	names, err := d.env.fs.List(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var own, foreign []string
	for _, name := range names {
		if info, err := d.env.fs.Stat(filepath.Join(path, name)); isForeignFile(name) || err == nil && info.IsDir() {
			foreign = append(foreign, name)
		} else {
			own = append(own, name)
		}
	}
	if len(foreign) == 0 {
		return d.env.fs.RemoveAll(path)
	}
	for _, name := range own {
		if err := d.env.fs.Remove(filepath.Join(path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	d.store.cfg.Logger.Warn("keeping the directory of a deleted partition because it holds files that no broker created",
		"dir", path, "names", strings.Join(foreign, ","))
	return nil
}

// reportForeign logs the foreign entries among names, the listing of the log's directory.
func (l *Log) reportForeign(names []string) {
	if l.tp.String() == metadataLogName {
		return // package quorum keeps its own files there
	}
	foreign := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isForeignFile(name) })
	if len(foreign) > 0 {
		l.env.logger.Warn("ignoring files in a partition directory that no broker created", "dir", l.dir, "names", strings.Join(foreign, ","))
	}
}
