package log

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// Close syncs and closes all logs, and marks each online directory as cleanly shut down, so that
// the next Open needs no recovery. No log may be used once Close has been called. If Open has not
// succeeded, Close writes nothing.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return nil
	}
	s.mu.closed = true
	s.mu.Unlock()
	if !s.opened {
		s.closeUnopened()
		s.background.Wait()
		return nil
	}
	s.housekeeping.stop()
	s.staleCleanups.Wait()
	for _, m := range s.allMoves() {
		m.abandon()
	}
	s.cleaner.close()
	errs := make([]error, len(s.dirs))
	var wg sync.WaitGroup
	for i, d := range s.dirs {
		wg.Go(func() { errs[i] = d.close() })
	}
	wg.Wait()
	s.background.Wait()
	return errors.Join(errs...)
}

// closeUnopened releases the files and locks of a store that did not finish opening. It writes
// nothing.
func (s *Store) closeUnopened() {
	for l := range s.All() {
		l.closeAbrupt()
	}
	for _, d := range s.dirs {
		d.unlock()
	}
}

// close closes the logs and unlocks the directory. It writes the clean shutdown marker if the
// directory is online, every write has succeeded, and no log is damaged.
func (d *dataDir) close() error {
	defer d.unlock()
	logs := d.store.all(d)
	for _, l := range logs {
		if l.DurableEnd() < l.EndOffset() {
			l.RequestSync()
		}
	}
	d.commit.wait()
	if d.err() != nil {
		for _, l := range logs {
			l.closeAbrupt()
		}
		return nil // reported when the directory failed
	}
	if d.space.full {
		d.space.releaseReserve(d)
	}
	errs := make([]error, len(logs))
	inParallel(syncsMax, len(logs), func(i int) {
		errs[i] = logs[i].closeClean()
		if errs[i] != nil {
			logs[i].closeAbrupt()
		}
	})
	err := errors.Join(errs...)
	if err == nil {
		err = d.writeCheckpoints()
	}
	if err == nil && !d.hasDamagedLog() {
		err = d.markClean(logs)
	}
	if err != nil {
		return fmt.Errorf("closing data directory %s: %w", d.path, err)
	}
	return nil
}

// hasDamagedLog reports whether a log in the directory could not be opened. The directory must not
// be marked clean then, or the next start would skip recovery and miss the damage.
func (d *dataDir) hasDamagedLog() bool {
	_, others := d.store.contentsOf(d)
	for _, l := range others {
		if l.err != nil {
			return true
		}
	}
	return false
}

// cleanShutdownMarker is the content of cleanShutdownFile. The file's presence means that the logs
// are exactly as they were closed. BrokerEpoch is the broker epoch since which every shutdown has
// been clean, or -1 if there is none. Java: CleanShutdownFileHandler.
type cleanShutdownMarker struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

// cleanShutdownBytesMax exceeds the size of any valid marker.
const cleanShutdownBytesMax = 1024

// markClean writes the segment lists and the clean shutdown marker. The logs must already be
// synced. The marker itself is not synced, because losing it only costs a recovery of the logs'
// tails.
func (d *dataDir) markClean(logs []*Log) error {
	if err := d.writeSegmentLists(logs); err != nil {
		return err
	}
	content, err := json.Marshal(cleanShutdownMarker{BrokerEpoch: d.store.brokerEpoch.Load()})
	if err != nil {
		return err
	}
	f, err := d.store.cfg.FS.Create(filepath.Join(d.path, cleanShutdownFile))
	if err == nil {
		_, err = f.WriteAt(content, 0)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("marking %s as closed cleanly: %w", d.path, err)
	}
	return nil
}

// markDirty durably removes the segment lists and the clean shutdown marker. It must precede any
// change that only recovery would check.
func (d *dataDir) markDirty() error {
	if err := d.removeSegmentLists(); err != nil {
		return err
	}
	if !d.has(cleanShutdownFile) {
		return nil
	}
	if err := d.store.cfg.FS.Remove(filepath.Join(d.path, cleanShutdownFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing the clean shutdown marker: %w", err)
	}
	if err := d.store.cfg.FS.SyncDir(d.path); err != nil {
		return fmt.Errorf("removing the clean shutdown marker: %w", err)
	}
	return nil
}

// readCleanShutdown returns the broker epoch in the clean shutdown marker, or nil if there is no
// marker. A marker that cannot be parsed has epoch -1.
func (d *dataDir) readCleanShutdown() (*int64, error) {
	if !d.has(cleanShutdownFile) {
		return nil, nil
	}
	data, err := vfs.ReadFile(d.store.cfg.FS, filepath.Join(d.path, cleanShutdownFile), cleanShutdownBytesMax)
	if err != nil && !errors.Is(err, vfs.ErrTooLarge) {
		return nil, fmt.Errorf("reading the clean shutdown marker: %w", err)
	}
	var mark cleanShutdownMarker
	if json.Unmarshal(data, &mark) != nil || mark.Version != 0 {
		mark.BrokerEpoch = noBrokerEpoch
	}
	return &mark.BrokerEpoch, nil
}

// CleanShutdown reports whether every directory is new or was last closed cleanly.
func (s *Store) CleanShutdown() bool {
	for _, d := range s.dirs {
		if !d.clean {
			return false
		}
	}
	return true
}

// noBrokerEpoch stands for an unknown broker epoch.
const noBrokerEpoch = -1

// PreviousBrokerEpoch returns the broker epoch under which the directories were last written, if
// that shutdown and every later one were clean. Otherwise it returns -1. A process that recovers
// from a crash and then stops cleanly before it registers therefore does not hide the crash.
func (s *Store) PreviousBrokerEpoch() int64 {
	if !s.CleanShutdown() {
		return noBrokerEpoch
	}
	epoch := int64(noBrokerEpoch)
	for _, d := range s.dirs {
		switch {
		case d.shutdownEpoch == nil && d.wasFormatted: // someone has emptied it
			return noBrokerEpoch
		case d.shutdownEpoch == nil: // a new directory
		case *d.shutdownEpoch == noBrokerEpoch || epoch != noBrokerEpoch && *d.shutdownEpoch != epoch:
			return noBrokerEpoch
		default:
			epoch = *d.shutdownEpoch
		}
	}
	return epoch
}

// SetBrokerEpoch sets the broker epoch under which the directories are written from now on.
func (s *Store) SetBrokerEpoch(epoch int64) { s.brokerEpoch.Store(epoch) }
