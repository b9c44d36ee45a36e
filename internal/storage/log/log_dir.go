package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// createDirLocked creates the partition's directory and its partition.metadata if necessary. The
// first sync makes them durable together with the first batch.
func (l *Log) createDirLocked() error {
	if l.mu.dirExists {
		return nil
	}
	if err := checkNameFree(l.env.fs, l.dir); err != nil {
		if !l.mu.nameTakenLogged {
			l.mu.nameTakenLogged = true
			l.env.logger.Error("cannot write to partition", "partition", l.tp.String(), "cause", err)
		}
		return fmt.Errorf("creating the directory of %s: %w: %w", l.tp, kerr.KafkaStorageError, err)
	}
	if claim := l.env.claimInodes; claim != nil {
		if err := claim(); err != nil {
			return l.ioError("creating the directory", err)
		}
	}
	if err := l.env.fs.MkdirAll(l.dir); err != nil {
		return l.ioError("creating the directory", err)
	}
	l.mu.rootDirty = true
	l.mu.namesDirty = true
	if !l.id.IsZero() {
		if err := l.writeMetadata(); err != nil {
			return l.ioError("creating the directory", err)
		}
		l.mu.metadataDirty = true
	}
	l.mu.dirExists = true
	// An epoch from StartEpoch must be checkpointed, although the first batch does not change it.
	l.mu.epochsChanged = l.mu.epochs.Latest() != ids.NoLeaderEpoch
	return nil
}

// writeMetadata writes partition.metadata without syncing it. It removes the file after an error,
// because a partial file would count as damage after a clean shutdown.
func (l *Log) writeMetadata() error {
	path := filepath.Join(l.dir, partitionMetadataFile)
	f, err := l.env.fs.Create(path)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(encodePartitionMetadata(l.id), 0)
	err = errors.Join(err, f.Close())
	if err != nil {
		return errors.Join(err, l.removeIfExists(path))
	}
	return nil
}

// removeIfExists removes a file. A missing file is not an error.
func (l *Log) removeIfExists(name string) error {
	if err := l.env.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing %s: %w", name, err)
	}
	return nil
}

// removeDurably removes a file from the log's directory if it exists, and syncs the directory.
func (l *Log) removeDurably(name string) error {
	if err := l.removeIfExists(filepath.Join(l.dir, name)); err != nil {
		return err
	}
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}
