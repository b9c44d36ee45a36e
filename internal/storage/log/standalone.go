package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// OneConfig configures OpenOne.
type OneConfig struct {
	FS             vfs.FS
	Dir            string // the data directory, which the caller has locked
	TopicPartition ids.TopicPartition
	TopicID        ids.TopicID
	Config         Config

	// LogStart is the log start offset. Records below it are deleted, even if their files remain.
	LogStart ids.Offset
	// SyncedTo is an offset below which the caller knows every record to be synced, or 0 if it
	// knows of none. If the log ends or is damaged below SyncedTo, OpenOne returns ErrCorrupt and
	// leaves the log unchanged. Above it, the log is truncated after the last valid batch.
	SyncedTo ids.Offset

	Logger *slog.Logger
}

// standaloneFilesMax limits the open files of a standalone log.
const standaloneFilesMax = 32

// OpenOne opens or creates a standalone log: one that belongs to no Store, has its own group
// commit, and is in no checkpoint. The quorum keeps the metadata log this way. OpenOne always reads
// the whole log. It truncates a tail torn by a power loss, and returns ErrCorrupt for any other
// damage.
//
// The returned Closer syncs and closes the log. A failed sync takes the log offline permanently;
// see Log.Err.
func OpenOne(cfg OneConfig) (*Log, io.Closer, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	o := new(standaloneLog)
	o.commit = newGroupCommit(cfg.FS, cfg.Dir, o.fail)
	env := &logEnv{
		fs:        cfg.FS,
		files:     segment.NewFileCache(cfg.FS, standaloneFilesMax),
		logger:    cfg.Logger,
		sync:      logCommit{groupCommit: o.commit},
		rescanned: true,
		failDir:   func(_ string, err error) { o.commit.stop() },
	}
	_, err := cfg.FS.Stat(filepath.Join(cfg.Dir, cfg.TopicPartition.String()))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		o.log = newLog(env, cfg.Dir, cfg.TopicPartition, cfg.TopicID, cfg.Config)
	case err == nil:
		opts := openOptions{strict: cfg.SyncedTo == 0, logStart: cfg.LogStart, syncedTo: cfg.SyncedTo}
		o.log, err = openLog(env, cfg.Dir, cfg.TopicPartition, cfg.TopicID, cfg.Config, opts)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("opening log %s in %s: %w", cfg.TopicPartition, cfg.Dir, err)
	}
	return o.log, o, nil
}

// standaloneLog owns a log that OpenOne has opened, and its group commit.
type standaloneLog struct {
	log    *Log
	commit *groupCommit
}

func (o *standaloneLog) fail(err error) {
	o.commit.stop()
	_ = o.log.fail(err) // the caller sees the error through the log
}

// Close implements io.Closer.
func (o *standaloneLog) Close() error {
	o.commit.wait()
	if err := o.log.Err(); err != nil {
		o.log.closeAbrupt()
		return nil // reported when the log failed
	}
	return o.log.closeClean()
}
