package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// ledgerFile holds the custody.Ledger of a data directory.
const ledgerFile = ".moldau_ledger"

// ReadLedger returns the ledger of a data directory, or nil if it has none or is not online.
func (s *Store) ReadLedger(id ids.DirectoryID) ([]byte, error) {
	if d := s.onlineDirByID(id); d != nil {
		return d.readLedger()
	}
	return nil, nil
}

func (d *dataDir) readLedger() ([]byte, error) {
	if !d.has(ledgerFile) {
		return nil, nil
	}
	return fileio.ReadSmallFile(d.env.fs, d.path, ledgerFile, checkpointBytesMax)
}

// WriteLedger replaces the ledger of a data directory, if it is online. This syncs the directory,
// so earlier renames of deleted and set-aside logs become durable too.
func (s *Store) WriteLedger(id ids.DirectoryID, content []byte) error {
	d := s.onlineDirByID(id)
	if d == nil {
		return nil
	}
	if err := vfs.ReplaceFile(d.env.fs, d.path, ledgerFile, content); err != nil {
		return d.handleWriteError(fmt.Errorf("writing %s: %w", ledgerFile, err))
	}
	return nil
}

// RemoveLedger removes the ledger of a data directory, if it is online. It needs no disk space.
func (s *Store) RemoveLedger(id ids.DirectoryID) error {
	d := s.onlineDirByID(id)
	if d == nil {
		return nil
	}
	err := d.env.fs.Remove(filepath.Join(d.path, ledgerFile))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = d.env.fs.SyncDir(d.path)
	}
	if err != nil {
		return d.handleWriteError(fmt.Errorf("removing %s: %w", ledgerFile, err))
	}
	return nil
}
