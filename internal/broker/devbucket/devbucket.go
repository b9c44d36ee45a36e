package devbucket

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
)

// Exists reports whether the data directory is that of a cluster with tiered storage. Such a
// cluster must always get its bucket, which may have the only copy of some records.
func Exists(dataDir string) bool {
	info, err := os.Stat(bucketDir(dataDir))
	return err == nil && info.IsDir() && !isLogDir(dataDir)
}

// LogDir returns log.dirs of a single node with tiered storage, which must not contain the bucket.
func LogDir(dataDir string) string { return filepath.Join(dataDir, "data") }

// Prepare creates the bucket in a data directory, whose path is absolute, unless it exists. It
// returns the settings for every node, with where as their source.
func Prepare(dataDir, where string) ([]settings.Entry, error) {
	if isLogDir(dataDir) {
		return nil, fmt.Errorf("%s holds the data of a broker without tiered storage; name another directory, or move all its files into %s",
			dataDir, LogDir(dataDir))
	}
	if err := os.MkdirAll(bucketDir(dataDir), 0o755); err != nil {
		return nil, fmt.Errorf("cannot create the bucket: %w", err)
	}
	return []settings.Entry{
		{Name: "remote.log.storage.system.enable", Value: "true", Where: where},
		{Name: "remote.storage.url", Value: fileURL(bucketDir(dataDir)), Where: where},
		{Name: "remote.log.manager.task.interval.ms", Value: "1000", Where: where},
		{Name: "remote.log.delete.grace.ms", Value: "10000", Where: where},
		{Name: "log.retention.check.interval.ms", Value: "1000", Where: where},
		{Name: "log.segment.delete.delay.ms", Value: "1000", Where: where},
	}, nil
}

func bucketDir(dataDir string) string { return filepath.Join(dataDir, "bucket") }

func isLogDir(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "meta.properties"))
	return err == nil
}

func fileURL(path string) string {
	path = "/" + strings.TrimPrefix(filepath.ToSlash(path), "/") // a path on Windows begins with its drive
	return (&url.URL{Scheme: "file", Path: path}).String()
}
